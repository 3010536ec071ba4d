/** Reads the node's own statistics with each caller's weight bounded (docs/features/priors.md, "Callers"). */
import { type OwnBucket, type OwnStatistics, type PriorOptions } from '@secagg/priors';
import { addSummaries, type Measure, NO_VALUES, type Summary } from '@secagg/priors/internal/evidence';
import { readSuccessLatency } from '@secagg/priors/internal/latency-definition';
import { QUALITY_HALF_LIFE_FACTOR } from '@secagg/priors/internal/score-evidence';
import { MIN_OTHER_CALLS } from '@secagg/routing/internal/cost/cost-cells';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { isAttributed, isGroup, sumParts, UNATTRIBUTED } from '../store/caller-parts';
import { type OwnRequests, type SplitBucket } from '../store/own-requests';
import { type Scale, weighCallers } from './caller-weights';

/** A caller needs priors of its own if it loses this fraction of a pair's evidence about any quantity. */
const MATERIAL_LOSS = 0.1;
/** Callers are recognised from this many of each pair's latest buckets, up to a total. */
const REPORTER_BUCKETS = 24;
const MAX_REPORTERS = 10_000;

/** A quantity that is weighted separately. A number is the size class of a prompt, for the length of answers. */
type Quantity = Measure | `${number}`;

/** The evidence that the shared priors withhold from one caller. */
export interface Loss {
  readonly caller: string;
  readonly keys: Set<string>;
  observations: number;
}

export class BoundedStatistics {
  /** Callers that recently reported on a pair that `readShared` has read. */
  readonly reporters = new Set<string>();
  private readonly losses = new Map<string, Loss>();
  private readonly requestsByCaller = new Map<string, number>();
  private requests = 0;
  private busiest = { caller: '', requests: 0 };

  constructor(
    private readonly own: Pick<OwnRequests, 'readSplitBuckets'>,
    private readonly nowMs: number,
    private readonly options: PriorOptions,
    /** Whether the priors use only the latency of successes, by which callers must then be weighed. */
    private readonly isSuccessLatency = false,
  ) {}

  /** Counts the recent callers of a pair. Call this for every pair before you read any. */
  survey(key: string): void {
    if (this.isShared) return;
    const limitMs = this.nowMs - this.options.age_limit_hours * HOUR_MS;
    for (const { parts } of this.own.readSplitBuckets(key).filter(({ timeMs }) => timeMs >= limitMs))
      for (const [caller, { count }] of parts) {
        if (caller === UNATTRIBUTED) continue;
        const requests = (this.requestsByCaller.get(caller) ?? 0) + count;
        this.requestsByCaller.set(caller, requests);
        this.requests += count;
        if (requests > this.busiest.requests) this.busiest = { caller, requests };
      }
  }

  /**
   * Returns the buckets with full weights, and those for the priors that identified callers share. They are the same
   * array if the bound changes nothing. Also records which callers lose evidence.
   */
  readShared(key: string): { full: OwnBucket[]; shared: OwnBucket[] } {
    const buckets = this.own.readSplitBuckets(key);
    for (const { parts } of buckets.slice(-REPORTER_BUCKETS))
      for (const caller of parts.keys())
        if (isAttributed(caller) && !isGroup(caller) && this.reporters.size < MAX_REPORTERS) this.reporters.add(caller);
    const full = sumBuckets(buckets);
    // Without recent requests there is no busiest caller, and old statistics must not disappear from an idle gateway.
    if (this.requests === 0) return { full, shared: full };
    const exempt = this.isShared ? undefined : this.busiest.caller;
    const shared = this.bound(buckets, exempt, (caller, observations) => {
      const loss = this.losses.get(caller) ?? { caller, keys: new Set(), observations: 0 };
      loss.keys.add(key);
      loss.observations += observations;
      this.losses.set(caller, loss);
    });
    return { full, shared: shared ?? full };
  }

  /** Returns the buckets in which this caller has its full weight. */
  readFor(key: string, viewer: string): OwnBucket[] {
    const buckets = this.own.readSplitBuckets(key);
    return this.bound(buckets, viewer) ?? sumBuckets(buckets);
  }

  /** Lists the callers that lost evidence in `readShared`, with the largest loss first. */
  listLosses(): Loss[] {
    return [...this.losses.values()].sort((a, b) => b.observations - a.observations);
  }

  private get isShared(): boolean {
    return this.requests - this.busiest.requests >= MIN_OTHER_CALLS;
  }

  /** Returns undefined if every caller has its full weight. */
  private bound(
    buckets: readonly SplitBucket[],
    exempt: string | undefined,
    onLoss?: (caller: string, observations: number) => void,
  ): OwnBucket[] | undefined {
    const isBounded = (caller: string): boolean => isAttributed(caller) && caller !== exempt;
    if (!buckets.some(({ parts }) => [...parts.keys()].some(isBounded))) return undefined;
    const weights = new Map<Quantity, Map<string, number>>();
    for (const [quantity, callers] of this.sumByCaller(buckets)) {
      const weighted = weighCallers(callers, getScale(quantity), isBounded);
      weights.set(quantity, weighted);
      const total = [...callers.values()].reduce((sum, { count }) => sum + count, 0);
      for (const [caller, { count }] of callers) {
        const lost = count * (1 - (weighted.get(caller) as number));
        if (lost > MATERIAL_LOSS * total && !isGroup(caller)) onLoss?.(caller, lost);
      }
    }
    const isChanged = [...weights.values()].some((weighted) => [...weighted.values()].some((weight) => weight < 1));
    return isChanged ? buckets.map((bucket) => applyWeights(bucket, weights, this.isSuccessLatency)) : undefined;
  }

  /** Adds up the buckets, weighted by age. The latest bucket has the weight 1. */
  private sumByCaller(buckets: readonly SplitBucket[]): Map<Quantity, Map<string, Summary>> {
    const totals = new Map<Quantity, Map<string, Summary>>();
    const latestMs = buckets[buckets.length - 1].timeMs;
    for (const { timeMs, parts } of buckets) {
      const halfLives = (latestMs - timeMs) / (this.options.half_life_hours * HOUR_MS);
      for (const [caller, statistics] of parts)
        for (const [quantity, summary] of listQuantities(statistics, this.isSuccessLatency)) {
          const weight = 2 ** -(quantity === 'quality' ? halfLives / QUALITY_HALF_LIFE_FACTOR : halfLives);
          const callers = totals.get(quantity) ?? new Map<string, Summary>();
          totals.set(quantity, callers.set(caller, addSummaries(callers.get(caller) ?? NO_VALUES, summary, weight)));
        }
    }
    return totals;
  }
}

const sumBuckets = (buckets: readonly SplitBucket[]): OwnBucket[] =>
  buckets.map(({ timeMs, parts }) => ({ timeMs, statistics: sumParts(parts) }));

const getScale = (quantity: Quantity): Scale =>
  quantity === 'success' || quantity === 'quality' ? quantity : 'amount';

const listQuantities = (statistics: OwnStatistics, isSuccessLatency: boolean): [Quantity, Summary][] => [
  ['success', { count: statistics.count, sum: statistics.successes, squares: statistics.successes }],
  ['latency', isSuccessLatency ? readSuccessLatency(statistics) : statistics.latency],
  ['quality', statistics.quality],
  ['cost', statistics.cost],
  ...(Object.entries(statistics.output_tokens ?? {}) as [Quantity, Summary][]),
];

function applyWeights(
  { timeMs, parts }: SplitBucket,
  weights: ReadonlyMap<Quantity, ReadonlyMap<string, number>>,
  isSuccessLatency: boolean,
): OwnBucket {
  const sums = { success: NO_VALUES, latency: NO_VALUES, quality: NO_VALUES, cost: NO_VALUES };
  const all: typeof sums & Partial<Record<Quantity, Summary>> = sums;
  for (const [caller, statistics] of parts)
    for (const [quantity, summary] of listQuantities(statistics, isSuccessLatency))
      all[quantity] = addSummaries(all[quantity] ?? NO_VALUES, summary, weights.get(quantity)?.get(caller));
  const { success, latency, quality, cost, ...outputs } = sums;
  return {
    timeMs,
    statistics: {
      count: success.count,
      successes: success.sum,
      latency,
      success_latency: isSuccessLatency ? latency : undefined,
      quality,
      cost,
      output_tokens: outputs,
    },
  };
}
