/** Declares each measure that a round can aggregate. CONTRIBUTING.md, "Add a measure", explains how to extend it. */
import { costPerToken, type RewardObservation } from './observation';
import { type RewardSignal } from './signal';

interface Declaration {
  /** The layout field that sums the values. For an optional measure, it is also the option that enables it. */
  readonly name: string;
  /** The layout field that counts the values. A measure is optional if it has its own count. */
  readonly count: 'samples' | `${string}_samples`;
  readonly mean: keyof RewardSignal;
  /** Undefined for a rate, which ranges from 0 to 1. */
  readonly bound: Bound | undefined;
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

/** The order is part of the wire format, so add a new measure at the end. */
export const MEASURES = [
  { name: 'successes', count: 'samples', mean: 'success_rate', bound: undefined },
  {
    name: 'latency',
    count: 'samples',
    mean: 'avg_latency',
    bound: { option: 'latencyBoundSeconds', declared: 'latency_s', default: 60, min: 1e-3, negligibleError: 0.05 },
  },
  { name: 'quality', count: 'quality_samples', mean: 'quality_score', bound: undefined },
  {
    name: 'cost',
    count: 'cost_samples',
    mean: 'cost_efficiency',
    bound: {
      option: 'costBoundUsdPerToken',
      declared: 'cost_usd_per_token',
      default: 1e-4,
      min: 1e-9,
      negligibleError: 1e-7,
    },
  },
] as const satisfies readonly Declaration[];

/** Returns a request's value for a measure. Unlike functions in the table, a switch can be inlined on the hot path. */
export function readMeasure(name: MeasureSpec['name'], observation: RewardObservation): number | undefined {
  switch (name) {
    case 'successes':
      return observation.success ? 1 : 0;
    case 'latency':
      return observation.latency_s;
    case 'quality':
      return observation.quality;
    case 'cost':
      return costPerToken(observation);
  }
}

export type MeasureSpec = (typeof MEASURES)[number];
export type ContinuousMeasure = Exclude<MeasureSpec, { name: 'successes' }>;

/** The measures whose values are not only 0 or 1. A precomputed signal needs a declaration to send them. */
export const CONTINUOUS_MEASURES = MEASURES.filter((measure) => measure.name !== 'successes');
export const OPTIONAL_MEASURES = MEASURES.filter((measure) => measure.count !== 'samples');
export const BOUNDED_MEASURES = MEASURES.filter((measure) => measure.bound !== undefined);

/** Returns the measure that a layout field sums, or undefined if the field is a count. */
export const findMeasure = (field: string): MeasureSpec | undefined => MEASURES.find(({ name }) => name === field);

/** Builds an object with one property per item. Unlike `Object.fromEntries`, it retains the type of the keys. */
export const toRecord = <Item, Key extends string, Value>(
  items: readonly Item[],
  toEntry: (item: Item) => readonly [Key, Value],
): Record<Key, Value> => Object.fromEntries(items.map(toEntry)) as Record<Key, Value>;
