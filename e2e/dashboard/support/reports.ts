/** Regression reports of simulated fleets, computed with the product's noise and rule. */
import { type PublishedSignal } from '@secagg/client';
import { buildPairHistory } from '@secagg/coordinator-api/history/build-history';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import {
  createLayout,
  createSignedRoundLayout,
  planShareVariance,
  type Rows,
  sumRows,
} from '@secagg/fixtures/noisy-round';
import { createRoundSimulator } from '@secagg/fixtures/uneven-rounds';
import { buildRegressionReport } from '@secagg/regressions/report';
import { summariseRound } from '@secagg/regressions/summary';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { RegressionSimulation } from '@secagg/sandbox/regressions/regression-simulation';
import { createComparisons, createSignals, type Traffic } from '@secagg/sandbox/regressions/traffic';
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { DAY_MS } from '@secagg/schema/internal/time-units';

const ACCURACY = { 'atlas-pro': 0.9, 'atlas-mini': 0.78, 'open-70b': 0.84, 'open-8b': 0.68 };

/** Each model's median latency in seconds, the standard deviation of its logarithm, and its USD per million tokens. */
const PROFILES: Record<string, readonly [number, number, number]> = {
  'atlas-pro': [12, 0.8, 6],
  'atlas-mini': [1.5, 0.5, 0.6],
  'open-70b': [4, 1, 0.9],
  'open-8b': [0.6, 0.6, 0.1],
  'atlas-reasoning': [45, 0.9, 30],
  'harbour/coder-32b-instruct-2031-01-15': [3, 0.7, 0.8],
  'harbour/flash': [0.4, 0.5, 0.2],
  'meridian-large': [8, 0.8, 9],
  'meridian-medium': [3.5, 0.7, 2],
  'meridian-small': [1, 0.6, 0.3],
  'open-405b': [15, 0.9, 3.5],
  'open-3b': [0.3, 0.5, 0.05],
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

/**
 * Six routers use twelve models very unevenly for thirty rounds, at four rounds a day.
 * @returns the responses from which the table of models is built, by the end of their URL
 */
export async function simulateUnevenFleet(stored: PublishedSignal): Promise<Record<string, unknown>> {
  const pairs = Object.keys(PROFILES).flatMap((model, m) =>
    DEFAULT_TASKS.map((task, t) => ({ model, task, m, requests: 12_000 * 0.65 ** m * 0.6 ** t })),
  );
  const layout = createSignedRoundLayout(pairs.map(({ model, task }) => `${model}:${task}`));
  const rows = applyProfiles(
    pairs.flatMap(({ model, task, m, requests }): Rows => {
      const row = { model, task, success: true, latency_s: 0 };
      return [
        [row, 0.9 * requests],
        [{ ...row, quality: 0.88 - 0.06 * (m % 5) }, 0.1 * requests],
        [{ ...row, success: false }, 0.02 * (1 + (m % 4)) * requests],
      ];
    }),
  );
  const [variance, random] = [6 * planShareVariance(layout, 5), unsafeSeededRandom('page')];
  const rounds = Array.from({ length: 30 }, (_, i) => ({
    round: 30 - i,
    timeMs: Date.now() - (i * DAY_MS) / 4,
    participants: 6,
    layout,
    source: sumRows(layout, rows, variance, random),
  }));
  const responses: Record<string, unknown> = {
    '/regressions': buildRegressionReport(rounds.map((round) => summariseRound(round))),
  };
  for (const count of [1, 4, 28, 100])
    responses[`/signal?rounds=${count}`] = serveSignal(stored, rounds.slice(0, count));
  for (const pair of DEFAULT_TASKS.map((task) => `atlas-pro:${task}`))
    responses[`/signal/history?${new URLSearchParams({ pair }).toString()}`] = await buildPairHistory(
      pair,
      rounds,
      new AbortController().signal,
    );
  return responses;
}

export const THIRTY_MODELS = Array.from({ length: 30 }, (_, i) => `${['atlas', 'harbour/flash'][i % 2]}-${i}`);

/**
 * Simulates a week in which all models have the same success rate. Model 1 has the highest quality, and models 2 and 3
 * are the quickest. Only the first four have the task `code`, in which none has scores, model 2 lacks every other
 * round, and model 3 has no prices.
 */
export async function simulateThirtyModels(stored: PublishedSignal): Promise<Record<string, unknown>> {
  const rounds = createRoundSimulator('page', { input: 'requests', models: THIRTY_MODELS })(28, (_, task, round, m) => {
    const size = (0.618 * m) % 1;
    const hasCode = m < 4 && (m !== 2 || round % 2 === 0);
    return {
      requests: [2000 * 0.95 ** m, hasCode ? 1000 : 0, 0][task],
      success: 0.97,
      quality: m === 1 ? 0.97 : 0.45 + 0.3 * size + 0.1 * ((0.732 * m) % 1),
      latency: m === 2 || m === 3 ? 0.5 : 2 + 10 * size,
      cost: 1e-7 * 100 ** size,
      scored: task === 0 ? 0.3 : 0,
      priced: task === 1 && m === 3 ? 0 : 1,
    };
  });
  return {
    '/regressions': buildRegressionReport(rounds.map((round) => summariseRound(round))),
    '/signal?rounds=100': serveSignal(stored, rounds),
    '/signal?rounds=4': serveSignal(stored, rounds.slice(0, 4)),
    ...(await serveHistories(rounds)),
  };
}

/** Simulates a week in which `cheaper` halves its price for the last ten rounds, and `unscored` has no scores. */
export async function simulateHalvedPrice(stored: PublishedSignal): Promise<Record<string, unknown>> {
  const models = ['cheaper', 'unscored', 'steady'];
  const rounds = createRoundSimulator('page', { input: 'requests', models })(28, (_, task, round, m) => ({
    requests: task === 0 ? 2000 : 0,
    success: 0.97,
    quality: 0.8,
    latency: 2,
    cost: m === 0 && round > 18 ? 2e-6 : 4e-6,
    scored: m === 1 ? 0 : 0.3,
    priced: 1,
  }));
  const responses: Record<string, unknown> = {
    '/regressions': buildRegressionReport(rounds.map((round) => summariseRound(round))),
  };
  for (const count of [4, 100]) responses[`/signal?rounds=${count}`] = serveSignal(stored, rounds.slice(0, count));
  return { ...responses, ...(await serveHistories(rounds)) };
}

async function serveHistories(
  rounds: ReturnType<ReturnType<typeof createRoundSimulator>>,
): Promise<Record<string, unknown>> {
  const responses: Record<string, unknown> = {};
  for (const pair of rounds[0].layout.keys)
    responses[`/signal/history?${new URLSearchParams({ pair }).toString()}`] = await buildPairHistory(
      pair,
      rounds,
      new AbortController().signal,
    );
  return responses;
}

/** Forty gateways watch three models for 28 days, after which `atlas-pro` loses 10 points. */
export function simulateRegression() {
  const [models, rates] = [Object.keys(ACCURACY), Object.values(ACCURACY)];
  const outcomes = { models, kinds: [{ share: 1, both: rates.map((a) => rates.map((b) => Math.min(a, b))) }] };
  const [comparisons, signals] = [
    createComparisons(outcomes, models.slice(0, 3)),
    createSignals(outcomes, '', DAY_MS / 4),
  ];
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
  const fleet = new RegressionSimulation(traffic, 40, 'page', Date.now() - 34 * DAY_MS);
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
