/**
 * Predicts how many of the reported requests the next round will count, for the node's status. It applies the limits of
 * a round's selection (choose-data.ts) to the numbers of waiting rows, in this order: the period, the catalogue, the
 * limit per requester, the limit per pair and the node's own limit. It never writes, and never reads a row's values.
 */
import { type KnownRound } from '@secagg/node-feature/core-types';
import { carriesTotals } from '@secagg/schema/internal/layout/fields';
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { selectRows } from '@secagg/schema/internal/layout/select-rows';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type Account } from './account';
import { type WaitingNames } from '../diagnostics/waiting-names';
import { LastResult } from '../last-result';
import { StoredRequests } from './stored-requests';

/** A larger store ignores the limit per requester, because reading all its rows would delay the reports. */
const MAX_SCANNED_ROWS = 200_000;

/** The numbers of requests that left no row in the store, by reason. */
type Discarded = Record<'unlisted' | 'stale' | 'later_attempt' | 'unverified_mark', number>;

export interface Forecast {
  /** The start of the period, if the cluster has periods. */
  readonly startMs: number | undefined;
  /** True if the fleet's period began before the earliest start that this node accepts. */
  readonly isPartial: boolean;
  /** The number of requests that the next round would count. */
  readonly counted: number;
  /** The part of `counted` whose pairs remained encrypted in the fleet's latest round. */
  readonly closed: number;
  /** Whether the node retains the totals of pairs that stay encrypted. */
  readonly isCarrying?: boolean;
  /** The requests that it would not count, by reason. `unsampled` are those that exceed one of the limits. */
  readonly omitted: Discarded & Record<'unsampled', number>;
}

type KeyCount = readonly [key: string, requests: number];

interface BucketCounts {
  readonly byBucket: ReadonlyMap<string, number>;
  readonly unlisted: number;
}

/** The waiting requests of the period. */
interface WaitingRequests extends BucketCounts {
  readonly overRequesterLimit: number;
}

export class RequestForecast {
  /** Separate from the account's, because each caches its scan for its own times. */
  private readonly stored: StoredRequests;
  private readonly signedCounts = new LastResult<BucketCounts>();

  constructor(
    private readonly tables: ObservationTables,
    private readonly account: Pick<Account, 'countDiscarded'>,
    private readonly names: WaitingNames,
    private readonly requestsPerRequester = Infinity,
  ) {
    this.stored = new StoredRequests(tables, names);
  }

  /**
   * @param markMs the earliest start that the node accepts, if the cluster has periods
   * @param latest the fleet's latest published round
   * @param announcedMs when that round was announced, if the node has stored this
   */
  describe(markMs: number | undefined, latest: KnownRound | undefined, announcedMs?: number): Forecast {
    const fleetStartMs = this.findFleetPeriodStart(latest, announcedMs);
    const startMs = markMs === undefined ? undefined : Math.max(markMs, fleetStartMs ?? 0);
    const isPartial =
      markMs !== undefined && fleetStartMs !== undefined && markMs > Math.max(fleetStartMs, this.findOwnRoundTime());

    const { byBucket, unlisted, overRequesterLimit } = this.countWaiting(startMs);
    const { bucketLimit, nodeLimit } = this.tables.sample.sampler;
    const countAllowed = (bucket: string): number => Math.min(byBucket.get(bucket) ?? 0, bucketLimit);
    const allowed = sum([...byBucket.keys()].map(countAllowed));
    const counted = Math.min(allowed, nodeLimit);
    const closed = Math.min(sum(listClosedKeys(latest).map(countAllowed)), counted);

    const overOtherLimits = sum([...byBucket.values()]) - counted;
    const discarded = this.account.countDiscarded();
    const omitted = {
      unlisted: (discarded.unlisted ?? 0) + unlisted,
      stale: discarded.stale ?? 0,
      later_attempt: discarded.later_attempt ?? 0,
      unverified_mark: discarded.unverified_mark ?? 0,
      unsampled: (discarded.unsampled ?? 0) + overRequesterLimit + overOtherLimits,
    };
    const isCarrying = this.requestsPerRequester === Infinity && carriesTotals(latest?.layout.fields ?? []);
    return { startMs, isPartial, counted, closed, isCarrying, omitted };
  }

  /** Returns when the fleet's latest published round was announced, because the next period starts at that time. */
  private findFleetPeriodStart(latest: KnownRound | undefined, announcedMs: number | undefined): number | undefined {
    if (latest?.isOurs) return this.tables.periods.publishedMs;
    // `timeMs` is the round's deadline, so it is only an approximation.
    return latest?.period?.endMs ?? announcedMs ?? latest?.timeMs;
  }

  /**
   * Returns the time of the node's latest round that is published or still undecided, or 0. Such a round moves the mark
   * before the store has deleted its rows and received its result. If it aborts, the mark moves back.
   */
  private findOwnRoundTime(): number {
    const { account } = this.tables;
    const undecided = account.listOpenClaims().map(({ timeMs }) => timeMs);
    const published = account.list().flatMap(({ isPublished, own }) => (isPublished ? own.untilMs : []));
    return Math.max(0, ...undecided, ...published);
  }

  /** Counts the unclaimed rows that arrived since `startMs`, except those of shared comparisons. */
  private countWaiting(startMs: number | undefined): WaitingRequests {
    const { observations, buckets, claims } = this.tables;
    const { requestsPerRequester } = this;
    const hasRequesterLimit = requestsPerRequester < Infinity && observations.counts().waiting <= MAX_SCANNED_ROWS;
    const hasSignedPairs = buckets.signed !== undefined;
    const { after: lastClaimedId } = claims.findUnclaimedRange();
    // The dashboard polls the status, so read individual rows only if the stored totals are not enough.
    if (lastClaimedId === 0 && !hasRequesterLimit) {
      const [, rows] = this.stored.countWaitingRows([startMs ?? 0]);
      const group = () => this.groupByBucket([...rows].filter(([key]) => !isWatchKey(key)));
      const counts = hasSignedPairs ? this.signedCounts.get([rows, buckets.signed], group) : group();
      return { ...counts, overRequesterLimit: 0 };
    }

    const earlierIds = new Set(startMs === undefined ? [] : observations.waiting.listEarlier(lastClaimedId, startMs));
    const rows = observations.waiting
      .listDraws(lastClaimedId, hasRequesterLimit, hasSignedPairs)
      .filter(({ id, key }) => !earlierIds.has(id) && !isWatchKey(key));
    const listed = rows.filter(({ key }) => this.isListed(key));
    const unlisted = rows.filter(({ key }) => !this.isListed(key));
    const onlyRequesterLimit = { maxRequests: Infinity, requestsPerRequester };
    const { selected } = selectRows({ max_requests_per_router: Infinity }, listed, onlyRequesterLimit);
    const byKey = [...selected, ...unlisted].map(({ key }): KeyCount => [key, 1]);
    return { ...this.groupByBucket(byKey), overRequesterLimit: listed.length - selected.length };
  }

  /** Adds up the requests of listed keys by their bucket, and those of all other keys in `unlisted`. */
  private groupByBucket(byKey: readonly KeyCount[]): BucketCounts {
    const byBucket = new Map<string, number>();
    let unlisted = 0;
    for (const [key, requests] of byKey) {
      if (this.isListed(key)) {
        const bucket = this.tables.buckets.getBucket(key);
        byBucket.set(bucket, (byBucket.get(bucket) ?? 0) + requests);
      } else {
        unlisted += requests;
      }
    }
    return { byBucket, unlisted };
  }

  private isListed(key: string): boolean {
    const { buckets } = this.tables;
    return buckets.signed ? !buckets.isUnlisted(key) : this.names.isInCatalogue(key);
  }
}

const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);

/** Lists the pairs that remained encrypted in a round, because too few routers had requests for them. */
function listClosedKeys(round: KnownRound | undefined): string[] {
  if (round?.source.kind !== 'sums') return [];
  const { layout, source } = round;
  return layout.keys.filter((_, pairIndex) => isClosed(layout, source.sums, pairIndex));
}
