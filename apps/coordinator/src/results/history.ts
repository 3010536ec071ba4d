/** Builds and caches the histories of model–task pairs (docs/design/adr/0289). */
import { buildPairHistory } from '@secagg/coordinator-api/history/build-history';
import { type HistorySource } from '@secagg/coordinator-api/history/pair-rounds';
import { type PairHistory } from '@secagg/coordinator-api/history/schema';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { RETAINED_ROUNDS } from '@secagg/regressions/track';
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { type MemberChange } from '@secagg/schema/internal/regression-report';
import { LRUCache } from 'lru-cache';
import { type FinishedRound, type RoundStore } from '../store/round-store';
import { NO_SUMMARY, type SummaryStore } from '../store/summary-store';
import { readMemberChanges } from './member-changes';
import { type StoredSummary } from './round-summaries';

/** The default retention leaves 1,464 rounds at four a day. More could take longer to read than a page waits. */
const MAX_ROUNDS = 1500;
/** A year's history takes about a megabyte. */
const MAX_CACHED_PAIRS = 16;
/** This is enough for a year of about 100 pairs. Older rounds of a larger catalogue are read for each pair. */
const MAX_CACHED_SUM_BYTES = 64 * 1024 * 1024;

type Store = Pick<RoundStore, 'finishedRounds' | 'signal'> & { readonly summaries: Pick<SummaryStore, 'read'> };

/** The results for one cluster's list of published rounds. */
interface Cache {
  readonly cluster: string;
  /** Identifies the list. */
  readonly version: string;
  /** By round key. A published round never changes, so the next cache inherits the rounds that it still needs. */
  readonly sums: Map<string, PoolableRound>;
  sumBytes: number;
  members?: MemberChange[];
  /** The keys of an earlier release's latest rounds, whose summaries the regression report may still recover. */
  readonly unsummarised: Set<string>;
  readonly histories: LRUCache<string, PairHistory>;
}

const countBytes = ({ source }: PoolableRound): number => Float64Array.BYTES_PER_ELEMENT * source.sums.length;

/** Caches only the cluster that was read last, so that the limits hold for any number of clusters. */
export class PairHistories {
  private cache: Cache | undefined;
  private building: Promise<unknown> = Promise.resolve();

  constructor(private readonly store: Store) {}

  /** Builds one history at a time, so that concurrent readers do not repeat each other's work. */
  get(cluster: string, pair: string, signal: AbortSignal): Promise<PairHistory> {
    const result = this.building.then(() => this.build(cluster, pair, signal));
    this.building = result.catch(() => undefined);
    return result;
  }

  private async build(cluster: string, pair: string, signal: AbortSignal): Promise<PairHistory> {
    // Another replica may have published a round, or deleted an expired one.
    const finished = await this.store.finishedRounds(cluster, Number.MAX_SAFE_INTEGER, MAX_ROUNDS);
    const records = finished.filter(({ phase }) => phase === 'published');
    const cache = this.selectCache(cluster, records);
    await this.dropOutdatedHistories(cache);
    const history = cache.histories.get(pair) ?? (await buildPairHistory(pair, this.read(cache, records), signal));
    cache.histories.set(pair, history);
    cache.members ??= await readMemberChanges(this.store, cluster, records.map(({ round }) => round).reverse(), signal);
    return { ...history, members: { changes: cache.members, unknown: [] } };
  }

  private selectCache(cluster: string, records: readonly FinishedRound[]): Cache {
    const version = records.map(({ round }) => round).join();
    if (this.cache?.cluster === cluster && this.cache.version === version) return this.cache;
    const cache: Cache = {
      cluster,
      version,
      sums: new Map(),
      sumBytes: 0,
      unsummarised: new Set(),
      histories: new LRUCache({ max: MAX_CACHED_PAIRS }),
    };
    for (const { key } of records) {
      const round = this.cache?.sums.get(key);
      if (round) addSums(cache, key, round);
    }
    return (this.cache = cache);
  }

  private async dropOutdatedHistories({ unsummarised, histories }: Cache): Promise<void> {
    for (const key of unsummarised) {
      if ((await this.store.summaries.read(key)) === undefined) continue;
      unsummarised.clear();
      histories.clear();
    }
  }

  private async readSummary({ unsummarised }: Cache, key: string): Promise<string | undefined> {
    const text = await this.store.summaries.read(key);
    if (text === undefined && unsummarised.size < RETAINED_ROUNDS) unsummarised.add(key);
    return text;
  }

  /** Yields the usable rounds one at a time, because each may be large. A damaged round is undefined. */
  private async *read(cache: Cache, records: readonly FinishedRound[]): AsyncGenerator<HistorySource | undefined> {
    let previous: PoolableRound | undefined;
    for (const { key, finishedAtMs } of records) {
      const round = cache.sums.get(key) ?? parseSums(await this.readSummary(cache, key), previous);
      if (round === 'damaged') yield undefined;
      else if (round) yield (previous = addSums(cache, key, round));
      else yield* parseResult(await this.store.signal(key), finishedAtMs);
    }
  }
}

function addSums(cache: Cache, key: string, round: PoolableRound): PoolableRound {
  if (!cache.sums.has(key) && cache.sumBytes + countBytes(round) <= MAX_CACHED_SUM_BYTES) {
    cache.sums.set(key, round);
    cache.sumBytes += countBytes(round);
  }
  return round;
}

/**
 * Returns undefined if the summary has no sums.
 * @param previous The round that was read before. It usually has the same layout, which the two then share.
 */
function parseSums(
  text: string | undefined,
  previous: PoolableRound | undefined,
): PoolableRound | 'damaged' | undefined {
  if (text === undefined || text === NO_SUMMARY) return undefined;
  try {
    const { poolable } = JSON.parse(text) as StoredSummary;
    if (!poolable) return undefined;
    const { layout, source } = poolable;
    if (source.sums.length !== layout.keys.length * layout.fields.length) return 'damaged';
    return {
      ...poolable,
      layout: previous && JSON.stringify(previous.layout) === JSON.stringify(layout) ? previous.layout : layout,
      source: { ...source, sums: Float64Array.from(source.sums) },
    };
  } catch {
    return 'damaged';
  }
}

/** Returns nothing for a round without model–task pairs, and undefined for a damaged one. */
function parseResult(text: string | undefined, timeMs: number): (HistorySource | undefined)[] {
  if (text === undefined) return [];
  try {
    const result = JSON.parse(text) as PublishedSignal;
    if (result.vector || result.implausible) return [];
    const omitsFailedLatencies = result.latency_of === 'successes';
    return [{ timeMs, result, isRobust: result.robust !== undefined, omitsFailedLatencies }];
  } catch {
    return [undefined];
  }
}
