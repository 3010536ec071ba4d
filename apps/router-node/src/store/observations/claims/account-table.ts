/**
 * Stores the account of what happened to this node's requests (docs/design/adr/0206-account-of-each-period.md). Only the
 * status may read it, because it describes the node's traffic without noise.
 */
import { type Database } from '@secagg/journal/sqlite';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { DAY_MS, MAX_ROUNDS } from '../../retention-limits';
import { type Outcomes } from './outcomes';
import { type ClaimedPeriod, PERIOD_STEPS, type PeriodTable } from './periods';

const RETENTION_DAYS = 28;
/** Dates the requests that the store counts as omitted. It is not an outcome, so that they do not count twice. */
const OMITTED = 'omitted';

export interface AccountPeriod {
  /** Null if no known round has covered this time. */
  readonly round: number | null;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly outcomes: Outcomes;
  /** The stored requests of the busiest models. A listed model has the fleet's name. */
  readonly models: readonly (readonly [model: string, requests: number])[];
  readonly hasSignals: boolean;
  readonly isApproximate: boolean;
}

/** A move of a listed model's traffic to names that the fleet does not list. */
export interface Renaming {
  readonly listed: string;
  /** The busiest name is first. */
  readonly unlisted: readonly string[];
  /** The end of the last period in which the listed model was busy. */
  readonly sinceMs: number;
}

/** The periods whose requests one claim has consumed. */
export interface Settlement {
  readonly roundKey: string;
  readonly isPublished: boolean;
  /** The periods before the round's own, oldest first. */
  readonly skipped: readonly AccountPeriod[];
  /** Its outcome `published` still includes the requests that stayed encrypted. */
  readonly own: AccountPeriod;
  /** Undefined until the worker thread has received the round's result. */
  readonly encrypted?: number | undefined;
  /** The part of `encrypted` that none of the node's later rounds has tried again or ended, by model–task pair. */
  readonly carried?: Readonly<Record<string, number>>;
  /** A renaming that still lasted in this period. It outlives the periods in which it began. */
  readonly renaming?: Renaming;
}

export type StoredSettlement = Settlement & { readonly id: number };

/** A claim that the account has not settled yet. */
export interface OpenClaim {
  readonly roundKey: string;
  readonly timeMs: number;
  /** The rows in the contribution, including `comparisons`. */
  readonly observations: number;
  readonly comparisons: number;
  /** The reports that the store had no space for. */
  readonly omitted: number;
  /** The rows that a claim without a period has lost to retention or a switch of quotas. */
  readonly deleted: number;
  readonly period: (ClaimedPeriod & { readonly deleted?: number }) | undefined;
}

interface AccountState {
  /** When the store was created or restored. */
  readonly openedAtMs: number;
  /** The time of the latest round that has consumed a claim, or 0. */
  readonly settledMs: number;
  /** The start of the first period that the node could contribute to, once a claim has ended. */
  readonly firstPeriodMs: number | null;
  /** The last request arrived in the step that ends at this time. */
  readonly lastArrivalMs: number | null;
}

/** All methods that write run in the caller's transaction. */
export class AccountTable {
  private readonly decoded = new Map<number, StoredSettlement>();

  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
    private readonly periods: Pick<PeriodTable, 'terms' | 'age' | 'stamp'>,
  ) {
    // The next settlement reuses the id of one that was rolled back.
    database.trackMemory(() => () => this.decoded.clear());
  }

  get state(): AccountState {
    const sql = `SELECT max(restored_ms, ?) AS openedAtMs, settled_ms AS settledMs, first_period_ms AS firstPeriodMs,
                   last_arrival_ms AS lastArrivalMs FROM account_state`;
    return this.database.rows<AccountState>(sql, this.periods.age.createdAtMs)[0];
  }

  /** True if this store replaces a lost one, until a round has published one of its claims. */
  get wasStoreLost(): boolean {
    return this.database.get('SELECT was_store_lost FROM account_state')?.[0] === 1;
  }

  setStoreLost(wasLost: boolean): void {
    this.database.run('UPDATE account_state SET was_store_lost = ?', Number(wasLost));
  }

  /** Changes the row only once per step, so that most commits write no additional page. */
  recordArrival(nowMs: number): void {
    const sql = 'UPDATE account_state SET last_arrival_ms = ?1 WHERE last_arrival_ms IS NOT ?1';
    this.database.run(sql, this.findStepStart(nowMs) + this.stepMs);
  }

  /**
   * Counts requests that have no row in the store. They are never dated into a period that another round has claimed.
   * @param claim the key of the round that had claimed the requests, if any
   */
  count(outcomes: Outcomes | Record<typeof OMITTED, number>, arrivedAtMs: number, claim: string | null = null): void {
    const sql = `INSERT INTO account_count VALUES (
                   max(?, (SELECT settled_ms FROM account_state),
                     (SELECT coalesce(max(round_time_ms), 0) FROM claim WHERE round_key IS NOT ?)), ?, ?
                 ) ON CONFLICT DO UPDATE SET requests = requests + excluded.requests`;
    for (const [outcome, requests] of Object.entries(outcomes))
      if (requests > 0) this.database.run(sql, this.findStepStart(arrivedAtMs), claim, outcome, Math.round(requests));
  }

  sumCounts(sinceMs: number, untilMs = Number.MAX_SAFE_INTEGER): Outcomes {
    const sql = `SELECT outcome, total(requests) FROM account_count
                 WHERE at_ms >= ? AND at_ms < ? AND outcome <> '${OMITTED}' GROUP BY outcome`;
    return Object.fromEntries(this.database.all(sql, sinceMs, untilMs) as [string, number][]);
  }

  /** Records when listed requests arrived that the sample has no space for. */
  countOmitted(requests: number, arrivedAtMs: number, claim: string | null = null): void {
    this.count({ [OMITTED]: requests }, arrivedAtMs, claim);
  }

  /** Adds up those requests since a claim's time, but only in the steps that have ended by `untilMs`. */
  sumOmitted(sinceMs: number, untilMs: number): number {
    const sql = `SELECT total(requests) FROM account_count WHERE at_ms >= ? AND at_ms < ? AND outcome = '${OMITTED}'`;
    return this.database.get(sql, sinceMs, this.findStepStart(untilMs))?.[0] as number;
  }

  /** Gives the outcome `unsampled` to those requests before this time that no claim covers, and returns their number. */
  settleOmitted(beforeMs: number): number {
    const omitted = `FROM account_count WHERE outcome = '${OMITTED}' AND at_ms < ?
                       AND at_ms >= (SELECT coalesce(max(round_time_ms), 0) FROM claim)`;
    const requests = this.database.get(`SELECT total(requests) ${omitted}`, beforeMs)?.[0] as number;
    const onConflict = 'ON CONFLICT DO UPDATE SET requests = requests + excluded.requests';
    this.database.run(
      `INSERT INTO account_count SELECT at_ms, 'unsampled', requests ${omitted} ${onConflict}`,
      beforeMs,
    );
    this.database.run(`DELETE ${omitted}`, beforeMs);
    return requests;
  }

  /** Returns the oldest claim first. */
  listOpenClaims(): OpenClaim[] {
    const rows = this.database.rows<Omit<OpenClaim, 'period'> & { period: string | null }>(
      `SELECT round_key AS roundKey, coalesce(round_time_ms, 0) AS timeMs, observations, comparisons, omitted, deleted, period
       FROM claim WHERE NOT is_accounted ORDER BY round_time_ms`,
    );
    return rows.map(({ period, ...claim }) => ({
      ...claim,
      period: period === null ? undefined : (JSON.parse(period) as OpenClaim['period']),
    }));
  }

  /**
   * Removes a claim from {@link listOpenClaims}, although deleting or returning its rows can take several more
   * transactions.
   */
  closeClaim(roundKey: string, firstPeriodMs: number): void {
    this.database.run('UPDATE claim SET is_accounted = 1 WHERE round_key = ?', roundKey);
    if (Number.isFinite(firstPeriodMs))
      this.database.run('UPDATE account_state SET first_period_ms = ?', firstPeriodMs);
  }

  /** @param countedSinceMs the time of the earliest counts that the settlement includes, and therefore replaces */
  put(settlement: Settlement, countedSinceMs: number): void {
    const { untilMs } = settlement.own;
    const id = nextId(this.database, 'account_settlement');
    this.database.insert('account_settlement', { id, until_ms: untilMs, body: this.seal({ ...settlement, id }) });
    this.database.run('DELETE FROM account_count WHERE at_ms >= ? AND at_ms < ?', countedSinceMs, untilMs);
    this.database.run('UPDATE account_state SET settled_ms = max(settled_ms, ?)', untilMs);
    if (settlement.isPublished) this.setStoreLost(false);
  }

  update(settlement: StoredSettlement): void {
    this.database.run('UPDATE account_settlement SET body = ? WHERE id = ?', this.seal(settlement), settlement.id);
    this.decoded.delete(settlement.id);
  }

  /** Returns the settlements in the order in which they were stored. */
  list(): StoredSettlement[] {
    const ids = this.database.all('SELECT id FROM account_settlement ORDER BY id');
    return ids.flatMap(([id]) => this.get(id as number) ?? []);
  }

  /** Moves the times from a clock that was ahead to the present, because no round would cover them until they pass. */
  correctFutureTimes(): void {
    const nowMs = this.periods.stamp();
    const counts = this.sumCounts(nowMs + 1);
    this.database.run('DELETE FROM account_count WHERE at_ms >= ?', nowMs + 1);
    this.count(counts, nowMs);
    this.database.run('UPDATE account_state SET restored_ms = ?1 WHERE restored_ms > ?1', nowMs);
  }

  deleteExpired(nowMs: number): void {
    const beforeMs = nowMs - RETENTION_DAYS * DAY_MS;
    this.database.run('DELETE FROM account_count WHERE at_ms < ?', beforeMs);
    const sql = 'SELECT id FROM account_settlement WHERE until_ms < ? OR id < ?';
    const oldestId = nextId(this.database, 'account_settlement') - MAX_ROUNDS;
    for (const [id] of this.database.all(sql, beforeMs, oldestId) as [number][]) {
      this.database.run('DELETE FROM account_settlement WHERE id = ?', id);
      this.decoded.delete(id);
    }
  }

  /** Starts a new account after a restore. */
  clear(nowMs: number): void {
    this.database.run('DELETE FROM account_settlement');
    this.database.run('DELETE FROM account_count');
    const sql =
      'UPDATE account_state SET restored_ms = ?, settled_ms = 0, first_period_ms = NULL, last_arrival_ms = NULL';
    this.database.run(sql, nowMs);
    this.setStoreLost(false);
    this.decoded.clear();
  }

  /** The account dates requests to this precision. */
  get stepMs(): number {
    return Math.ceil((this.periods.terms?.minMs ?? HOUR_MS) / PERIOD_STEPS);
  }

  private findStepStart(timeMs: number): number {
    return timeMs - (timeMs % this.stepMs);
  }

  private seal(settlement: StoredSettlement): ReturnType<RowSeal['seal']> {
    return this.sealed.seal(JSON.stringify(settlement), 'account_settlement', settlement.id);
  }

  /** Returns undefined if the row is corrupted, because the account must not block settlement or retention. */
  private get(id: number): StoredSettlement | undefined {
    const cached = this.decoded.get(id);
    if (cached) return cached;
    const [[body]] = this.database.all('SELECT body FROM account_settlement WHERE id = ?', id);
    try {
      const settlement = JSON.parse(this.sealed.open(body, 'account_settlement', id)) as StoredSettlement;
      this.decoded.set(id, settlement);
      return settlement;
    } catch {
      return undefined;
    }
  }
}
