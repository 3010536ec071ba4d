/**
 * Ensures that a call from an exported log counts once (docs/design/adr/0342-exports-count-once.md).
 *
 * The ordinary ids expire by age and by position, whereas an export can repeat a call at any time. This table therefore
 * remembers each exported call for as long as the node accepts its time. The invariant is that every call that was ever
 * accepted is either in the table, or older than `horizon_ms`.
 */
import { type Database } from '@secagg/journal/sqlite';
import { SecaggError } from '@secagg/schema';
import { MAX_SIGNAL_SKEW_MS as MAX_SKEW_MS } from '@secagg/schema/internal/signal/declarations';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type PeriodTable } from '../claims/periods';
import { type RequesterHash } from '../rows/requester-hash';

/** Without periods, a node accepts calls of any age for this long after its first export, and then only calls of this age. */
const WINDOW_MS = 7 * DAY_MS;
/** Without periods, a gateway counts as connected for this long after its last report. */
const GATEWAY_SILENCE_MS = DAY_MS;
/** A call without a time is older than all others. */
const NO_TIME_MS = -1;
/** A call stays in the table for this much longer, because its retry or another export can have a later time. */
const TIME_TOLERANCE_MS = HOUR_MS;
const CHUNK = 5000;

export interface ExportedIds {
  /** A call that shares any of these is the same call, whatever its time. */
  readonly ids: readonly string[];
  readonly timeMs: number | undefined;
}

export type TimeProblem = 'no_time' | 'too_old' | 'future';

interface State {
  readonly horizonMs: number | null;
  readonly firstExportMs: number | null;
  /** The end of the minute in which a gateway last reported. */
  readonly gatewayMs: number | null;
}

const toMinute = (timeMs: number): number => Math.floor(timeMs / MINUTE_MS);

/** All methods that write run in the caller's transaction. */
export class ExportedCalls {
  constructor(
    private readonly database: Database,
    private readonly hash: RequesterHash,
    private readonly periods: Pick<PeriodTable, 'terms'>,
  ) {
    // A new identity key changes every hash, so the stored ones would recognise no call.
    const keyCheck = hash('exported calls');
    if (database.get('SELECT key_check FROM export_state')?.[0] === keyCheck) return;
    database.transaction(() => {
      this.rejectStoredCalls(Number.MAX_SAFE_INTEGER);
      database.run('UPDATE export_state SET key_check = ?', keyCheck);
    });
  }

  /** Changes the row only once per minute, so that most commits write no additional page. */
  recordGatewayReport(nowMs: number): void {
    const sql = 'UPDATE export_state SET gateway_ms = ?1 WHERE gateway_ms IS NOT ?1';
    this.database.run(sql, (toMinute(nowMs) + 1) * MINUTE_MS);
  }

  /** Returns an error if a gateway reports to this node. Its reports have other ids than an export of the same calls. */
  checkGateway(nowMs: number): SecaggError | undefined {
    const { gatewayMs } = this.state;
    const untilMs = (gatewayMs ?? -Infinity) + (this.periods.terms?.minMs ?? GATEWAY_SILENCE_MS);
    if (nowMs >= untilMs) return undefined;
    return new SecaggError(
      'policy',
      'this node already receives reports from a gateway, so the calls in an export could count twice; keep using ' +
        `the gateway, or disconnect it and send exports after ${new Date(untilMs).toISOString()}`,
      { reason: 'gateway' },
    );
  }

  /** Returns the time of the oldest call that the node accepts, or undefined if it also accepts calls without a time. */
  findEarliest(nowMs: number): number | undefined {
    const { horizonMs, gatewayMs } = this.state;
    const afterGatewayMs = (gatewayMs ?? -Infinity) + MAX_SKEW_MS;
    const earliestMs = Math.max(this.findCutoff(nowMs), horizonMs ?? -Infinity, afterGatewayMs);
    return earliestMs === -Infinity ? undefined : earliestMs;
  }

  /** Returns a function that explains why the node does not accept a call's time. */
  createTimeCheck(nowMs: number): (timeMs: number | undefined) => TimeProblem | undefined {
    const earliestMs = this.findEarliest(nowMs);
    return (timeMs) => {
      if (timeMs === undefined) return earliestMs === undefined ? undefined : 'no_time';
      if (timeMs > nowMs + MAX_SKEW_MS) return 'future';
      return timeMs < (earliestMs ?? -Infinity) ? 'too_old' : undefined;
    };
  }

  /** Remembers calls whose times are accepted, and returns true for each one that is new. */
  add(calls: readonly ExportedIds[], nowMs: number): boolean[] {
    if (calls.length === 0) return [];
    this.database.run('UPDATE export_state SET first_export_ms = ? WHERE first_export_ms IS NULL', nowMs);
    const rows = JSON.stringify(
      calls.flatMap(({ ids, timeMs = NO_TIME_MS }, index) =>
        ids.map((id) => [toMinute(timeMs), this.hash(`export ${id}`), index]),
      ),
    );
    const sql = `SELECT json_group_array(value ->> 2) FROM json_each(?)
                 WHERE EXISTS (SELECT 1 FROM exported_call WHERE hash = value ->> 1)`;
    const known = new Set(JSON.parse(this.database.get(sql, rows)?.[0] as string) as number[]);
    // A known call can have further ids by now.
    this.database.run('INSERT OR IGNORE INTO exported_call SELECT value ->> 0, value ->> 1 FROM json_each(?)', rows);
    return calls.map((_, index) => !known.has(index));
  }

  /** Stops accepting the calls that have happened so far, because a restore or a loss of the store has forgotten some. */
  rejectEarlierCalls(nowMs: number): void {
    this.raiseHorizon(nowMs + MAX_SKEW_MS);
  }

  /** Forgets some of the calls that are too old to be accepted. @returns whether none remain */
  deleteExpiredChunk(nowMs: number): boolean {
    const cutoffMs = this.findCutoff(nowMs) - TIME_TOLERANCE_MS;
    if (cutoffMs === -Infinity) return true;
    this.rejectStoredCalls(toMinute(cutoffMs));
    const sql = `DELETE FROM exported_call
                 WHERE (minute, hash) IN (SELECT minute, hash FROM exported_call WHERE minute < ? LIMIT ${CHUNK})`;
    return this.database.run(sql, toMinute(cutoffMs)) < CHUNK;
  }

  /**
   * Moves the horizon past the stored calls before a minute, so that a longer period or a clock that is set back cannot
   * admit them again. It moves no further, because a clock that was far ahead would otherwise block all later exports.
   */
  private rejectStoredCalls(beforeMinute: number): void {
    const sql = 'SELECT max(minute) FROM exported_call WHERE minute < ?';
    const latest = this.database.get(sql, beforeMinute)?.[0] as number | null;
    if (latest !== null) this.raiseHorizon((latest + 1) * MINUTE_MS);
  }

  private raiseHorizon(timeMs: number): void {
    this.database.run('UPDATE export_state SET horizon_ms = ?1 WHERE horizon_ms IS NULL OR horizon_ms < ?1', timeMs);
  }

  private findCutoff(nowMs: number): number {
    const { terms } = this.periods;
    if (terms) return nowMs - terms.minMs;
    return nowMs - (this.state.firstExportMs ?? nowMs) > WINDOW_MS ? nowMs - WINDOW_MS : -Infinity;
  }

  private get state(): State {
    const sql = `SELECT horizon_ms AS horizonMs, first_export_ms AS firstExportMs, gateway_ms AS gatewayMs
                 FROM export_state`;
    return this.database.rows<State>(sql)[0];
  }
}
