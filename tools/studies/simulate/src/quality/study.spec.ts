import { routeRequestSchema } from '@secagg/routing';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal';
import { createDrawnRounds, getRho, type RunRound } from './drawn-rounds';
import { createFalseReports } from './false-reports';
import { createForgedScores } from './forged-scores';
import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { type FleetSettings } from './fleet-settings';
import { runFleet } from './run-fleet';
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
  sampled: true,
  fleetAdvice: 'verify' as const,
  scoredShare: 0.05,
  wrongScores: 0,
  defaultModel: 'small',
  answerUsd: 0.1,
};
const run = (changes: Partial<FleetSettings>, prompts = workload) =>
  runFleet(
    prompts,
    { ...settings, ...changes },
    createDrawnRounds({ epsilon, honestRouters: 34, isSampled: true }, uniform(2)),
    uniform(3),
  );

it('stays on the default model without scores', () => {
  expect(run({ scoredShare: 0, requests: 200, defaultModel: 'large' }).shares.large).toBeCloseTo(1);
});

it('moves to a clearly better new model within 8 rounds', () => {
  const isReasoning = ({ task }: { task: string }): boolean => task === 'analytical_reasoning';
  const prompts = { ...workload, test: workload.test.filter(isReasoning) };
  const { shares } = run({ rounds: 12, requests: 400, newModel: { name: 'reasoner', afterRounds: 4 } }, prompts);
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

it('contributes 2.5% of the requests once a day, tracked or not', () => {
  const counts: number[][] = [];
  const draw = createDrawnRounds({ epsilon, honestRouters: 3, isSampled: true }, uniform(1));
  const record: RunRound = (keys, byRouter) => {
    counts.push(byRouter.map((batch) => batch.reduce((sum, { count }) => sum + count, 0)));
    return draw(keys, byRouter);
  };
  runFleet(workload, { ...settings, routers: 2, rounds: 5, requests: 4000, scoredShare: 0.1 }, record, uniform(2));
  expect(counts).toHaveLength(1);
  for (const count of counts[0]) expect(Math.abs(count - 400)).toBeLessThan(60);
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

describe('a malicious router', () => {
  it('keeps false reports within the limits', () => {
    const reports = createFalseReports(workload, { scores: 100, failures: 900 }, 0.1);
    const count = (isScored: boolean) =>
      reports.reduce(
        (sum, group) => sum + ((group.observation.quality !== undefined) === isScored ? group.count : 0),
        0,
      );
    expect([count(true), count(false)]).toEqual([96, 900]);
  });
});

it('draws the same noise as real rounds have', () => {
  const keys = Array.from({ length: 100 }, (_, i) => `m${i}:t`).sort();
  const observation = { model: 'm1', task: 't', success: true, latency_s: 1, quality: 1 };
  const byRouter = Array.from({ length: 6 }, () => [{ observation, count: 2 }]);
  const real = createCheckedRounds({ routers: 6, maxRequests: 10, rho: getRho(epsilon), seed: 'tie' })(keys, byRouter);
  const drawn = createDrawnRounds({ epsilon, honestRouters: 5 }, uniform(5))(keys, byRouter);
  expect(drawn.vectors).toEqual(real.vectors);
  expect(drawn.noiseVariance / real.noiseVariance).toBeCloseTo(1, 3);
  for (const { sums, noiseVariance } of [real, drawn])
    expect(Math.abs(sums.reduce((total, sum) => total + sum * sum, 0) / sums.length / noiseVariance - 1)).toBeLessThan(
      0.25,
    );
});

it('draws the reference noise for sampled rounds, and more in the first', () => {
  const ordinary = createDrawnRounds({ epsilon, honestRouters: 12 }, uniform(1));
  const sampled = createDrawnRounds({ epsilon, honestRouters: 12, firstHonestRouters: 3, isSampled: true }, uniform(1));
  const getRatio = (): number =>
    Math.sqrt(sampled(['m:t'], [[]]).noiseVariance / ordinary(['m:t'], [[]]).noiseVariance);
  // At epsilon 0.5, the noise is 8.6766 times the sensitivity without sampling, and 1.2864 times at a rate of 2.5%.
  expect(getRatio()).toBeCloseTo((2 * 1.2864) / 8.6766, 3);
  expect(getRatio()).toBeCloseTo(1.2864 / 8.6766, 3);
});
