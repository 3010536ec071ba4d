/** Adds up the gateway's recent requests by model and by pair, for the node's page before the fleet's first result. */
import { addStatistics, noOwnStatistics, type OwnBucket, type OwnStatistics } from '@secagg/priors';
import { type Summary } from '@secagg/priors/internal/evidence';
import { readSuccessLatency } from '@secagg/priors/internal/latency-definition';
import { splitSignalKey } from '@secagg/schema';
import { rateError } from '@secagg/schema/internal/layout/displayed-values';
import { type ModelProfile } from '@secagg/schema/internal/layout/model-profiles';
import { type OwnValues } from '@secagg/schema/internal/own-values';
import { HOUR_MS } from '../retention-limits';

const MAX_MODELS = 50;
const MAX_PAIRS = 250;

const listBusiest = (totals: ReadonlyMap<string, OwnStatistics>, limit: number): [string, OwnStatistics][] =>
  [...totals].sort(([, a], [, b]) => b.count - a.count).slice(0, limit);

export class OwnTotals {
  private readonly byModel = new Map<string, OwnStatistics>();
  private readonly byKey = new Map<string, OwnStatistics>();

  constructor(
    private readonly nowMs: number,
    private readonly hours: number,
  ) {}

  add(key: string, buckets: readonly OwnBucket[]): void {
    const { model } = splitSignalKey(key);
    for (const { timeMs, statistics } of buckets) {
      if (timeMs < this.nowMs - this.hours * HOUR_MS || statistics.count <= 0) continue;
      const added = { ...statistics, success_latency: readSuccessLatency(statistics), output_tokens: undefined };
      this.byModel.set(model, addStatistics(this.byModel.get(model) ?? noOwnStatistics, added));
      this.byKey.set(key, addStatistics(this.byKey.get(key) ?? noOwnStatistics, added));
    }
  }

  describe(): OwnValues {
    const busiest = listBusiest(this.byModel, MAX_MODELS);
    const pairs = listBusiest(this.byKey, MAX_PAIRS).map(([key, statistics]) => {
      const { model, task } = splitSignalKey(key);
      return { ...buildProfile(model, statistics), task };
    });
    return {
      hours: this.hours,
      models: busiest.map(([model, statistics]) => buildProfile(model, statistics)),
      omitted_models: this.byModel.size - busiest.length,
      pairs,
      omitted_pairs: this.byKey.size - pairs.length,
    };
  }
}

type Estimate = NonNullable<ModelProfile['estimates']>[string];

const buildEstimate = (value: number, error: number, max = Infinity): Estimate => ({
  value,
  error,
  low: Math.max(0, value - 2 * error),
  high: Math.min(max, value + 2 * error),
});

function estimateMean({ count, sum, squares }: Summary, max?: number): Estimate {
  const mean = sum / count;
  const variance = count > 1 ? Math.max(0, squares - sum * mean) / (count - 1) : 0;
  // Subtracting two large sums leaves a rounding error even if all values are equal.
  return buildEstimate(mean, variance < 1e-9 * mean * mean ? 0 : Math.sqrt(variance / count), max);
}

function buildProfile(model: string, statistics: OwnStatistics): ModelProfile {
  const { count, successes, quality, cost } = statistics;
  const latency = readSuccessLatency(statistics);
  return {
    model,
    total_samples: count,
    estimates: {
      total_samples: buildEstimate(count, 0),
      success_rate: buildEstimate(successes / count, rateError(successes / count, 0, count), 1),
      ...(quality.count > 0 && { quality_score: estimateMean(quality, 1) }),
      ...(latency.count > 0 && { avg_latency: estimateMean(latency) }),
      ...(cost.count > 0 && { cost_efficiency: estimateMean(cost) }),
    },
  };
}
