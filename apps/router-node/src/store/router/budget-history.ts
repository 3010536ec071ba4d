/** Records changes to the privacy ledger for display to the operator. No decision depends on this history. */
import { type Budget, type LedgerEvent, type LedgerState } from '@secagg/dp-noise';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { getForgottenChargeDate } from '@secagg/protocol/internal/core/router/forgotten-rounds';
import { type RouterEvent } from '@secagg/protocol/internal/core/router/state';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type Database } from '@secagg/journal/sqlite';
import { DAY_MS } from '../retention-limits';
import { type RoundLimits, selectWeaker, UNRECORDED_LIMITS } from './round-limits';

export interface LedgerEntry {
  readonly id: number;
  readonly cluster: string;
  readonly round: number;
  readonly kind: LedgerEvent['kind'];
  /** The charged or corrected amount, or null for a refund. */
  readonly units: number | null;
  readonly atMs: number;
  /** The number of rounds that this entry sums. If it exceeds 1, `round` is the highest of them. */
  readonly rounds: number;
}

/** The final or pending cost of a round, or of several merged rounds. */
interface RoundCost extends Omit<LedgerEntry, 'kind'> {
  readonly units: number;
  readonly limits: RoundLimits;
  /** True if the round still awaits its outcome. */
  readonly isOpen: boolean;
  /** True if the round's entries precede the budget's window. */
  readonly isOver: boolean;
}

/** The number of most recent entries that are never merged. */
const MAX_UNMERGED_ENTRIES = 20_000;

export class BudgetHistory {
  constructor(
    private readonly database: Database,
    private readonly kept = MAX_UNMERGED_ENTRIES,
  ) {}

  /** Records the ledger changes of these events, in the transaction that makes them durable. */
  record(events: readonly RouterEvent[]): void {
    for (const event of events) {
      if (event.type === 'forgotten-round-charged') this.recordForgottenRound(event);
      const change = getLedgerEvent(event);
      if (!change) continue;
      const { cluster, round, kind, atMs } = change;
      const units = change.kind === 'released' ? null : change.units;
      this.database.insert('ledger_entry', { cluster, round, kind, units, at_ms: atMs });
    }
  }

  /** Adds the limits of a round to its charge, in the same transaction. */
  recordLimits({ cluster, round }: Pick<LedgerEntry, 'cluster' | 'round'>, limits: RoundLimits): void {
    const sql = "UPDATE ledger_entry SET limits = ? WHERE cluster = ? AND round = ? AND kind = 'charged'";
    this.database.run(sql, JSON.stringify(limits), cluster, round);
  }

  /** Returns the limits of the rounds that count towards the budget. */
  listLimits(ledger: Pick<LedgerState, 'open'>, budget: Budget, nowMs: number): RoundLimits[] {
    return this.listCosts(ledger, budget, nowMs)
      .filter(({ units, isOpen, isOver }) => units > 0 && (isOpen || !isOver))
      .map(({ limits }) => limits);
  }

  private recordForgottenRound(event: Parameters<typeof getForgottenChargeDate>[0]): void {
    if (event.units === 0) return;
    const { cluster, round } = roundConfigMessage.decode(event.announcement.body);
    // The charge replaces the refund for this node's own contribution, if the round used another one.
    this.database.run("DELETE FROM ledger_entry WHERE cluster = ? AND round = ? AND kind = 'released'", cluster, round);
    const entry = { cluster, round, kind: 'corrected', units: event.units, at_ms: getForgottenChargeDate(event) };
    this.database.insert('ledger_entry', entry);
  }

  /**
   * Returns entries, latest first.
   * @param before return only entries with a lower id
   */
  list(limit: number, before = Number.MAX_SAFE_INTEGER): LedgerEntry[] {
    return this.database.rows(
      'SELECT id, cluster, round, kind, units, at_ms AS atMs, rounds FROM ledger_entry WHERE id < ? ORDER BY id DESC LIMIT ?',
      before,
      limit,
    );
  }

  /** Deletes entries that have left the budget window, and merges the oldest remaining ones if there are too many. */
  compact(ledger: Pick<LedgerState, 'open'>, budget: Budget, nowMs: number): void {
    this.database.transaction(() => {
      const lastExcessEntry = this.database.get(
        'SELECT id FROM ledger_entry ORDER BY id DESC LIMIT 1 OFFSET ?',
        this.kept,
      );
      const sums = new Map<string, Omit<RoundCost, 'isOpen' | 'isOver'>>();
      for (const round of this.listCosts(ledger, budget, nowMs)) {
        const { cluster, id, atMs, isOpen, isOver } = round;
        const isOld = id <= ((lastExcessEntry?.[0] ?? 0) as number);
        if (isOpen || !(isOver || isOld)) continue;
        this.database.run('DELETE FROM ledger_entry WHERE cluster = ? AND round = ?', cluster, round.round);
        if (isOver || round.units === 0) continue;
        const sum = sums.get(cluster);
        sums.set(cluster, {
          cluster,
          id: Math.max(id, sum?.id ?? 0),
          round: Math.max(round.round, sum?.round ?? 0),
          units: Math.min(Number.MAX_SAFE_INTEGER, round.units + (sum?.units ?? 0)),
          atMs: Math.max(atMs, sum?.atMs ?? 0),
          rounds: round.rounds + (sum?.rounds ?? 0),
          limits: sum ? selectWeaker(sum.limits, round.limits) : round.limits,
        });
      }
      for (const { atMs, limits, ...sum } of sums.values())
        this.database.insert('ledger_entry', {
          ...sum,
          kind: 'corrected',
          at_ms: atMs,
          limits: JSON.stringify(limits),
        });
    });
  }

  private listCosts({ open }: Pick<LedgerState, 'open'>, { window }: Budget, nowMs: number): RoundCost[] {
    const today = Math.floor(nowMs / DAY_MS);
    const fromDay = window === 'lifetime' ? -Infinity : today - window.days;
    // An unsettled charge counts from the end of its round, but the history entry does not record that time.
    const untilDay = window === 'lifetime' ? today : fromDay;
    const waiting = [...open.values()].filter(({ endDay = Infinity, day }) => Math.max(day, endDay) >= untilDay);
    const openKeys = new Set(waiting.map(({ cluster, round }) => roundKey(cluster, round)));
    const rows = this.database.rows<Omit<RoundCost, 'limits' | 'isOpen' | 'isOver'> & { limits: string | null }>(
      `SELECT max(id) AS id, cluster, round, max(at_ms) AS atMs, max(rounds) AS rounds, max(limits) AS limits,
         CASE WHEN sum(kind = 'released') > 0 THEN 0
              ELSE coalesce(max(CASE kind WHEN 'corrected' THEN units END), max(units)) END AS units
       FROM ledger_entry GROUP BY cluster, round`,
    );
    return rows.map((row) => ({
      ...row,
      limits: row.limits === null ? UNRECORDED_LIMITS : (JSON.parse(row.limits) as RoundLimits),
      isOpen: openKeys.has(roundKey(row.cluster, row.round)),
      isOver: Math.floor(row.atMs / DAY_MS) < fromDay,
    }));
  }
}

function getLedgerEvent(event: RouterEvent): LedgerEvent | undefined {
  if (event.type === 'contribution-prepared') return event.charge;
  return event.type === 'round-settled' ? event.ledger : undefined;
}
