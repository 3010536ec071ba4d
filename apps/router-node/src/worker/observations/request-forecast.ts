/** Predicts how many of the reported requests the next round will count. It never writes, and never reads a value. */
import { type KnownRound } from '@secagg/node-feature/core-types';
import { isClosed, isWatchKey, selectRows } from '@secagg/schema/internal';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type RowAdder } from './row-adder';
import { type RowLimits } from './sample-pairs';
import { type WaitingNames } from './waiting-names';

/** The requests that left no row in the store. */
type Discarded = Record<'unlisted' | 'stale' | 'later_attempt' | 'unverified_mark', number>;

export interface Forecast {
  /** The start of the period, if the cluster has periods. */
  readonly startMs: number | undefined;
  /** True if the fleet's period began before the earliest start that this node accepts. */
  readonly isPartial: boolean;
  readonly counted: number;
  /** The part of `counted` whose pairs remained encrypted in the fleet's latest round. */
  readonly closed: number;
  readonly omitted: Discarded & Record<'unsampled', number>;
}

function listClosedKeys(round: KnownRound | undefined): string[] {
  if (round?.source.kind !== 'sums') return [];
  const { layout, source } = round;
  return layout.keys.filter((_, k) => isClosed(layout, source.sums, k));
}

export class RequestForecast {
  private baseline: Discarded;

  constructor(
    private readonly tables: ObservationTables,
    private readonly rows: RowAdder,
    private readonly names: WaitingNames,
    private readonly limits: RowLimits,
  ) {
    this.baseline = this.countDiscarded();
  }

  /** Starts the counts of discarded requests again, because a round has claimed the period. */
  restart(): void {
    this.baseline = this.countDiscarded();
  }

  /**
   * @param markMs the earliest start that the node accepts, if the cluster has periods
   * @param latest the fleet's latest published round
   * @param announcedMs when that round was announced, if the node has stored this
   */
  describe(markMs: number | undefined, latest: KnownRound | undefined, announcedMs?: number): Forecast {
    const { buckets, reservoir, periods } = this.tables;
    // The next period starts at the announcement, but `timeMs` is the deadline.
    const publishedMs = latest?.isOurs ? periods.publishedMs : (announcedMs ?? latest?.timeMs);
    const startMs = markMs === undefined ? undefined : Math.max(markMs, publishedMs ?? 0);
    const omitted = { ...this.countDiscarded(), unsampled: reservoir.omitted };
    for (const [reason, before] of Object.entries(this.baseline)) omitted[reason as keyof Discarded] -= before;
    const pairs = new Map<string, number>();
    for (const [key, requests] of this.countByKey(startMs, omitted)) {
      const pair = buckets.getBucket(key);
      if (this.isListed(key)) pairs.set(pair, (pairs.get(pair) ?? 0) + requests);
      else omitted.unlisted += requests;
    }
    // Without signed pairs, all rows share one bucket.
    const limit = buckets.signed?.max_requests ?? reservoir.roundLimit;
    const allowed = [...pairs.values()].reduce((sum, requests) => sum + Math.min(requests, limit), 0);
    const counted = Math.min(allowed, this.limits.maxRequests);
    omitted.unsampled += [...pairs.values()].reduce((sum, requests) => sum + requests, 0) - counted;
    const allowedClosed = listClosedKeys(latest).reduce((sum, key) => sum + Math.min(pairs.get(key) ?? 0, limit), 0);
    const closed = Math.min(allowedClosed, counted);
    return { startMs, isPartial: (markMs ?? 0) > (publishedMs ?? Infinity), counted, closed, omitted };
  }

  /** Counts the period's requests, and adds those above the requester limit to `omitted`. */
  private countByKey(startMs: number | undefined, omitted: { unsampled: number }): [key: string, requests: number][] {
    const { observations, claims } = this.tables;
    const { requestsPerRequester } = this.limits;
    const { after } = claims.findUnclaimedRange();
    const earlier = new Set(startMs === undefined ? [] : observations.waiting.listEarlier(after, startMs));
    // The dashboard polls the status, so read individual rows only if the totals are not enough.
    if (after === 0 && earlier.size === 0 && requestsPerRequester === Infinity)
      return observations.served
        .countWaiting()
        .filter(({ key }) => !isWatchKey(key))
        .map(({ key, servedKey, waiting }) => [this.tables.buckets.signed ? servedKey : key, waiting]);
    const rows = observations.waiting
      .listDraws(after, requestsPerRequester < Infinity, this.tables.buckets.signed !== undefined)
      .filter(({ id, key }) => !earlier.has(id) && !isWatchKey(key));
    const listed = rows.filter(({ key }) => this.isListed(key));
    const { selected } = selectRows({ max_requests_per_router: Infinity }, listed, {
      maxRequests: Infinity,
      requestsPerRequester,
    });
    omitted.unsampled += listed.length - selected.length;
    return [...selected, ...rows.filter(({ key }) => !this.isListed(key))].map(({ key }) => [key, 1]);
  }

  private isListed(key: string): boolean {
    const { buckets } = this.tables;
    return buckets.signed ? !buckets.isUnlisted(key) : this.names.isListed(key);
  }

  private countDiscarded(): Discarded {
    return {
      unlisted: this.rows.counts.unlistedSkipped + this.tables.reservoir.unlistedDiscarded,
      stale: this.tables.periods.describeExpiry().counts.stale,
      later_attempt: this.rows.counts.laterAttempts,
      unverified_mark: this.rows.counts.unverifiedTags,
    };
  }
}
