/** Finds the model–task pairs whose mean is noticeably lowered by the fleet's bounds. Nothing here leaves the node. */
import { type BoundedField, type PairSum } from '@secagg/gateway-formats/value-counts';

/** The approximate number of a pair's recent values that count. It is large, because slow requests are often rare. */
const MEMORY = 2000;
const MIN_VALUES = 20;
const MAX_HARMLESS_LOSS = 0.05;

export interface ClippedMean {
  readonly key: string;
  /** The fraction of the mean that clipping removes. */
  readonly loss: number;
}

export class ClippedMeans {
  private readonly byField = new Map<BoundedField, Map<string, PairSum>>();

  /** @param maxKeys A new pair is ignored if this many are already tracked. */
  add(added: PairSum, maxKeys: number): void {
    const { field, key } = added;
    const pairs = this.byField.get(field) ?? new Map<string, PairSum>();
    this.byField.set(field, pairs);
    const before = pairs.get(key);
    if (!before && pairs.size >= maxKeys) return;
    const weight = Math.exp(-added.count / MEMORY);
    const update = (part: 'count' | 'sum' | 'excess'): number => weight * (before?.[part] ?? 0) + added[part];
    pairs.set(key, { field, key, count: update('count'), sum: update('sum'), excess: update('excess') });
  }

  reset(field: BoundedField): void {
    this.byField.delete(field);
  }

  /** Returns the affected pairs, with the largest loss first. */
  list(field: BoundedField): ClippedMean[] {
    return [...(this.byField.get(field)?.values() ?? [])]
      .filter(({ count, sum, excess }) => Math.round(count) >= MIN_VALUES && excess > MAX_HARMLESS_LOSS * sum)
      .map(({ key, sum, excess }) => ({ key, loss: excess / sum }))
      .sort((a, b) => b.loss - a.loss);
  }
}
