/** Deletes data from every table of `observations.db`, after its retention period or after a restore. */
import { type Config } from '../../config';
import { HOUR_MS } from '../retention-limits';
import { type ObservationTables } from './observation-tables';

type Retention = Pick<Config, 'observationRetentionHours' | 'requestWindowHours' | 'maxRememberedRequests'>;
type KeyCounts = readonly (readonly [key: string, requests: number])[];

interface ExpiredChunk {
  /** The number of observations that count as expired now. */
  readonly observations: number;
  /** The deleted observations that were waiting for a round, under the keys that a round would use. */
  readonly waiting: KeyCounts;
  /** False if any expired data remains. */
  readonly isDone: boolean;
}

const findObservationCutoff = ({ observationRetentionHours }: Retention, nowMs: number): number =>
  nowMs - observationRetentionHours * HOUR_MS;

/** Frees the space of all expired observations together, so that the size of a chunk has no effect on the sample. */
export function releaseExpiredRows(tables: ObservationTables, retention: Retention, nowMs: number): void {
  tables.transaction(() => {
    while (!tables.claims.assignNextChunk());
    tables.sample.sampler.release(findObservationCutoff(retention, nowMs));
  });
}

/**
 * Deletes a bounded amount of expired data in one transaction. Call {@link releaseExpiredRows} before the first chunk.
 * @param divide adds up the listed and the unlisted requests, so that the account can record the deleted ones
 */
export function deleteExpiredChunk(
  tables: ObservationTables,
  retention: Retention,
  nowMs: number,
  divide?: (requests: KeyCounts) => Record<'listed' | 'unlisted', number>,
): ExpiredChunk {
  const { observations, discards, requests, batches, features } = tables;
  const observedBeforeMs = findObservationCutoff(retention, nowMs);
  const reportedBeforeMs = nowMs - retention.requestWindowHours * HOUR_MS;
  requests.trimIndex();
  return tables.transaction(() => {
    const before = observations.counts();
    const waiting = observations.countChunkOlderThan(observedBeforeMs, tables.buckets.signed !== undefined);
    const oldestRememberedId = observations.nextId - retention.maxRememberedRequests;
    batches.deleteOlderThan(observedBeforeMs);
    tables.account.count({ expired: tables.localSignal.dropRouterSignals(nowMs) }, nowMs);
    const signals = tables.localSignal.dropExpired(nowMs);
    tables.localVector.deleteOlderThan(observedBeforeMs);
    tables.contributed.deleteOlderThan(observedBeforeMs);
    tables.carried.deleteExpired(nowMs);
    tables.account.correctFutureTimes();
    tables.account.deleteExpired(nowMs);
    let deferred = 0;
    const isDone = [
      requests.deleteChunkBeforeId(oldestRememberedId),
      // An evicted request must remain for as long as a name can find it, as its row would have.
      requests.deleteChunkOlderThan(reportedBeforeMs) &&
        observations.unsampled.deleteChunkOlderThan(Math.max(observedBeforeMs, reportedBeforeMs), oldestRememberedId),
      observations.deleteChunkOlderThan(observedBeforeMs, (roundKey, rows) => {
        if (tables.periods.deferExpiry(roundKey, rows)) deferred += rows;
      }),
      tables.trial.deleteExpiredChunk(nowMs),
      tables.exports.deleteExpiredChunk(nowMs),
      ...features.list().map((feature) => feature.deleteExpiredChunk?.(nowMs) ?? true),
    ].every(Boolean);
    const after = observations.counts();
    const expired = before.waiting - after.waiting;
    const deleted = expired + before.taken - after.taken - deferred;
    discards.settleOmitted(observedBeforeMs);
    if (tables.periods.terms) tables.periods.countExpired({ retention: deleted });
    if (divide) {
      const { listed, unlisted } = divide([...waiting, ...signals]);
      tables.account.count({ expired: listed, unlisted }, observedBeforeMs);
    }
    return { observations: deleted, waiting, isDone };
  });
}

/** Deletes everything that a round could use, and leaves no copy in the write-ahead log. */
export function deleteAllData(tables: ObservationTables, nowMs: number): void {
  tables.transaction(() => {
    tables.observations.clear();
    tables.localSignal.clear(nowMs);
    tables.localVector.clear();
    tables.claims.clear();
    tables.contributed.clear();
    tables.carried.clear();
    tables.account.clear(nowMs);
    tables.trial.close(nowMs);
    tables.exports.rejectEarlierCalls(nowMs);
    tables.features.notify({ kind: 'cleared' });
    tables.discards.addOmitted(-tables.discards.omitted);
  });
  tables.checkpoint();
}
