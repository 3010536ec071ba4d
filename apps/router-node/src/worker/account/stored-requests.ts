/** Counts the stored requests by their time of arrival and their name. It never reads an observation's values. */
import { splitSignalKey } from '@secagg/schema';
import { isWatchKey } from '@secagg/schema/internal';
import { type AccountPeriod } from '../../store/observations/account-table';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { LastResult } from '../observations/last-result';
import { type WaitingNames } from '../observations/waiting-names';

const MAX_MODELS = 50;

type KeyCounts = Map<string, number>;

/** The stored requests that arrived in one span of time. */
export interface Arrivals {
  readonly rows: ReadonlyMap<string, number>;
  readonly signals: ReadonlyMap<string, number>;
}

const addCount = (counts: KeyCounts, key: string, requests: number): unknown =>
  counts.set(key, (counts.get(key) ?? 0) + requests);

/**
 * `countWaiting` and `countClaimed` accept ascending times, and return the arrivals before each time, followed by the
 * remainder. Their scans are cached, because the status is polled and shares its thread with the preparation of rounds.
 */
export class StoredRequests {
  private readonly earlierRows = new LastResult<KeyCounts[]>();
  private readonly waitingSignals = new LastResult<KeyCounts[]>();
  private readonly claimed = new Map<string, LastResult<Arrivals[]>>();

  constructor(
    private readonly tables: Pick<
      ObservationTables,
      'observations' | 'localSignal' | 'buckets' | 'catalogue' | 'claims'
    >,
    private readonly names: WaitingNames,
  ) {}

  countWaiting(timesMs: readonly number[]): Arrivals[] {
    const { observations, localSignal, buckets } = this.tables;
    const earlierCount = observations.waiting.countEarlier(timesMs.at(-1) ?? 0);
    const earlier = this.earlierRows.get([timesMs, earlierCount, !buckets.signed], () =>
      this.countRows(null, timesMs).slice(0, -1),
    );
    // The stored totals make it unnecessary to scan the rows of the current period.
    const current = this.countWaitingRows();
    for (const counts of earlier) for (const [key, requests] of counts) addCount(current, key, -requests);
    const signals = this.waitingSignals.get([timesMs, localSignal.revision], () => this.countSignals(null, timesMs));
    return [...earlier, current].map((rows, span) => ({ rows, signals: signals[span] }));
  }

  /** Uses no cache, so it is safe in a transaction. */
  countAllWaiting(): Record<'listed' | 'unlisted', number> {
    return this.divide([...this.countWaitingRows(), ...this.countSignals(null, [])[0]]);
  }

  countClaimed(roundKey: string, timesMs: readonly number[]): Arrivals[] {
    const cache = this.claimed.get(roundKey) ?? new LastResult<Arrivals[]>();
    this.claimed.set(roundKey, cache);
    // A failed write can leave rows unassigned until the settlement, which must then count them again.
    const isAssigned = this.tables.claims.findUnclaimedRange().after === 0;
    return cache.get([timesMs, isAssigned], () => {
      const signals = this.countSignals(roundKey, timesMs);
      return this.countRows(roundKey, timesMs).map((rows, span) => ({ rows, signals: signals[span] }));
    });
  }

  forgetClaim(roundKey: string): void {
    this.claimed.delete(roundKey);
  }

  /** Ignores shared comparisons, which the account counts when they are drawn. */
  divide(counts: Iterable<readonly [key: string, requests: number]>): Record<'listed' | 'unlisted', number> {
    const sums = { listed: 0, unlisted: 0 };
    for (const [key, requests] of counts)
      if (!isWatchKey(key)) sums[this.isListed(key) ? 'listed' : 'unlisted'] += requests;
    return sums;
  }

  /** Every key counts as listed until the node knows the fleet's models. */
  isListed(key: string): boolean {
    const { buckets, catalogue } = this.tables;
    if (buckets.signed) return !buckets.isUnlisted(key);
    return (!catalogue.isKnown && !this.names.planned) || this.names.isInCatalogue(key);
  }

  listBusiestModels({ rows, signals }: Arrivals): AccountPeriod['models'] {
    const { matcher } = this.tables.buckets;
    const models: KeyCounts = new Map();
    for (const [key, requests] of [...rows, ...signals])
      if (requests > 0 && !isWatchKey(key))
        addCount(models, splitSignalKey(matcher?.matchKey(key) ?? key).model, Math.round(requests));
    return [...models].sort(([, a], [, b]) => b - a).slice(0, MAX_MODELS);
  }

  private countWaitingRows(): KeyCounts {
    const { observations, buckets } = this.tables;
    const counts: KeyCounts = new Map();
    for (const { key, servedKey, waiting } of observations.served.countWaiting())
      addCount(counts, buckets.signed ? servedKey : key, waiting);
    return counts;
  }

  private countRows(roundKey: string | null, timesMs: readonly number[]): KeyCounts[] {
    const { observations, buckets } = this.tables;
    const spans = createSpans(timesMs);
    for (const [span, key, rows] of observations.countByArrival(roundKey, timesMs, buckets.signed !== undefined))
      spans[span].set(key, rows);
    return spans;
  }

  private countSignals(roundKey: string | null, timesMs: readonly number[]): KeyCounts[] {
    const spans = createSpans(timesMs);
    for (const { arrivedAtMs = 0, pairs } of this.tables.localSignal.listBatches(roundKey)) {
      const counts = spans[timesMs.filter((timeMs) => arrivedAtMs >= timeMs).length];
      for (const [key, { requests = 0 }] of Object.entries(pairs)) addCount(counts, key, requests);
    }
    return spans;
  }
}

const createSpans = (timesMs: readonly number[]): KeyCounts[] =>
  Array.from({ length: timesMs.length + 1 }, (): KeyCounts => new Map());
