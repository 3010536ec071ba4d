/** Tracks which observations a batch has found to be the same call, as a disjoint-set forest. */
export class ObservationMerges {
  private readonly mergedInto = new Map<number, number>();

  add(kept: number, surplus: number): void {
    this.mergedInto.set(surplus, kept);
  }

  /** Returns the observation that remains after this batch's merges, and shortens the path for later calls. */
  resolve(observation: number): number {
    const path: number[] = [];
    let last = observation;
    for (let next = this.mergedInto.get(last); next !== undefined; next = this.mergedInto.get(last)) {
      path.push(last);
      last = next;
    }
    for (const merged of path) this.mergedInto.set(merged, last);
    return last;
  }
}
