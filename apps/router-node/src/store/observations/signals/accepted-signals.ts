/** Remembers the latest accepted signals. Records expire by number, so that a wrong clock cannot delete them. */
import { createHash } from 'node:crypto';
import { type Database } from '@secagg/journal/sqlite';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';
import { type RequestSignal } from '@secagg/schema';
import { MAX_SIGNAL_SKEW_MS } from '@secagg/schema/internal/signal/declarations';
import { compareKeys } from '@secagg/schema/internal/signal/key';
import { MAX_REMEMBERED_SIGNALS } from '../../retention-limits';
import { type SignalRecords } from './signal-records';

export interface SignalSubmission {
  readonly body: Uint8Array;
  readonly idempotencyKey?: string | undefined;
  /** True if the signal comes from a file, and not from a connected router. */
  readonly isExported?: boolean | undefined;
}

export interface SignalDigests {
  readonly key: Uint8Array | null;
  readonly body: Uint8Array;
  readonly entries: Uint8Array;
}

/** The earliest remembered signal with a given key. */
interface KeyedSignal {
  readonly hasSameEntries: boolean;
  readonly endMs: number;
  /** Whether a later signal was accepted under the same key. */
  readonly isKeyReused: boolean;
}

const MAX_DEFERRED_HORIZONS = 16;

/** All methods that write run in the caller's transaction. */
export class AcceptedSignals {
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
    private readonly records: SignalRecords,
  ) {}

  /** The time up to which the node may have accepted signals that it does not remember. */
  get horizonMs(): number {
    return (this.database.get('SELECT signal_horizon_ms FROM state')?.[0] as number | null) ?? -Infinity;
  }

  set horizonMs(timeMs: number) {
    this.database.run('UPDATE state SET signal_horizon_ms = ?', timeMs);
  }

  /** The horizons that lay in the future after the clock was set back. */
  get deferredHorizonsMs(): readonly number[] {
    return this.records.get('deferredHorizonsMs') ?? [];
  }

  deferHorizon(timeMs: number, nowMs: number): void {
    this.records.put('deferredHorizonsMs', [...this.deferredHorizonsMs, timeMs].slice(-MAX_DEFERRED_HORIZONS), nowMs);
  }

  computeDigests({ body, idempotencyKey }: SignalSubmission, signal: RequestSignal): SignalDigests {
    const digest = (data: Uint8Array | string): Uint8Array =>
      this.sealed.keyedDigest(createHash('sha256').update(data).digest());
    const entries = Object.entries(signal.reward_signals).sort(([a], [b]) => compareKeys(a, b));
    return {
      key: idempotencyKey === undefined ? null : digest(idempotencyKey),
      body: digest(body),
      entries: digest(JSON.stringify(entries)),
    };
  }

  /** Returns undefined unless a signal was accepted under the same key. */
  findByKey({ key, entries }: SignalDigests): KeyedSignal | undefined {
    const sql = 'SELECT entries_digest = ?, end_ms FROM accepted_signal WHERE key_digest = ? ORDER BY id LIMIT 2';
    const rows = this.database.all(sql, entries, key) as [number, number][];
    if (rows.length === 0) return undefined;
    const [[isSame, endMs]] = rows;
    return { hasSameEntries: isSame === 1, endMs, isKeyReused: rows.length > 1 };
  }

  /** Returns true if the same body was accepted, unless both signals have a key, which then identifies them. */
  hasBody({ key, body }: SignalDigests): boolean {
    const sql = 'SELECT 1 FROM accepted_signal WHERE body_digest = ? AND (key_digest IS NULL OR ? IS NULL)';
    return this.database.get(sql, body, key) !== undefined;
  }

  /** Records a signal, in the transaction that adds its totals. The horizon passes every record that expires. */
  add({ key, body, entries }: SignalDigests, endMs: number, nowMs: number): void {
    const id = nextId(this.database, 'accepted_signal');
    this.database.insert('accepted_signal', {
      id,
      key_digest: key,
      body_digest: body,
      entries_digest: entries,
      end_ms: endMs,
    });
    const lastExpiredId = id - MAX_REMEMBERED_SIGNALS;
    const expired = this.database.all('SELECT end_ms FROM accepted_signal WHERE id <= ?', lastExpiredId) as [number][];
    for (const [expiredMs] of expired) {
      if (expiredMs > nowMs + MAX_SIGNAL_SKEW_MS) this.deferHorizon(expiredMs, nowMs);
      else this.horizonMs = Math.max(this.horizonMs, expiredMs);
    }
    this.database.run('DELETE FROM accepted_signal WHERE id <= ?', lastExpiredId);
  }
}
