/** Adds what a service derives from a result's histograms. `signal.json` has none of these values. */
import { type RewardSignal } from '../signal/signal';
import { boundCappedLatency, estimateCappedLatency } from './capped-latency';
import { estimateCost } from './cost-range';
import { type DecodedSums, type KeyDetails, type Withheld } from './decode';
import { computePercentileIntervals, computeSpeedInterval } from './histogram-intervals';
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
      latency_intervals: { mean: { low, high }, ...computePercentileIntervals(capped, totals.error) },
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

function addSpeedInterval(pair: Pair, totals: KnotTotals): Pair {
  const interval = computeSpeedInterval(totals);
  return interval ? { ...pair, details: { ...pair.details, speed_interval: interval } } : pair;
}

/**
 * Caps the mean latency, withholds a cost that is only a range or a lower bound, and adds the intervals of latency and speed.
 * @param totals the sums from which each pair of the result was decoded
 */
export function serveHistograms<Result extends DecodedSums>(
  result: Result,
  layout: PoolableRound['layout'],
  totals: ReadonlyMap<string, NoisySums>,
): Result {
  const [latencies, costs, speeds] = (['latency', 'cost', 'speed'] as const).map((measure) =>
    readKnotTotals(layout, totals, measure),
  );
  const entries = { ...result.signal.reward_signals };
  const details = { ...result.details };
  const withheld: Withheld[] = [...result.withheld];
  for (const key of Object.keys(details)) {
    const [total, latency, cost, speed] = [totals.get(key), latencies.get(key), costs.get(key), speeds.get(key)];
    let pair: Pair = { entry: entries[key], details: details[key] };
    if (total && latency) pair = capLatency(pair, latency, countTimedRequests(layout, total));
    if (cost) pair = checkCost(pair, cost);
    if (speed) pair = addSpeedInterval(pair, speed);
    const range = pair.details.cost_range;
    if (range)
      withheld.push({ key, measure: 'cost_efficiency', reason: range.high === null ? 'lower_bound' : 'range' });
    entries[key] = pair.entry;
    details[key] = pair.details;
  }
  return { ...result, signal: { ...result.signal, reward_signals: entries }, details, withheld };
}
