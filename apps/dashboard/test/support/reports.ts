/** Regression reports of simulated fleets, computed with the product's noise and rule. */
import { type PublishedSignal } from '@secagg/client';
import { serveSignal } from '@secagg/client/internal';
import { buildRegressionReport, summariseRound } from '@secagg/regressions';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import {
  createLayout,
  createSignedRoundLayout,
  planShareVariance,
  type Rows,
  sumRows,
} from '@secagg/sandbox/regressions/noisy-round';
import { SimulatedFleet } from '@secagg/sandbox/regressions/simulated-fleet';
import { createComparisons, createSignals, DAY_MS, type Traffic } from '@secagg/sandbox/regressions/traffic';
import { DEFAULT_TASKS } from '@secagg/schema';

const ACCURACY = { 'atlas-pro': 0.9, 'atlas-mini': 0.78, 'open-70b': 0.84, 'open-8b': 0.68 };

/** Each model's median latency in seconds, the standard deviation of its logarithm, and its USD per million tokens. */
const PROFILES: Record<string, readonly [number, number, number]> = {
  'atlas-pro': [12, 0.8, 6],
  'atlas-mini': [1.5, 0.5, 0.6],
  'open-70b': [4, 1, 0.9],
  'open-8b': [0.6, 0.6, 0.1],
};
/** Binomial weights approximate a normal distribution with a variance of 2. */
const WEIGHTS = [1, 8, 28, 56, 70, 56, 28, 8, 1];

/** Gives requests their model's cost, and latencies that are roughly log-normal. */
const applyProfiles = (rows: Rows): Rows =>
  rows.flatMap(([row, count]) => {
    const [median, spread, cost_usd] = PROFILES[row.model];
    return WEIGHTS.map((weight, i) => {
      const latency_s = median * Math.exp((spread * (i - 4)) / Math.SQRT2);
      return [{ ...row, latency_s, cost_usd, tokens: 1e6 }, Math.round((count * weight) / 256)] as const;
    });
  });

/** Pools 28 rounds of forty gateways that send histograms. */
export function simulatePooledSignal(stored: PublishedSignal): PublishedSignal {
  const pairs = DEFAULT_TASKS.flatMap((task) => Object.keys(PROFILES).map((model) => ({ model, task })));
  const layout = createSignedRoundLayout(pairs.map(({ model, task }) => `${model}:${task}`));
  const rows = applyProfiles(pairs.map((pair) => [{ ...pair, success: true, latency_s: 0 }, 1200]));
  const [variance, random] = [40 * planShareVariance(layout, 36), unsafeSeededRandom('page')];
  const rounds = Array.from({ length: 28 }, (_, i) => ({
    round: 34 - i,
    timeMs: Date.now() - i * DAY_MS,
    participants: 40,
    layout,
    source: sumRows(layout, rows, variance, random),
  }));
  return serveSignal(stored, rounds);
}

/** Forty gateways watch three models for 28 days, after which `atlas-pro` loses 10 points. */
export function simulateRegression() {
  const [models, rates] = [Object.keys(ACCURACY), Object.values(ACCURACY)];
  const outcomes = { models, kinds: [{ share: 1, both: rates.map((a) => rates.map((b) => Math.min(a, b))) }] };
  const [comparisons, signals] = [createComparisons(outcomes, models.slice(0, 3)), createSignals(outcomes, '')];
  const traffic: Traffic = {
    ...comparisons,
    keys: [...comparisons.keys, ...signals.keys],
    // Ordinary requests have no scores, so only the comparisons reveal the loss.
    draw: (gateways, loss, random) => [
      ...comparisons.draw(gateways, loss, random),
      ...applyProfiles(
        signals
          .draw(
            gateways.map(([volume]) => signals.shares.map((share) => share * volume)),
            0,
            random,
          )
          .filter(([row]) => row.quality === undefined),
      ),
    ],
  };
  const fleet = new SimulatedFleet(traffic, 40, 'page', Date.now() - 34 * DAY_MS);
  for (let day = 0; day < 34; day++) fleet.runRound({ loss: day < 28 ? 0 : 0.1 });
  return buildRegressionReport(fleet.rounds, fleet.state);
}

/** Six routers spread 4,536 requests over 84 model–task pairs and three rounds. Eight of nine requests succeed. */
export function simulateSparseFleet() {
  const pairs = DEFAULT_TASKS.flatMap((task) => Array.from({ length: 12 }, (_, i) => ({ model: `model-${i}`, task })));
  const layout = createLayout(pairs.map(({ model, task }) => `${model}:${task}`));
  const rows = pairs.flatMap((pair) =>
    [true, false].map((success) => [{ ...pair, success, latency_s: 2 }, success ? 16 : 2] as const),
  );
  const random = unsafeSeededRandom('page');
  return buildRegressionReport(
    [1, 2, 3].map((round) => {
      const source = sumRows(layout, rows, 6 * planShareVariance(layout, 5), random);
      return summariseRound({ round, timeMs: Date.now() + (round - 3) * DAY_MS, participants: 6, layout, source });
    }),
  );
}
