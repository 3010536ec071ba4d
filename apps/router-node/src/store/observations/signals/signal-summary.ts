/**
 * Caches the sums of the older waiting rows of signals. With periods, a node stores 60 rows per period, so reading them
 * all would make each signal cost more than the one before.
 */
import { addTotals, type SignalTotals } from '@secagg/schema/internal/signal/totals';

/** The totals of the rows that arrived in one span of time, and that the same catalogue did not list. */
export interface SignalGroup extends SignalTotals {
  readonly unlistedIn: string | null;
  /** When one of the group's signals arrived. Undefined in the rows of earlier releases. */
  readonly arrivedAtMs?: number | undefined;
}

export class SignalSummary {
  /** The summary covers every waiting row up to this id. */
  lastId = 0;
  private readonly groups = new Map<string, SignalGroup>();

  /** @param boundariesMs the times that separate the spans */
  constructor(readonly boundariesMs: readonly number[] = []) {}

  /** Adds the next row, which must be committed. */
  add(row: SignalGroup & { readonly id: number }): void {
    const { id, unlistedIn, arrivedAtMs = 0 } = row;
    const name = `${this.boundariesMs.filter((timeMs) => arrivedAtMs >= timeMs).length} ${unlistedIn}`;
    const group = this.groups.get(name);
    this.groups.set(name, { ...addTotals(group ? [group, row] : [row]), unlistedIn, arrivedAtMs });
    this.lastId = id;
  }

  listGroups(): SignalGroup[] {
    return [...this.groups.values()];
  }
}
