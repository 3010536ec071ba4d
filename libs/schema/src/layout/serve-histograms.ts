/** Adds what a service derives from a result's histograms. `signal.json` has none of these values. */
import { type DecodedSums, type KeyDetails } from './decode';
import { hasVersion2Fields } from './fields';
import { computeLatencyIntervals, computeSpeedInterval } from './histogram-intervals';
import { estimateLimitedMean, type LimitedEstimate } from './limited-mean';
import { type NoisySums, type PoolableRound, readKnotTotals } from './pool-rounds';

const LIMIT_NAMES = { avg_latency: 'latency_limit_s', cost_efficiency: 'cost_limit_usd_per_token' } as const;

function markLimit(details: KeyDetails, mean: keyof typeof LIMIT_NAMES, limited?: LimitedEstimate): KeyDetails {
  if (!limited) return details;
  return {
    ...details,
    standard_errors: { ...details.standard_errors, [mean]: limited.standardError },
    clamped: [...details.clamped, mean],
    [LIMIT_NAMES[mean]]: limited.limit,
  };
}

/**
 * Limits the mean latency and cost if the layout requires it, and adds the intervals of latency and speed.
 * @param totals the sums from which each pair of the result was decoded
 */
export function serveHistograms<Result extends DecodedSums>(
  result: Result,
  layout: PoolableRound['layout'],
  totals: ReadonlyMap<string, NoisySums>,
): Result {
  const latencies = readKnotTotals(layout, totals, 'latency');
  const costs = readKnotTotals(layout, totals, 'cost');
  const speeds = readKnotTotals(layout, totals, 'speed');
  const hasLimit = hasVersion2Fields(layout.fields);
  const entries = { ...result.signal.reward_signals };
  const details = Object.entries(result.details).map(([key, decoded]) => {
    const latency = latencies.get(key);
    const speed = speeds.get(key);
    const cost = costs.get(key);
    const limitedLatency = latency && hasLimit ? estimateLimitedMean('latency', latency) : undefined;
    const limitedCost = cost && hasLimit ? estimateLimitedMean('cost', cost) : undefined;
    if (limitedLatency) entries[key] = { ...entries[key], avg_latency: limitedLatency.mean };
    if (limitedCost) entries[key] = { ...entries[key], cost_efficiency: limitedCost.mean };
    const latencyIntervals = latency && computeLatencyIntervals(latency, limitedLatency);
    const speedInterval = speed && computeSpeedInterval(speed);
    const served: KeyDetails = {
      ...markLimit(markLimit(decoded, 'avg_latency', limitedLatency), 'cost_efficiency', limitedCost),
      ...(latencyIntervals && { latency_intervals: latencyIntervals }),
      ...(speedInterval && { speed_interval: speedInterval }),
    };
    return [key, served] as const;
  });
  return { ...result, signal: { ...result.signal, reward_signals: entries }, details: Object.fromEntries(details) };
}
