/** Counts the stored requests by their time of arrival and their name. It never reads an observation's values. */
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type AccountPeriod, type OpenClaim } from '../../store/observations/claims/account-table';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { LastResult } from '../last-result';
import { type WaitingNames } from '../diagnostics/waiting-names';

const MAX_MODELS = 50;

type KeyCounts = Map<string, number>;
type KeyCount = readonly [key: string, requests: number];

interface RowSummary extends Record<'listed' | 'unlisted', number> {
  readonly listedKeys: readonly KeyCount[];
  readonly models: AccountPeriod['models'];
}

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
  private readonly currentRows = new LastResult<KeyCounts>();
  private readonly summaries = new WeakMap<Arrivals['rows'], RowSummary & { readonly signed: unknown }>();
  private readonly waitingSignals = new LastResult<KeyCounts[]>();
  private readonly claimed = new Map<string, LastResult<Arrivals[]>>();

  constructor(
    private readonly tables: Pick<ObservationTables, 'observations' | 'localSignal' | 'buckets' | 'claims'>,
    private readonly names: WaitingNames,
  ) {}

  /** The store summarises its signals for one list of times, so a second caller would make it read them all again. */
  countWaiting(timesMs: readonly number[]): Arrivals[] {
    const { revision } = this.tables.localSignal;
    const signals = this.waitingSignals.get([timesMs, revision], () => this.countSignals(null, timesMs));
    return this.countWaitingRows(timesMs).map((rows, span) => ({ rows, signals: signals[span] }));
  }

  /** Counts like {@link countWaiting}, but without the signals. */
  countWaitingRows(timesMs: readonly number[]): Arrivals['rows'][] {
    const { observations, buckets } = this.tables;
    const earlierCount = observations.waiting.countEarlier(timesMs.at(-1) ?? 0);
    const earlier = this.earlierRows.get([timesMs, earlierCount, !buckets.signed], () =>
      this.countRows(null, timesMs).slice(0, -1),
    );
    return [...earlier, this.countCurrentRows(earlier)];
  }

  countClaimed({ roundKey, deleted }: OpenClaim, timesMs: readonly number[]): Arrivals[] {
    const cache = this.claimed.get(roundKey) ?? new LastResult<Arrivals[]>();
    this.claimed.set(roundKey, cache);
    // A failed write can leave rows unassigned until the settlement, which must then count them again. The unassigned
    // rows of a claim that covers every key are always counted.
    const { claims, observations } = this.tables;
    const isComplete = claims.findUnclaimedRange().after === observations.waiting.lastClaimedId;
    return cache.get([timesMs, isComplete, deleted], () => {
      const signals = this.countSignals(roundKey, timesMs);
      return this.countRows(roundKey, timesMs).map((rows, span) => ({ rows, signals: signals[span] }));
    });
  }

  forgetClaim(roundKey: string): void {
    this.claimed.delete(roundKey);
  }

  /** Ignores shared comparisons, which the account counts when they are drawn. */
  divide(counts: Iterable<KeyCount>): Record<'listed' | 'unlisted', number> {
    const sums = { listed: 0, unlisted: 0 };
    for (const [key, requests] of counts)
      if (!isWatchKey(key)) sums[this.names.isListed(key) ? 'listed' : 'unlisted'] += requests;
    return sums;
  }

  /** With signed pairs, the result is cached for as long as `rows` is, because a store can have many unlisted names. */
  summarise(rows: Arrivals['rows']): RowSummary {
    const { signed } = this.tables.buckets;
    const cached = this.summaries.get(rows);
    if (signed && cached?.signed === signed) return cached;
    const listedKeys = [...rows].filter(([key]) => !isWatchKey(key) && this.names.isListed(key));
    const summary = { ...this.divide(rows), listedKeys, models: this.sumByModel(rows) };
    this.summaries.set(rows, { ...summary, signed });
    return summary;
  }

  listBusiestModels({ rows, signals }: Arrivals): AccountPeriod['models'] {
    if (rows.size > 0 && signals.size > 0) return this.sumByModel([...rows, ...signals]);
    return this.summarise(signals.size > 0 ? signals : rows).models;
  }

  /** Returns the busiest models. */
  private sumByModel(counts: Iterable<KeyCount>): AccountPeriod['models'] {
    const { matcher } = this.tables.buckets;
    const models: KeyCounts = new Map();
    for (const [key, requests] of counts)
      if (requests > 0 && !isWatchKey(key))
        // Stored keys are valid, and validating them again would take most of a scrape's time.
        addCount(models, splitKey(matcher?.matchKey(key) ?? key).model, Math.round(requests));
    return [...models].sort(([, a], [, b]) => b - a).slice(0, MAX_MODELS);
  }

  /** The stored totals make it unnecessary to scan the rows of the current period. */
  private countCurrentRows(earlier: readonly KeyCounts[]): KeyCounts {
    const { observations, buckets } = this.tables;
    const totals = observations.served.countWaiting();
    return this.currentRows.get([totals, earlier, !buckets.signed], () => {
      const counts: KeyCounts = new Map();
      for (const { key, servedKey, waiting } of totals) addCount(counts, buckets.signed ? servedKey : key, waiting);
      for (const span of earlier) for (const [key, requests] of span) addCount(counts, key, -requests);
      return counts;
    });
  }

  private countRows(roundKey: string | null, timesMs: readonly number[]): KeyCounts[] {
    const { observations, buckets } = this.tables;
    const spans = createSpans(timesMs);
    for (const [span, key, rows] of observations.waiting.countByArrival(
      roundKey,
      timesMs,
      buckets.signed !== undefined,
    ))
      spans[span].set(key, rows);
    return spans;
  }

  private countSignals(roundKey: string | null, timesMs: readonly number[]): KeyCounts[] {
    const spans = createSpans(timesMs);
    for (const { arrivedAtMs = 0, pairs } of this.tables.localSignal.listBatches(roundKey, timesMs)) {
      const counts = spans[timesMs.filter((timeMs) => arrivedAtMs >= timeMs).length];
      for (const [key, { requests = 0 }] of Object.entries(pairs)) addCount(counts, key, requests);
    }
    return spans;
  }
}

const createSpans = (timesMs: readonly number[]): KeyCounts[] =>
  Array.from({ length: timesMs.length + 1 }, (): KeyCounts => new Map());
