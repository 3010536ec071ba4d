/** The number of generations that hold the latest entries. The reserve is as large as one more generation. */
const GENERATIONS = 3;

/**
 * A map with a size limit, in which one owner cannot evict the latest entries of the other owners.
 *
 * New entries go into generations that each hold a quarter of the capacity, so the `capacity / 2` most recently written
 * entries are always retained. Older entries compete for the last quarter, the reserve, which the owners share equally.
 */
export class MultiOwnerCache<Value extends { readonly owner: string | undefined }> {
  /** The generations from newest to oldest, followed by the reserve. Each map lists its oldest entry first. */
  private maps = Array.from({ length: GENERATIONS + 1 }, () => new Map<string, Value>());
  private readonly generationSize: number;

  constructor(capacity: number) {
    this.generationSize = Math.max(1, Math.floor(capacity / (GENERATIONS + 1)));
  }

  get size(): number {
    return this.maps.reduce((total, { size }) => total + size, 0);
  }

  /** Lists the oldest value first. */
  values(): Value[] {
    return [...this.maps].reverse().flatMap((map) => [...map.values()]);
  }

  get(key: string): Value | undefined {
    return this.maps.find((map) => map.has(key))?.get(key);
  }

  set(key: string, value: Value): void {
    if (!this.maps[0].has(key)) {
      this.delete(key);
      if (this.maps[0].size >= this.generationSize) this.startGeneration();
    }
    this.maps[0].set(key, value);
  }

  delete(key: string): void {
    for (const map of this.maps) map.delete(key);
  }

  /** Merges the oldest generation into the reserve: every owner's latest entry first, then its second, and so on. */
  private startGeneration(): void {
    const [oldest, reserve] = this.maps.slice(-2);
    const entries = [...reserve, ...oldest];
    const countByOwner = new Map<string | undefined, number>();
    const keysByPosition: string[][] = [];
    for (const [key, { owner }] of [...entries].reverse()) {
      const position = countByOwner.get(owner) ?? 0;
      countByOwner.set(owner, position + 1);
      (keysByPosition[position] ??= []).push(key);
    }
    const retained = new Set(keysByPosition.flat().slice(0, this.generationSize));
    const nextReserve = new Map(entries.filter(([key]) => retained.has(key)));
    this.maps = [new Map<string, Value>(), ...this.maps.slice(0, -2), nextReserve];
  }
}
