/** Stores the precomputed signal that waits for a round, and the signals that rounds have claimed. */
import { type Database, type SqlValue } from '@secagg/journal/sqlite';
import { MAX_LAYOUT_KEYS, type RequestSignal, SecaggError } from '@secagg/schema';
import { mergeRequestSignals } from '@secagg/schema/internal';
import { nextId, type RowSeal, unsealed } from './row-seal';

/** Adds up signals of separate periods. Otherwise, the later signal is assumed to include the earlier one. */
function combine(earlier: RequestSignal | undefined, later: RequestSignal): RequestSignal {
  const isSeparate =
    earlier?.cluster_hash === later.cluster_hash &&
    later.period_start !== undefined &&
    Date.parse(later.period_start) >= Date.parse(earlier.timestamp);
  return isSeparate ? mergeRequestSignals(earlier, later) : later;
}

export class LocalSignalTable {
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal = unsealed,
  ) {}

  /** The time up to which requests may have been submitted in signals with the privacy unit `request`. */
  get coveredUntilMs(): number | undefined {
    return (this.database.get('SELECT signal_end_ms FROM state')?.[0] as number | null) ?? undefined;
  }

  /**
   * @param isPerRequest true if the signal has passed `checkRequestSignal`
   * @throws SecaggError `too_large` if the waiting signal would have too many keys
   */
  put(signal: RequestSignal, isPerRequest: boolean): void {
    const combined = combine(this.waiting(isPerRequest), signal);
    if (Object.keys(combined.reward_signals).length > MAX_LAYOUT_KEYS)
      throw new SecaggError('too_large', `the waiting signals have too many keys (limit: ${MAX_LAYOUT_KEYS})`);
    this.database.durably('signal-put', () => {
      this.replaceWaiting(combined);
      this.setCoveredUntil(isPerRequest ? Date.parse(signal.timestamp) : null);
    });
  }

  /** @param isPerRequest ignores a signal that was stored while the node had the privacy unit `router` */
  waiting(isPerRequest: boolean): RequestSignal | undefined {
    if (isPerRequest && this.coveredUntilMs === undefined) return undefined;
    return this.read(this.database.get('SELECT id, body FROM local_signal WHERE taken_by IS NULL'));
  }

  take(roundKey: string): void {
    this.database.run('UPDATE local_signal SET taken_by = ? WHERE taken_by IS NULL', roundKey);
  }

  remove(roundKey: string): void {
    this.database.run('DELETE FROM local_signal WHERE taken_by = ?', roundKey);
  }

  /** Deletes all signals after a restore. Any request before `nowMs` may have been published since the backup. */
  clear(nowMs: number): void {
    this.database.run('DELETE FROM local_signal');
    this.setCoveredUntil(nowMs);
  }

  /** Returns a round's signal to the waiting state, combined with any newer signal. */
  requeue(roundKey: string): void {
    const returned = this.read(this.database.get('SELECT id, body FROM local_signal WHERE taken_by = ?', roundKey));
    if (!returned) return;
    const newer = this.waiting(false);
    this.remove(roundKey);
    this.replaceWaiting(newer ? combine(returned, newer) : returned);
  }

  private setCoveredUntil(timeMs: number | null): void {
    this.database.run('UPDATE state SET signal_end_ms = ?', timeMs);
  }

  private replaceWaiting(signal: RequestSignal): void {
    this.database.run('DELETE FROM local_signal WHERE taken_by IS NULL');
    const id = nextId(this.database, 'local_signal');
    this.database.insert('local_signal', { id, body: this.sealed.seal(JSON.stringify(signal), 'local_signal', id) });
  }

  private read(row: readonly SqlValue[] | undefined): RequestSignal | undefined {
    return row && (JSON.parse(this.sealed.open(row[1], 'local_signal', row[0] as number)) as RequestSignal);
  }
}
