/** Stores what happened to precomputed signals, so that the status and the results still report it after a restart. */
import { type Database } from '@secagg/journal/sqlite';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';
import { type SignalReport, type SignalWarning } from '@secagg/schema/internal/layout/signal-report';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { MAX_SIGNAL_REPORTS } from '../../retention-limits';

interface Records {
  /** The latest accepted signal. `startMs` is the earliest time that its requests can have. */
  latest: { readonly startMs: number; readonly notes: readonly SignalWarning[] };
  /** The number of requests that were deleted before any round used them. */
  discarded: number;
  /** The number of requests in the signals that ended more than one period before they arrived. */
  stale: number;
  /** Describes the latest signal that lost requests because of their names. */
  invalidNames: SignalWarning;
  /** Describes the latest signal that lost a quality or cost because its mean was NaN. */
  nanMeans: SignalWarning;
  /** The number of rejected signals, and the error message of the latest one. */
  rejected: { readonly signals: number; readonly message: string };
  /** The number of requests in the signals that counted as retries only because of an identical body. */
  repeated: number;
  /** The names in `request_bounds` that a mean has exceeded. */
  falseBounds: readonly string[];
  deferredHorizonsMs: readonly number[];
  /** The end of the latest signal that was rejected because it may span more than a period. */
  overlongEndMs: number;
}

/** The status reports an event for this long. */
export const RECENT_MS = DAY_MS;
/** A mean rarely reveals that a bound is false, so a quiet day does not show that the router was fixed. */
export const FALSE_BOUND_MS = 30 * RECENT_MS;
const ROUNDS = "FROM signal_record WHERE name LIKE '%/%' ORDER BY id DESC";

/** All methods that write run in the caller's transaction. */
export class SignalRecords {
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
  ) {}

  /** Returns a record, unless it was written before `sinceMs`. */
  get<Name extends keyof Records>(name: Name, sinceMs = 0): Records[Name] | undefined {
    return this.read(name, sinceMs) as Records[Name] | undefined;
  }

  put<Name extends keyof Records>(name: Name, value: Records[Name], nowMs: number): void {
    this.write(name, value, nowMs);
  }

  /** Adds requests to a count, which restarts if it has not changed recently. */
  count(name: 'discarded' | 'repeated' | 'stale', requests: number, nowMs: number): void {
    if (requests > 0) this.put(name, requests + (this.get(name, nowMs - RECENT_MS) ?? 0), nowMs);
  }

  addRejection(message: string, nowMs: number): void {
    const signals = 1 + (this.get('rejected', nowMs - RECENT_MS)?.signals ?? 0);
    this.put('rejected', { signals, message }, nowMs);
  }

  addFalseBounds(names: readonly string[], nowMs: number): void {
    if (names.length === 0) return;
    const known = this.get('falseBounds', nowMs - FALSE_BOUND_MS) ?? [];
    this.put('falseBounds', [...new Set([...known, ...names])], nowMs);
  }

  /** Lets a warning expire on time although it was recorded while the clock was ahead. */
  correctFutureTimes(nowMs: number): void {
    this.database.run('UPDATE signal_record SET at_ms = ? WHERE at_ms > ?', nowMs, nowMs);
  }

  getRound(roundKey: string): SignalReport | undefined {
    return this.read(roundKey, 0) as SignalReport | undefined;
  }

  getLatestRound(sinceMs: number): SignalReport | undefined {
    const name = this.database.get(`SELECT name ${ROUNDS} LIMIT 1`)?.[0] as string | undefined;
    return name === undefined ? undefined : (this.read(name, sinceMs) as SignalReport | undefined);
  }

  putRound(roundKey: string, report: SignalReport, nowMs: number): void {
    this.write(roundKey, report, nowMs);
    this.database.run(
      `DELETE FROM signal_record WHERE id IN (SELECT id ${ROUNDS} LIMIT -1 OFFSET ${MAX_SIGNAL_REPORTS})`,
    );
  }

  remove(name: string): void {
    this.database.run('DELETE FROM signal_record WHERE name = ?', name);
  }

  private read(name: string, sinceMs: number): unknown {
    const row = this.database.get('SELECT id, body FROM signal_record WHERE name = ? AND at_ms >= ?', name, sinceMs);
    return row && JSON.parse(this.sealed.open(row[1], 'signal_record', row[0] as number));
  }

  private write(name: string, value: unknown, nowMs: number): void {
    this.remove(name);
    const id = nextId(this.database, 'signal_record');
    const body = this.sealed.seal(JSON.stringify(value), 'signal_record', id);
    this.database.insert('signal_record', { id, name, at_ms: nowMs, body });
  }
}
