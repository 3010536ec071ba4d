/** Selects the kind of sample that the policy requires, and applies changes of the signed pairs to it. */
import { isDeepStrictEqual } from 'node:util';
import { type RouterNodeStatus } from '@secagg/client';
import { type Database } from '@secagg/journal/sqlite';
import { type OwnLimits } from '@secagg/schema/internal/layout/quotas';
import { findPairQuota, type SignedPairs, WATCHED_PAIR_QUOTA } from '@secagg/schema/internal/layout/signed-pairs';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type Catalogue } from './catalogue';
import { type Claims } from '../claims/claims';
import { type Discards } from './discards';
import { type ObservationTable } from '../rows/observations';
import { type PairBuckets } from './pair-buckets';
import { type PeriodTable } from '../claims/periods';
import { type PlaceTable } from './place-table';
import { QuotaSampler } from './quota-sampler';
import { indexRequesters, Reservoir } from './reservoir';
import { getSampleLimits } from './sample-limits';

export type Sampling = NonNullable<RouterNodeStatus['sampling']>;

export interface SampleSettings extends OwnLimits {
  /** The maximum number of requests from one requester in a round. */
  readonly requestsPerRequester?: number | undefined;
}

interface Tables {
  readonly observations: ObservationTable;
  readonly buckets: PairBuckets;
  readonly catalogue: Catalogue;
  readonly periods: PeriodTable;
  readonly discards: Discards;
  readonly places: PlaceTable;
  readonly claims: Claims;
}

export class Sample {
  sampler: Reservoir | QuotaSampler;
  private readonly pairCounts = new WeakMap<object, { signed: unknown; pairs: ReadonlyMap<string, number> }>();

  constructor(
    private readonly database: Database,
    private readonly tables: Tables,
    private readonly settings: SampleSettings,
  ) {
    this.sampler = database.transaction(() => this.createSampler());
    database.trackMemory(() => {
      const { sampler } = this;
      const restoreSampler = sampler.saveState();
      return () => {
        this.sampler = sampler;
        restoreSampler();
      };
    });
  }

  get size(): number {
    return this.tables.observations.counts().waiting;
  }

  /** Adopts the policy's pairs. A switch of quotas discards all rows, because they were sampled under the other rules. */
  setSignedPairs(signed: SignedPairs | undefined): void {
    if (isDeepStrictEqual(signed, this.tables.buckets.signed)) return;
    this.database.transaction(() => this.changePairs(signed));
    this.sampler.reset();
  }

  /** Estimates the sample that a round would take now. */
  describe(): Sampling {
    const { listed, allowed } = this.countUsable();
    const reported = listed + this.tables.discards.omitted;
    const sampled = Math.min(allowed, this.sampler.nodeLimit);
    return { reported, sampled, rate: reported === 0 ? 1 : sampled / reported };
  }

  private createSampler(): Reservoir | QuotaSampler {
    const { database, tables, settings } = this;
    const quota = findPairQuota(tables.buckets.signed, settings);
    indexRequesters(database, !quota && settings.requestsPerRequester !== undefined);
    if (quota) return new QuotaSampler(tables, quota);
    return new Reservoir(database, tables, getSampleLimits(settings), settings.requestsPerRequester);
  }

  private changePairs(signed: SignedPairs | undefined): void {
    const { buckets, claims } = this.tables;
    while (!claims.assignNextChunk());
    const isSwitch = (signed?.quota === undefined) !== (this.sampler.quota === undefined);
    if (!isSwitch && this.sampler.quota) return this.changePairsWithQuotas(signed);
    // New buckets would otherwise expose the spare rows to a round.
    if (!isSwitch || this.isBeforeFirstPolicy()) this.sampler.evictSpareRows();
    else this.discardAllRows();
    buckets.set(signed);
    this.sampler = this.createSampler();
    if (isSwitch) this.sampler.addBatch({ firstId: 0, rows: [], nowMs: 0 }, 0);
  }

  /**
   * Evicts the rows whose pair changes, because a row cannot move to another pair. The other spare rows can remain,
   * because a round reads only places, and no place moves.
   */
  private changePairsWithQuotas(signed: SignedPairs | undefined): void {
    const { observations, buckets, discards } = this.tables;
    const keys = observations.served.countWaiting().map(({ servedKey }) => servedKey);
    const oldPairs = keys.map((key) => buckets.getBucket(key));
    buckets.set(signed);
    this.sampler = this.createSampler();
    const movedKeys = keys.filter((key, i) => buckets.getBucket(key) !== oldPairs[i]);
    discards.evict(observations.waiting.listByServedKeys(movedKeys), 'unlisted');
  }

  /** A new node accepts reports before it has received its fleet's policy, and must not lose them. */
  private isBeforeFirstPolicy(): boolean {
    const { buckets, periods, catalogue, claims } = this.tables;
    return !buckets.signed && !periods.terms && !catalogue.isKnown && claims.all().length === 0;
  }

  /** This includes the rows of open claims, whose contributions have been built, so that an abort returns nothing. */
  private discardAllRows(): void {
    const { observations, discards, periods, places } = this.tables;
    const waitingIds = observations.waiting.listEarlier(0, Number.MAX_SAFE_INTEGER);
    discards.evict(waitingIds, 'period_restarted');
    const deferExpiry = (roundKey: string, rows: number): void => void periods.deferExpiry(roundKey, rows);
    while (!observations.deleteChunkOlderThan(Number.MAX_SAFE_INTEGER, deferExpiry));
    places.clear();
    discards.settleOmitted(Number.MAX_SAFE_INTEGER);
    periods.recordSwitch();
  }

  /** Counts the waiting rows that a round can select, and how many of them the limit per bucket allows. */
  private countUsable(): { listed: number; allowed: number } {
    const { bucketLimit } = this.sampler;
    if (!this.tables.buckets.signed) return { listed: this.size, allowed: this.size };
    const counts = { listed: 0, allowed: 0 };
    for (const [key, waiting] of this.countByPair()) {
      counts.listed += waiting;
      counts.allowed += Math.min(waiting, isWatchKey(key) ? WATCHED_PAIR_QUOTA.requests : bucketLimit);
    }
    return counts;
  }

  /** The result is cached until the store changes, because the status is polled, and a store can have many names. */
  private countByPair(): ReadonlyMap<string, number> {
    const { observations, buckets } = this.tables;
    const totals = observations.served.countWaiting();
    const cached = this.pairCounts.get(totals);
    if (cached && cached.signed === buckets.signed) return cached.pairs;
    const pairs = new Map<string, number>();
    for (const { servedKey, waiting } of totals) {
      if (buckets.isUnlisted(servedKey)) continue;
      const key = buckets.getBucket(servedKey);
      pairs.set(key, (pairs.get(key) ?? 0) + waiting);
    }
    this.pairCounts.set(totals, { signed: buckets.signed, pairs });
    return pairs;
  }
}
