/** Counts the reported values that a round will clip, and those that were dropped as unusable. */
import { type RewardObservation, type RoundLayout } from '@secagg/schema';
import { findMeasureBound } from '@secagg/schema/internal/layout/fields';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { BOUNDED_MEASURES, toRecord } from '@secagg/schema/internal/signal/measures';
import { costPerToken } from '@secagg/schema/internal/signal/request-values';
import { type ModelOutcomes } from './outcome-counts';
import { type OptionalValue } from './rows';

/** How the report of clipped values names each bounded measure, and the usual cause of values above the bound. */
const LABELS = {
  latency: { field: 'latency_s', unit: 's', hint: 'check that they are in seconds, not milliseconds' },
  cost: {
    field: 'cost_usd',
    unit: 'USD per token',
    hint: 'check that they are in USD per request, not cents or a price per million tokens',
  },
} as const satisfies Record<(typeof BOUNDED_MEASURES)[number]['name'], Record<'field' | 'unit' | 'hint', string>>;

export const BOUNDED_VALUES = BOUNDED_MEASURES.map((measure) => ({ ...measure, ...LABELS[measure.name] }));
export type BoundedField = (typeof BOUNDED_VALUES)[number]['field'];

/** Values above these bounds are clipped to them. A bound is undefined if the layout does not collect its measure. */
export type ValueBounds = Readonly<Record<BoundedField, number | undefined> & { latency_s: number }>;

/** The default bounds, which apply until the node has seen a round's layout. */
export const DEFAULT_BOUNDS: ValueBounds = toRecord(BOUNDED_VALUES, ({ field, bound }) => [field, bound.default]);

export function getBounds({ fields }: Pick<RoundLayout, 'fields'>): ValueBounds {
  const bounds = toRecord(BOUNDED_VALUES, ({ name, field }) => [field, findMeasureBound(fields, name)]);
  // The node's status requires a number, and JSON cannot represent Infinity.
  return { ...bounds, latency_s: bounds.latency_s ?? Number.MAX_SAFE_INTEGER };
}

export const MAX_KEYS = 1000;

export type ValueField = BoundedField | OptionalValue;
export type ValueCounts = Readonly<Partial<Record<ValueField, Readonly<Record<string, number>>>>>;

/** The values of one bounded field and model–task pair. */
export interface PairSum {
  readonly field: BoundedField;
  readonly key: string;
  count: number;
  sum: number;
  /** The part of the sum that clipping removes. */
  excess: number;
}

/** The numbers of a model's successful calls with and without a usable cost. */
export interface ModelSuccesses {
  readonly model: string;
  priced: number;
  unpriced: number;
}

/** A value counts as at most this multiple of its bound, so that an absurd one cannot dominate a sum for long. */
const MAX_BOUND_MULTIPLE = 1000;

export interface ValueNotes {
  /** Values that exceeded the bound and were clipped. */
  readonly clipped: ValueCounts;
  /** Values that were reported but unusable, such as a cost without tokens or an impossible number. */
  readonly dropped: ValueCounts;
  readonly bounded: Readonly<Partial<Record<ValueField, number>>>;
  readonly sums: readonly PairSum[];
  readonly successes: readonly ModelSuccesses[];
  /** The accepted calls, and those that the batch has rejected since its previous notes. */
  readonly outcomes?: readonly ModelOutcomes[];
}

export function countValues(
  rows: Iterable<{ readonly observation: RewardObservation; readonly dropped?: readonly OptionalValue[] }>,
  bounds: ValueBounds,
): ValueNotes {
  const clipped = new FieldCounts();
  const dropped = new FieldCounts();
  const bounded: Partial<Record<ValueField, number>> = {};
  const successes = new Map<string, ModelSuccesses>();
  const pairs = toRecord(BOUNDED_VALUES, ({ field }) => [field, new Map<string, PairSum>()]);
  for (const { observation, dropped: lost = [] } of rows) {
    const key = joinKey(observation.model, observation.task);
    if (observation.success) {
      const { model } = observation;
      let counts = successes.get(model);
      if (!counts) successes.set(model, (counts = { model, priced: 0, unpriced: 0 }));
      counts[costPerToken(observation) === undefined ? 'unpriced' : 'priced']++;
    }
    for (const field of lost) dropped.add(field, key);
    for (const { read, field } of BOUNDED_VALUES) {
      const value = read(observation);
      const bound = bounds[field];
      if (value === undefined && observation[field] !== undefined) dropped.add(field, key);
      if (value === undefined || bound === undefined) continue;
      bounded[field] = (bounded[field] ?? 0) + 1;
      if (value > bound) clipped.add(field, key);
      let pair = pairs[field].get(key);
      if (!pair) pairs[field].set(key, (pair = { field, key, count: 0, sum: 0, excess: 0 }));
      const limited = Math.min(value, MAX_BOUND_MULTIPLE * bound);
      pair.count++;
      pair.sum += limited;
      pair.excess += Math.max(0, limited - bound);
    }
  }
  const sums = Object.values(pairs).flatMap((byKey) => [...byKey.values()]);
  return { clipped: clipped.counts, dropped: dropped.counts, bounded, sums, successes: [...successes.values()] };
}

export class FieldCounts {
  private readonly byField = new Map<string, Map<string, number>>();

  /** @param maxKeys the maximum number of distinct keys per field. Further keys share one counter. */
  constructor(private readonly maxKeys = Infinity) {}

  add(field: ValueField, key: string, count = 1): void {
    const keys = this.byField.get(field) ?? new Map<string, number>();
    this.byField.set(field, keys);
    const shown = keys.has(key) || keys.size < this.maxKeys ? key : '(other keys)';
    keys.set(shown, (keys.get(shown) ?? 0) + count);
  }

  get counts(): Record<string, Record<string, number>> {
    return Object.fromEntries([...this.byField].map(([field, keys]) => [field, Object.fromEntries(keys)]));
  }
}

export const listCounts = (counts: ValueCounts): [field: ValueField, key: string, count: number][] =>
  Object.entries(counts).flatMap(([field, keys]) =>
    Object.entries(keys).map(([key, count]): [ValueField, string, number] => [field as ValueField, key, count]),
  );
