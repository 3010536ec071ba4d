/** Declares each measure that a round can aggregate. To extend it, see docs/design/changes.md, "Add a measure". */
import { costPerToken, countOutputTokens, type RewardObservation } from './observation';
import { type RewardSignal } from './signal';

interface Declaration {
  /** The layout field that sums the values. For an optional measure, it is also the option that enables it. */
  readonly name: string;
  /** The measure's name in a signed policy, in settings and on the command line. */
  readonly policyName: string;
  /** The layout field that counts the values. A measure is optional if it has its own count. */
  readonly count: 'samples' | `${string}_samples`;
  readonly mean: keyof RewardSignal;
  /** Undefined for a rate, which ranges from 0 to 1. */
  readonly bound: Bound | undefined;
  /** The linear fields in each kind of signed layout (docs/design/protocol.md, "Signed layouts"). */
  readonly weights: Readonly<Record<SignedLayoutKind, LinearWeights | undefined>>;
  /** Replaces the linear fields in a signed layout of the kind `requests`. The knots are in the measure's unit. */
  readonly histogram: { readonly knots: readonly number[]; readonly weight: number } | undefined;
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
  readonly default: number;
  readonly min: number;
  /** A mean with at most this standard error is informative even if it is close to zero. */
  readonly negligibleError: number;
}

const listKnots = (first: number, count: number): number[] => [
  0,
  ...Array.from({ length: count }, (_, i) => first * (1 << i)),
];

/** The order is part of the wire format, so add a new measure at the end. */
export const MEASURES = [
  {
    name: 'successes',
    policyName: 'success',
    count: 'samples',
    mean: 'success_rate',
    bound: undefined,
    weights: { requests: { sum: 1, count: 1 }, signals: { sum: 1, count: 1 } },
    histogram: undefined,
  },
  {
    name: 'latency',
    policyName: 'latency',
    count: 'samples',
    mean: 'avg_latency',
    bound: { option: 'latencyBoundSeconds', declared: 'latency_s', default: 60, min: 1e-3, negligibleError: 0.05 },
    weights: { requests: undefined, signals: { sum: 1.06, count: 1.06 } },
    histogram: { knots: listKnots(1 / 16, 17), weight: 1.5 },
  },
  {
    name: 'quality',
    policyName: 'quality',
    count: 'quality_samples',
    mean: 'quality_score',
    bound: undefined,
    weights: { requests: { sum: 1, count: 0.75 }, signals: { sum: 1, count: 0.75 } },
    histogram: undefined,
  },
  {
    name: 'cost',
    policyName: 'cost',
    count: 'cost_samples',
    mean: 'cost_efficiency',
    bound: {
      option: 'costBoundUsdPerToken',
      declared: 'cost_usd_per_token',
      default: 1e-4,
      min: 1e-9,
      negligibleError: 1e-7,
    },
    weights: { requests: undefined, signals: { sum: 0.53, count: 0.53 } },
    histogram: { knots: listKnots(1e-6 / 64, 16), weight: 0.75 },
  },
] as const satisfies readonly Declaration[];

/**
 * Output tokens per second of the whole call. A signal has no field for it, so it is not in {@link MEASURES}. It exists
 * only as a histogram in version 2 of the signed layout, and results report its median in their details.
 */
export const SPEED = {
  name: 'speed',
  policyName: 'speed',
  histogram: { knots: listKnots(1, 13), weight: 0.75 },
  /** The latency of a shorter answer is mostly the wait for its first token. */
  minOutputTokens: 100,
} as const;

function readSpeed(observation: RewardObservation): number | undefined {
  const { success, latency_s: latency } = observation;
  const tokens = countOutputTokens(observation) ?? 0;
  // A latency of 0 means that the call was not timed.
  return success && latency > 0 && tokens >= SPEED.minOutputTokens ? tokens / latency : undefined;
}

/** Returns a request's value for a measure. Unlike functions in the table, a switch can be inlined on the hot path. */
export function readMeasure(name: MeasureSpec['name'] | 'speed', observation: RewardObservation): number | undefined {
  switch (name) {
    case 'successes':
      return observation.success ? 1 : 0;
    case 'latency':
      return observation.latency_s;
    case 'quality':
      return observation.quality;
    case 'cost':
      return costPerToken(observation);
    case 'speed':
      return readSpeed(observation);
  }
}

export type MeasureSpec = (typeof MEASURES)[number];
export type ContinuousMeasure = Exclude<MeasureSpec, { name: 'successes' }>;

/** The measures whose values are not only 0 or 1. A precomputed signal needs a declaration to send them. */
export const CONTINUOUS_MEASURES = MEASURES.filter((measure) => measure.name !== 'successes');
export const OPTIONAL_MEASURES = MEASURES.filter((measure) => measure.count !== 'samples');
export const BOUNDED_MEASURES = MEASURES.filter((measure) => measure.bound !== undefined);
export const HISTOGRAM_MEASURES = [...MEASURES.filter((measure) => measure.histogram !== undefined), SPEED];

/** The measures that every input and every version of the signed layout supports. */
export const DEFAULT_MEASURES = MEASURES.map(({ policyName }) => policyName);
/** The names that a signed policy can list, in the required order. */
export const SIGNED_MEASURES = [...DEFAULT_MEASURES, SPEED.policyName];
export const CONTINUOUS_MEASURE_NAMES = CONTINUOUS_MEASURES.map(({ policyName }) => policyName);

/** Returns the measure that a layout field sums, or undefined if the field is a count. */
export const findMeasure = (field: string): MeasureSpec | undefined => MEASURES.find(({ name }) => name === field);

/** Builds an object with one property per item. Unlike `Object.fromEntries`, it retains the type of the keys. */
export const toRecord = <Item, Key extends string, Value>(
  items: readonly Item[],
  toEntry: (item: Item) => readonly [Key, Value],
): Record<Key, Value> => Object.fromEntries(items.map(toEntry)) as Record<Key, Value>;
