/** Adds what a service derives from a result's histograms. `signal.json` has none of these values. */
import { type DecodedSums, type KeyDetails } from './decode';
import { hasVersion2Fields } from './fields';
import { type HistogramEstimate } from './histogram';
import { computeLatencyIntervals, computeSpeedInterval } from './histogram-intervals';
import { estimateLimitedMean } from './limited-mean';
import { type NoisySums, type PoolableRound, readKnotTotals } from './pool-rounds';

const applyLatencyLimit = (details: KeyDetails, { standardError, highestKnot }: HistogramEstimate): KeyDetails => ({
  ...details,
  standard_errors: { ...details.standard_errors, avg_latency: standardError },
  clamped: [...details.clamped, 'avg_latency'],
  latency_limit_s: highestKnot,
});

/**
 * Limits the mean latency if the layout requires it, and adds the intervals of latency and speed.
 * @param totals the sums from which each pair of the result was decoded
 */
export function serveHistograms<Result extends DecodedSums>(
  result: Result,
  layout: PoolableRound['layout'],
  totals: ReadonlyMap<string, NoisySums>,
): Result {
  const latencies = readKnotTotals(layout, totals, 'latency');
  const speeds = readKnotTotals(layout, totals, 'speed');
  const hasLimit = hasVersion2Fields(layout.fields);
  const entries = { ...result.signal.reward_signals };
  const details = Object.entries(result.details).map(([key, decoded]) => {
    const latency = latencies.get(key);
    const speed = speeds.get(key);
    const limited = latency && hasLimit ? estimateLimitedMean(latency) : undefined;
    if (limited) entries[key] = { ...entries[key], avg_latency: limited.mean };
    const latencyIntervals = latency && computeLatencyIntervals(latency, limited);
    const speedInterval = speed && computeSpeedInterval(speed);
    const served: KeyDetails = {
      ...(limited ? applyLatencyLimit(decoded, limited) : decoded),
      ...(latencyIntervals && { latency_intervals: latencyIntervals }),
      ...(speedInterval && { speed_interval: speedInterval }),
    };
    return [key, served] as const;
  });
  return { ...result, signal: { ...result.signal, reward_signals: entries }, details: Object.fromEntries(details) };
}
