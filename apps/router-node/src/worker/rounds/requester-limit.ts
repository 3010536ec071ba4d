/** Finds the rows within `requestsPerRequester`, while a round reads one pair at a time. */
import { type DrawnRow, selectLowest } from '@secagg/schema/internal/layout/select-rows';

type RankedRow = Pick<DrawnRow, 'id' | 'draw'>;

export class RequesterLimit {
  /** At least the lowest draws of each requester so far. */
  private readonly candidates = new Map<string, RankedRow[]>();

  constructor(private readonly limit: number) {}

  add(rows: readonly DrawnRow[]): void {
    for (const { id, draw, requester } of rows) {
      if (requester === null || requester === undefined) continue;
      const own = this.candidates.get(requester) ?? [];
      own.push({ id, draw });
      this.candidates.set(requester, own.length > 2 * this.limit ? [...selectLowest(own, this.limit)] : own);
    }
  }

  /** Returns a filter for the rows. Call this after all of them have been added. */
  createFilter(): (row: DrawnRow) => boolean {
    const admitted = new Set<number>();
    for (const own of this.candidates.values()) for (const { id } of selectLowest(own, this.limit)) admitted.add(id);
    this.candidates.clear();
    return ({ id, requester }) => requester === null || requester === undefined || admitted.has(id);
  }
}
