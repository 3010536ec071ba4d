/** Describes the parts of a row of `MEASURES`. */
import { type RewardObservation } from './observation';
import { type RewardSignal } from './signal';

export type MeasureDeclaration = CommonDeclaration & (SignalDeclaration | HistogramOnlyDeclaration);

interface CommonDeclaration {
  /** The layout field that sums the values. For an optional measure, it is also the option that enables it. */
  readonly name: string;
  /** The measure's name in a signed policy, in settings, on the command line and in sentences. */
  readonly policyName: string;
  /** The word for several of the measure's values. */
  readonly plural: string;
  /** Returns one request's value, or undefined if the request has none. */
  readonly read: (observation: RewardObservation) => number | undefined;
  /** Whether the values range from 0 to 1. */
  readonly isRate: boolean;
  readonly isLowerBetter: boolean;
  /** Converts a value from the unit of a signal to the unit of the tables and the CSV. */
  readonly factor: number;
  /**
   * The weight of the count that decides whether the measure opens, as a percentage of the squared norm of the other
   * fields. A kind of layout in which every request supplies the measure has none.
   */
  readonly presenceShares: Readonly<Partial<Record<SignedLayoutKind, number>>>;
  /** The values that people see, in the order of their columns. */
  readonly quantities: readonly [QuantityDeclaration, ...QuantityDeclaration[]];
}

/** A measure whose mean is a field of a signal. Every input and every version of the signed layout supports it. */
interface SignalDeclaration {
  readonly mean: keyof RewardSignal;
  /** The layout field that counts the values. A measure is optional if it has its own count. */
  readonly count: 'samples' | `${string}_samples`;
  /** Undefined for a rate. */
  readonly bound: Bound | undefined;
  /** The linear fields in each kind of signed layout (docs/design/protocol.md, "Signed layouts"). */
  readonly weights: Readonly<Record<SignedLayoutKind, LinearWeights | undefined>>;
  /** Replaces the linear fields in a signed layout of the kind `requests`. */
  readonly histogram: HistogramDeclaration | undefined;
}

/** A measure that a signal cannot express. It has no linear fields, and results report only its percentiles. */
interface HistogramOnlyDeclaration {
  readonly mean: undefined;
  readonly count: undefined;
  readonly histogram: HistogramDeclaration;
}

export type SignedLayoutKind = 'requests' | 'signals';

/** The most that one request adds to each field, as a multiple of `units_per_request`. */
interface LinearWeights {
  readonly sum: number;
  /** Undefined if the measure shares the count of successes. */
  readonly count: number | undefined;
}

interface Bound {
  /** The bound's name in `FieldOptions` and `SignalAccumulatorOptions`. */
  readonly option: string;
  /** The bound's name in a signal's `request_bounds`. */
  readonly declared: string;
  /** The option of `secagg fleet policy` that sets the bound. */
  readonly flag: string;
  /** The weight of the count of clipped values, in the unit of `presenceShares`. */
  readonly clippedShare: number;
  readonly default: number;
  readonly min: number;
  /** A mean with at most this standard error is informative even if it is close to zero. */
  readonly negligibleError: number;
}

interface HistogramDeclaration {
  /** The values at which the histogram counts requests, in the unit of a signal. */
  readonly knots: readonly number[];
  readonly weight: number;
  /** Whether a layout with signed pairs omits failed requests from the histogram. */
  readonly omitsFailures: boolean;
}

type QuantityDeclaration = QuantityLabels & (MeanDeclaration | PercentileDeclaration);

interface MeanDeclaration {
  readonly name: keyof RewardSignal;
}

interface PercentileDeclaration {
  /** The field of a pair's details, and of a model's profile, that has the value. */
  readonly name: `${string}_p${number}`;
  /** The fraction of the requests that lie below the value. */
  readonly rank: number;
  /** The field next to the value that has its 95% interval. `p50` and `p95` are members of `latency_intervals`. */
  readonly interval: `${string}_interval` | 'p50' | 'p95';
}

/** How each display names a quantity. */
export interface QuantityLabels {
  /** The heading in the command's table. */
  readonly heading: string;
  /** The title in the pages' tables and histories. */
  readonly title: string;
  /**
   * The value's column in the CSV, counted from 1. The two ends of its interval follow it. Scripts read columns by
   * position, so a new quantity must follow the last column.
   */
  readonly csv: { readonly heading: string; readonly position: number };
  /** The node's gauge, which has the unit of a signal. Its help text continues with "in the fleet's verified result". */
  readonly gauge: { readonly name: `router_fleet_${string}`; readonly subject: string };
  /** Explains the quantity below a table that shows it. */
  readonly note?: string;
}
