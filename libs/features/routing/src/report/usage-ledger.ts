/** Records by hour where requests were routed, and compares the result with always using the default model. */
import { sum } from '@secagg/priors/internal/helpers';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type Bill } from '../cost/bills';
import { type Draw } from '../decide/exploration';
import { describeGain } from './gain-estimate';
import { addDraw, addScore, type ComparedScore, type Comparison } from './gain-totals';
import { addBill, addPrediction, describeSpending } from './spending-totals';
import { type UsagePeriod, type UsageReport } from './usage-schemas';
import {
  addDecision,
  type CandidateEstimate,
  createTotals,
  mergeTotals,
  OTHER_MODELS,
  parseTotals,
  serializeTotals,
  type UsageTotals,
} from './usage-totals';

/** The number of hours that a ledger retains. */
export const USAGE_RETENTION_HOURS = 30 * 24;

const PERIODS: Record<UsagePeriod, { readonly intervals: number; readonly hours: number }> = {
  day: { intervals: 24, hours: 1 },
  week: { intervals: 7, hours: 24 },
  month: { intervals: 30, hours: 24 },
};

/** The totals of one hour in serialised form. */
export interface StoredUsage {
  /** Hours since the Unix epoch. */
  readonly hour: number;
  readonly body: string;
}

/** The parts of a routing answer that the ledger reads. */
export interface RoutedAnswer {
  /** The chosen model is first. */
  readonly ranking: readonly CandidateEstimate[];
  readonly score_requested?: boolean | undefined;
}

/**
 * Accumulates the estimated cost and quality of routing decisions. Memory use is bounded.
 *
 * @example
 * ```ts
 * import { UsageLedger } from '@secagg/routing';
 *
 * const usage = new UsageLedger();
 * usage.addDecision({ ranking: [{ model: 'small', expected_cost_usd: 0.001 }] }, 'small', Date.now());
 * console.log(usage.report('day', Date.now()).cost);
 * ```
 */
export class UsageLedger {
  private readonly hours = new Map<number, UsageTotals>();
  private readonly changed = new Set<number>();

  /** @param maxCostRatio the spending ceiling, above which the report shows an excess */
  constructor(private readonly maxCostRatio?: number) {}

  /**
   * @param defaultUsd what the default model would cost, if that differs from its entry or it has none
   * @param isCompared false if the costs are not based on measurements, so that the report must not compare them
   */
  addDecision(
    { ranking, score_requested }: RoutedAnswer,
    defaultModel: string | undefined,
    nowMs: number,
    defaultUsd?: number | null,
    isCompared = true,
  ): void {
    const totals = this.change(nowMs);
    const baseline = ranking.find(({ model }) => model === defaultModel);
    addDecision(totals, ranking[0], baseline);
    const prediction = {
      usd: ranking[0].expected_cost_usd,
      defaultUsd: defaultUsd ?? baseline?.expected_cost_usd,
      isCompared,
    };
    addPrediction(totals, prediction, this.maxCostRatio);
    if (score_requested === true) totals.scoresRequested += 1;
  }

  /** Adds a bill to the hour of its request, which contains the prediction that it replaces. @internal */
  addBill(bill: Bill, nowMs: number): void {
    addBill(this.change(bill.rankedAtMs ?? nowMs), bill, this.maxCostRatio);
  }

  /** Records the spending ceiling's debt, so that it is saved with the hour's totals. @internal */
  setDebt(usd: number, nowMs: number): void {
    this.change(nowMs).debtUsd = usd;
  }

  addScores(count: number, nowMs: number): void {
    if (count > 0) this.change(nowMs).scoresReceived += count;
  }

  /**
   * Counts a request that the estimate of quality covers.
   * @param draw undefined if the request was not scored
   * @returns what `addComparedScore` needs when the score arrives
   * @internal
   */
  addComparable(draw: Draw | undefined, nowMs: number): Comparison | undefined {
    const { gain } = this.change(nowMs);
    gain.covered += 1;
    return draw && addDraw(gain, draw, Math.floor(nowMs / HOUR_MS));
  }

  /** Adds a score to the hour of its request. @internal */
  addComparedScore(score: ComparedScore, nowMs: number): void {
    const { hour } = score.comparison;
    if (hour > nowMs / HOUR_MS - USAGE_RETENTION_HOURS) addScore(this.change(hour * HOUR_MS).gain, score);
  }

  /** @param isPreview adds what routing would have done */
  report(period: UsagePeriod, nowMs: number, isPreview = false): UsageReport {
    const { intervals, hours } = PERIODS[period];
    const first = Math.floor(nowMs / HOUR_MS / hours) - intervals + 1;
    const all = createTotals();
    const series = new Map<string, number[]>();
    const overByDay = new Array<number>(intervals).fill(0);
    for (const [hour, totals] of this.hours) {
      const index = Math.floor(hour / hours) - first;
      if (index < 0 || index >= intervals) continue;
      mergeTotals(all, totals);
      overByDay[period === 'day' ? 0 : index] += totals.overUsd;
      for (const [model, { requests }] of totals.models) {
        if (requests === 0) continue;
        const counts = series.get(model) ?? new Array<number>(intervals).fill(0);
        counts[index] += requests;
        series.set(model, counts);
      }
    }
    const models = [...series]
      .map(([model, counts]) => ({
        model: model === OTHER_MODELS ? null : model,
        requests: sum(counts),
        by_interval: counts,
      }))
      .sort((a, b) => b.requests - a.requests);
    const cost = describeSpending(all, sum(overByDay.filter((usd) => usd > 0)));
    return {
      period,
      requests: sum(models.map(({ requests }) => requests)),
      with_default: all.withDefault,
      default_models: [...all.defaults]
        .sort((a, b) => b[1].requests - a[1].requests)
        .flatMap(([model]) => (model === OTHER_MODELS ? [] : model)),
      cost,
      max_cost_ratio: this.maxCostRatio ?? null,
      ...describeGain(all, cost, isPreview),
      scores: { requested: all.scoresRequested, received: all.scoresReceived },
      intervals: Array.from({ length: intervals }, (_, i) => new Date((first + i) * hours * HOUR_MS).toISOString()),
      models,
    };
  }

  /** Adds totals that an earlier process saved. Call this method once, before the first `save`. */
  restore(stored: readonly StoredUsage[]): void {
    for (const { hour, body } of stored) mergeTotals(this.useHour(hour), parseTotals(body));
  }

  /** Passes the hours that have changed to `write`. If `write` fails, the next call passes them again. */
  async save(write: (stored: StoredUsage[]) => Promise<void>): Promise<void> {
    const stored = [...this.changed].flatMap((hour) => {
      const totals = this.hours.get(hour);
      return totals ? [{ hour, body: serializeTotals(totals) }] : [];
    });
    this.changed.clear();
    try {
      if (stored.length > 0) await write(stored);
    } catch (error) {
      for (const { hour } of stored) this.changed.add(hour);
      throw error;
    }
  }

  private change(nowMs: number): UsageTotals {
    const hour = Math.floor(nowMs / HOUR_MS);
    const totals = this.useHour(hour);
    this.changed.add(hour);
    return totals;
  }

  private useHour(hour: number): UsageTotals {
    let totals = this.hours.get(hour);
    if (totals) return totals;
    // Evict by count instead of by age, so that a clock that briefly jumps ahead does not erase the history.
    if (this.hours.size > USAGE_RETENTION_HOURS) {
      const oldest = Math.min(...this.hours.keys());
      this.hours.delete(oldest);
      this.changed.delete(oldest);
    }
    this.hours.set(hour, (totals = createTotals()));
    return totals;
  }
}

/**
 * Returns the spending ceiling's debt at the end of the stored hours, which must be sorted by time. Only debt from
 * their last 24 hours counts, because otherwise regular restarts would renew it forever.
 */
export function findStoredDebt(stored: readonly StoredUsage[]): { usd: number; atMs: number } | undefined {
  const last = stored.at(-1);
  if (!last) return undefined;
  const day = PERIODS.day.intervals;
  let previous = { hour: -Infinity, usd: 0 };
  let recentUsd = 0;
  for (const { hour, body } of stored.slice(-day - 1)) {
    const usd = parseTotals(body).debtUsd;
    const carriedUsd = hour - previous.hour > day ? 0 : previous.usd;
    if (last.hour - hour < day) recentUsd += Math.max(0, usd - carriedUsd);
    previous = { hour, usd };
  }
  return { usd: Math.min(previous.usd, recentUsd), atMs: last.hour * HOUR_MS };
}
