/** Adds what a service derives from a result's histograms. `signal.json` has none of these values. */
import { HISTOGRAM_MEASURES, toRecord } from '../signal/measures';
import { isLatencyInterval, type Percentile, PERCENTILE_BY_NAME, PERCENTILES } from '../signal/quantities';
import { type RewardSignal } from '../signal/signal';
import { boundCappedLatency, estimateCappedLatency } from './capped-latency';
import { estimateCost } from './cost-range';
import { type DecodedSums, type KeyDetails, type Withheld } from './decode';
import { decodeHistogram, estimateQuantile, KNOTS } from './histogram';
import { boundPercentile } from './histogram-intervals';
import {
  countTimedRequests,
  type KnotTotals,
  type NoisyCount,
  type NoisySums,
  type PoolableRound,
  readKnotTotals,
} from './pool-rounds';

interface Pair {
  readonly entry: RewardSignal;
  readonly details: KeyDetails;
}

function capLatency(pair: Pair, totals: KnotTotals, timed: NoisyCount): Pair {
  const capped = estimateCappedLatency(totals);
  if (!capped) return pair;
  const { entry, details } = pair;
  const { mean, cap, isLowered, standardError } = capped;
  const { low, high } = boundCappedLatency(capped, totals, timed);
  // A reader that adds two standard errors to each side must still cover the interval.
  const error = high === null ? standardError : Math.max(high - mean, mean - low) / 2;
  return {
    entry: { ...entry, avg_latency: mean },
    details: {
      ...details,
      standard_errors: { ...details.standard_errors, avg_latency: error },
      clamped: isLowered ? [...details.clamped, 'avg_latency'] : details.clamped,
      latency_limit_s: cap,
      latency_intervals: {
        mean: { low, high },
        p50: boundPercentile(PERCENTILE_BY_NAME.latency_p50, capped, totals.error),
        p95: boundPercentile(PERCENTILE_BY_NAME.latency_p95, capped, totals.error),
      },
    },
  };
}

function checkCost(pair: Pair, totals: KnotTotals): Pair {
  const cost = estimateCost(totals);
  if (!cost) return pair;
  const { plain, standardError, isLowerBound, range } = cost;
  const details = {
    ...pair.details,
    standard_errors: { ...pair.details.standard_errors, cost_efficiency: standardError },
    unclamped: { ...pair.details.unclamped, cost_efficiency: plain.mean },
    highest_knots: { ...pair.details.highest_knots, cost_efficiency: plain.highestKnot },
  };
  const { cost_efficiency: _signed, ...entry } = pair.entry;
  if (isLowerBound) {
    const low = range?.low ?? Math.max(0, plain.mean - 2 * standardError);
    return { entry, details: { ...details, cost_range: { low, high: null } } };
  }
  if (!range) return { entry: { ...pair.entry, cost_efficiency: plain.mean }, details };
  const { limit, ...ends } = range;
  return { entry, details: { ...details, cost_range: ends, cost_limit_usd_per_token: limit } };
}

/** Adds a percentile's interval, and also its value if `signal.json` has none. */
function addPercentile(pair: Pair, percentile: Percentile, { counts, error }: KnotTotals): Pair {
  const { name, measure, rank, interval } = percentile;
  const estimate = decodeHistogram(KNOTS[measure], counts, error);
  if (!estimate) return pair;
  const value = pair.details[name] ?? estimateQuantile(KNOTS[measure], estimate.shares, rank);
  const details = { ...pair.details, [name]: value, [interval]: boundPercentile(percentile, estimate, error) };
  return { ...pair, details };
}

/**
 * Caps the mean latency, withholds a cost that is only a range or a lower bound, and adds the percentiles' intervals.
 * @param totals the sums from which each pair of the result was decoded
 */
export function serveHistograms<Result extends DecodedSums>(
  result: Result,
  layout: PoolableRound['layout'],
  totals: ReadonlyMap<string, NoisySums>,
): Result {
  const histograms = toRecord(HISTOGRAM_MEASURES, ({ name }) => [name, readKnotTotals(layout, totals, name)]);
  const entries = { ...result.signal.reward_signals };
  const details = { ...result.details };
  const withheld: Withheld[] = [...result.withheld];
  for (const key of Object.keys(details)) {
    const [total, latency, cost] = [totals.get(key), histograms.latency.get(key), histograms.cost.get(key)];
    let pair: Pair = { entry: entries[key], details: details[key] };
    if (total && latency) pair = capLatency(pair, latency, countTimedRequests(layout, total));
    if (cost) pair = checkCost(pair, cost);
    for (const percentile of PERCENTILES) {
      const histogram = histograms[percentile.measure].get(key);
      if (histogram && !isLatencyInterval(percentile.interval)) pair = addPercentile(pair, percentile, histogram);
    }
    const range = pair.details.cost_range;
    if (range)
      withheld.push({ key, measure: 'cost_efficiency', reason: range.high === null ? 'lower_bound' : 'range' });
    entries[key] = pair.entry;
    details[key] = pair.details;
  }
  return { ...result, signal: { ...result.signal, reward_signals: entries }, details, withheld };
}
