/**
 * Brings a claim back within the limits of a sample with quotas, after its contribution has been built.
 *
 * A retry claims both the rows of the aborted round and those that have arrived since. Its send slot has no time to
 * evict the surplus first. If the surplus remained, every further abort would make the next retry slower.
 */
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type ObservationTables } from '../observation-tables';
import { CHUNK } from '../rows/observations';

/** About half of these rows are evicted. */
const ROWS_PER_STEP = 2 * CHUNK;

/** Yields between its transactions. Reports may arrive in between, but no job may assign or settle the claim. */
export function* evictClaimSurplus(tables: ObservationTables): Generator<undefined, void, undefined> {
  const { observations, places } = tables;
  const { sampler } = tables.sample;
  const claim = observations.waiting.findUnassignedClaim();
  if (!claim || !sampler.quota || !sampler.isOversized(claim.roundKey)) return;
  for (const group of places.listGroups()) {
    if (group.claim !== claim.roundKey) continue;
    tables.transaction(() => places.trim(group, sampler.getLimits(group.pair).places));
    yield;
  }
  for (let after = 0; after < claim.until;) {
    const range = { after, until: observations.waiting.findLaterId(after, ROWS_PER_STEP) ?? claim.until };
    tables.transaction(() => evictRows(tables, claim.roundKey, places.deleteTrimmed(range, claim.roundKey)));
    after = range.until;
    yield;
  }
}

/** The account becomes what it would be if the store had evicted these rows just before the claim. */
function evictRows(tables: ObservationTables, roundKey: string, ids: readonly number[]): void {
  const { observations, account, buckets, periods, discards } = tables;
  const period = account.listOpenClaims().find((claim) => claim.roundKey === roundKey)?.period;
  if (period) {
    const expired = { ...period.expired };
    for (const [key, atMs, rows] of observations.countArrivals(ids, 1)) {
      // An eviction does not count comparisons, so they remain in the claim's counts.
      if (isWatchKey(key)) continue;
      const byName = buckets.isUnlisted(key) ? 'unlisted' : 'unsampled';
      // A round that has used a signal has displaced all rows of its period.
      const inPeriod = expired.unsampled === undefined ? 'displaced' : byName;
      const reason = atMs < (period.startMs ?? 0) ? 'missed_period' : inPeriod;
      expired[reason] = (expired[reason] ?? 0) - rows;
    }
    periods.setExpired(roundKey, expired);
  }
  discards.evict(ids, 'unsampled', roundKey);
}
