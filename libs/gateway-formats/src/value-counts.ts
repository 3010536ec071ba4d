/** Counts the reported values that a round will clip, and those that were dropped as unusable. */
import { costPerToken, joinKey, type RewardObservation, type RoundLayout } from '@secagg/schema';
import { type OptionalValue } from './rows';

/** Values above these bounds are clipped to them. */
export interface ValueBounds {
  readonly latency_s: number;
  /** In USD per token. Undefined if the layout does not collect costs. */
  readonly cost_usd: number | undefined;
}

/** The bounds of `defaultFields`, which apply until the node has seen a round's layout. */
export const DEFAULT_BOUNDS: ValueBounds = { latency_s: 60, cost_usd: 1e-4 };

export function getBounds({ fields }: Pick<RoundLayout, 'fields'>): ValueBounds {
  const bound = (wanted: string): number | undefined => {
    const field = fields.find(({ name }) => name === wanted);
    return field && field.bound_units / field.scale;
  };
  return { latency_s: bound('latency') ?? Infinity, cost_usd: bound('cost') };
}

export const MAX_KEYS = 1000;

export type ValueField = 'latency_s' | OptionalValue;
export type ValueCounts = Readonly<Partial<Record<ValueField, Readonly<Record<string, number>>>>>;

export interface ValueNotes {
  /** Values that exceeded the bound and were clipped. */
  readonly clipped: ValueCounts;
  /** Values that were reported but unusable, such as a cost without tokens or an impossible number. */
  readonly dropped: ValueCounts;
  readonly bounded: Readonly<Partial<Record<ValueField, number>>>;
}

export function countValues(
  rows: Iterable<{ readonly observation: RewardObservation; readonly dropped?: readonly OptionalValue[] }>,
  bounds: ValueBounds,
): ValueNotes {
  const clipped = new FieldCounts();
  const dropped = new FieldCounts();
  const bounded: Partial<Record<ValueField, number>> = {};
  const hold = (field: ValueField, key: string, value: number, bound: number): void => {
    bounded[field] = (bounded[field] ?? 0) + 1;
    if (value > bound) clipped.add(field, key);
  };
  for (const { observation, dropped: lost = [] } of rows) {
    const key = joinKey(observation.model, observation.task);
    for (const field of lost) dropped.add(field, key);
    hold('latency_s', key, observation.latency_s, bounds.latency_s);
    const cost = costPerToken(observation);
    if (cost === undefined && observation.cost_usd !== undefined) dropped.add('cost_usd', key);
    if (cost !== undefined && bounds.cost_usd !== undefined) hold('cost_usd', key, cost, bounds.cost_usd);
  }
  return { clipped: clipped.counts, dropped: dropped.counts, bounded };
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
