import { routeRequestSchema } from '@secagg/routing';
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { createDrawnRounds, type NoisePlan, type RunRound } from './drawn-rounds';
import { createFalseReports } from './false-reports';
import { createForgedScores } from './forged-scores';
import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { type FleetSettings } from './fleet-settings';
import { runFleet } from './run-fleet';
import { createObservation, type RequestBatch } from './request-batch';
import { Knowledge, StudyRouter } from './study-router';
import { measureModel } from '@secagg/sandbox/quality/workload';
import { uniform } from '@secagg/test-support/random';
import { createCheckedRounds } from '../checked-rounds';
import { averageRuns, listSeeds } from './seeds';

const { epsilon } = DEFAULT_ROUND_PLAN;
const workload = generateWorkload(uniform(1), 400);
const settings: FleetSettings = {
  routers: 40,
  trackedRouters: 1,
  rounds: 6,
  requests: 1000,
  fleetAdvice: 'verify' as const,
  scoredShare: 0.05,
  wrongScores: 0,
  defaultModel: 'small',
  answerUsd: 0.1,
};
const plan: NoisePlan = { owners: 'one', measures: ['success', 'quality'], routers: 40, epsilon, honestRouters: 34 };
const run = (changes: Partial<FleetSettings>, prompts = workload, terms = plan) =>
  runFleet(
    prompts,
    { ...settings, ...changes },
    createDrawnRounds({ ...terms, isForged: changes.malicious !== undefined }, uniform(2)),
    uniform(3),
  );

it('stays on the default model without scores', () => {
  expect(run({ scoredShare: 0, requests: 200, defaultModel: 'large' }).shares.large).toBeCloseTo(1);
});

it('moves to a clearly better new model within 8 precise rounds', () => {
  const isReasoning = ({ task }: { task: string }): boolean => task === 'analytical_reasoning';
  const prompts = { ...workload, test: workload.test.filter(isReasoning) };
  const { shares } = run({ rounds: 12, requests: 400, newModel: { name: 'reasoner', afterRounds: 4 } }, prompts, {
    ...plan,
    epsilon: 8,
  });
  expect(shares.reasoner).toBeGreaterThan(0.9);
});

describe('the shortcuts of a study router', () => {
  const knowledge = new Knowledge();
  const createCalls = (model: string, quality: number) => ({
    observation: { model, task: 'writing', success: true, latency_s: 1, quality },
    count: 500,
  });
  knowledge.addRequests([createCalls('small', 0.8), createCalls('large', 0.835)], 0);
  const prices = Object.fromEntries(workload.models.map(({ name, price }) => [name, price]));
  const request = routeRequestSchema.parse({
    task: 'writing',
    candidates: ['small', 'large'],
    prices,
    default_model: 'small',
  });
  const createRouter = () =>
    new StudyRouter({ request: { ...request }, priors: knowledge.computePriors(0), published: undefined }, uniform(4));
  const prompts = workload.test.map((prompt) => ({ ...prompt, inputTokens: 10 * prompt.inputTokens - 490 }));

  it('route unscored prompts exactly as the pipeline does', () => {
    const router = createRouter();
    const expected = prompts.map((prompt) => router.route(prompt, false).model);
    expect(new Set(expected).size).toBe(2);
    expect(router.routeUnscored(prompts)).toEqual(expected);
  });
});

describe('when the sum is forged', () => {
  const malicious = { routers: 1, reports: createForgedScores(workload, 'reverse', 0.1) };
  const short = { rounds: 8, requests: 500, malicious };
  const defaultNet = measureModel(workload, 1, 0.1).net;

  it('stays above the default model with verify', () => {
    expect(run(short).net).toBeGreaterThan(defaultNet);
  });

  it('misleads a gateway without scores only with follow', () => {
    expect(run({ ...short, scoredShare: 0 }).net).toBeCloseTo(defaultNet);
    expect(run({ ...short, scoredShare: 0, fleetAdvice: 'follow' }).net).toBeLessThan(defaultNet - 5);
  });

  it('rejects the promotion of an unknown model', () => {
    expect(() => createForgedScores(workload, 'promote:other', 0.1)).toThrow('unknown forgery promote:other');
  });
});

it('contributes the trial in every period, tracked or not', () => {
  const counts: number[][] = [];
  const draw = createDrawnRounds(plan, uniform(1));
  const record: RunRound = (keys, byRouter) => {
    counts.push(byRouter.map((batch) => batch.reduce((sum, { count }) => sum + count, 0)));
    return draw(keys, byRouter);
  };
  runFleet(workload, { ...settings, routers: 2, rounds: 2, requests: 8000, scoredShare: 0.1 }, record, uniform(2));
  expect(counts).toHaveLength(2);
  for (const count of counts.flat()) expect(Math.abs(count - 400)).toBeLessThan(60);
});

it('reports the mean gain over seeds with its standard error', () => {
  const traffic = { correct_gain: 0, net_gain: 0, cost_ratio: 1, peak_cost_ratio: 1 };
  const toRun = (net: number) => ({
    net,
    correct: net,
    usd_per_1000: 1,
    shares: { a: 1 },
    net_by_round: [net],
    traffic,
  });
  const result = averageRuns([71, 75].map(toRun), [70, 72].map(toRun));
  expect(result).toMatchObject({ net: 73, net_se: 2, gain: 2, gain_se: 1, net_by_round: [73] });
  expect([listSeeds('9', 2), listSeeds('a', 2)]).toEqual([
    ['9', '10'],
    ['a', 'a-1'],
  ]);
});

describe('with several owners', () => {
  const KEYS = ['a:general', 'b:general'];
  const drawRound = (byRouter: RequestBatch[], isForged = false) =>
    createDrawnRounds({ owners: 'several', routers: 6, epsilon, honestRouters: 3, isForged }, uniform(1))(
      KEYS,
      byRouter,
    );
  const report = (model: string, outcome: number | 'failed', count: number) => ({
    observation: createObservation(model, 'general', outcome),
    count,
  });

  it.each([
    ['a malicious router', false, [2500, 250]],
    ['a forger', true, [20_000, 10_000]],
  ])('counts the requests and scores that %s can send', (_, isForged, counts) => {
    const { layout, vectors } = drawRound([[report('a', 0, 10_000), report('a', 'failed', 10_000)]], isForged);
    const count = (name: string): number => {
      const index = layout.fields.findIndex((field) => field.name === name);
      return Number(vectors[0]?.[index]) / layout.fields[index].scale;
    };
    expect([count('samples'), count('quality_samples')]).toEqual(counts);
  });

  it('opens only the pairs that three routers have used often', () => {
    const common = report('a', 'failed', 2500);
    const { layout, sums } = drawRound([[common, report('b', 'failed', 2500)], [common], [common], [], [], []]);
    expect(KEYS.map((_, k) => isClosed(layout, sums, k))).toEqual([false, true]);
  });
});

it('divides false reports between scores and failures', () => {
  const reports = createFalseReports(workload, { scores: 100, failures: 900 }, 0.1);
  const count = (isScored: boolean) =>
    reports.reduce((sum, group) => sum + ((group.observation.quality !== undefined) === isScored ? group.count : 0), 0);
  expect([count(true), count(false)]).toEqual([96, 900]);
});

it('draws the same noise as real rounds have', () => {
  const keys = Array.from({ length: 100 }, (_, i) => `m${i}:general`).sort();
  const observation = { model: 'm1', task: 'general', success: true, latency_s: 1, quality: 1 };
  const byRouter = Array.from({ length: 6 }, () => [{ observation, count: 2 }]);
  const real = createCheckedRounds({ ...plan, routers: 6 }, 'tie')(keys, byRouter);
  const drawn = createDrawnRounds({ ...plan, routers: 6, honestRouters: 5 }, uniform(5))(keys, byRouter);
  expect(drawn.vectors).toEqual(real.vectors);
  expect(drawn.noiseVariance / real.noiseVariance).toBeCloseTo(1, 3);
  for (const { sums, noiseVariance } of [real, drawn])
    expect(Math.abs(sums.reduce((total, sum) => total + sum * sum, 0) / sums.length / noiseVariance - 1)).toBeLessThan(
      0.25,
    );
});

it('draws more noise in the first round', () => {
  const draw = createDrawnRounds({ ...plan, honestRouters: 12, firstHonestRouters: 3 }, uniform(1));
  const getVariance = (): number => draw(['m:general'], [[]]).noiseVariance;
  expect(getVariance() / getVariance()).toBeCloseTo(4, 3);
});
