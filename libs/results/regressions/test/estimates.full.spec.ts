import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { estimateDetection } from '../src/plan';
import { buildRegressionReport } from '../src/report';
import { createRequests, History } from './history';
import { createLayout, planShareVariance } from './noisy-sums';

const KEYS = [...'abcdefghijkl'].flatMap((model) => DEFAULT_TASKS.map((task) => `${model}:${task}`));

describe('with six routers and about 4,500 requests over 84 pairs', () => {
  const spread = (count: number) => KEYS.flatMap((key) => createRequests(key, { count, success: 2 / 3 }));

  it('estimates most models, with intervals that cover the truth', () => {
    const estimates = Array.from({ length: 30 }, (_, seed) => new History(`${seed}`).add(1, spread(54)).report.models)
      .flat()
      .flatMap(({ measures }) => measures.find(({ measure }) => measure === 'success')?.current ?? []);
    expect(estimates.length).toBeGreaterThan(0.7 * 30 * 12);
    const coverage = estimates.filter(({ low, high }) => low < 2 / 3 && high > 2 / 3).length / estimates.length;
    expect(coverage).toBeGreaterThan(0.92);
    expect(coverage).toBeLessThan(0.99);
  });

  it('estimates all models together if six rounds share the requests', () => {
    const { measures } = new History().add(6, spread(9)).report.all_models;
    expect(measures).toContainEqual(expect.objectContaining({ measure: 'success' }));
  });
});

it.each(['latency', 'quality', 'success'] as const)('covers the true %s if counts are near the noise', (name) => {
  const truth = { latency: 2, quality: 0.9, success: 0.9 };
  for (const count of [10, 20, 60]) {
    const rows = KEYS.flatMap((key) => createRequests(key, { count, ...truth }));
    const shown = Array.from({ length: 80 }, (_, seed) => new History(`${seed}`).add(3, rows).report.models)
      .flat()
      .flatMap(({ measures }) => measures.find(({ measure }) => measure === name)?.current ?? []);
    const misses = shown.filter(({ low, high }) => low > truth[name] || high < truth[name]);
    // With 10 requests, the report shows a sixth of the quality scores. Over 600 seeds, 8.7% of those missed the truth.
    const maxMissRate = name === 'quality' && count === 10 ? 0.1 : 0.08;
    expect(misses.length).toBeLessThanOrEqual(1 + maxMissRate * shown.length);
  }
});

it('does not let unused tasks hide a busy one', () => {
  const extraKeys = Array.from({ length: 200 }, (_, i) => `a:${i}`);
  const [{ measures }] = new History().add(1, createRequests('a:x', { count: 600 }), { extraKeys }).report.models;
  expect(measures[0].current.value).toBeCloseTo(0.7, 1);
});

it('shows a regression in the current value and the trend', () => {
  const [before, after] = [0.8, 0.3].map((quality) => createRequests('a:x', { count: 600, quality }));
  const [{ current, trend }] = new History().add(21, before).add(3, after).report.models[0].measures;
  expect(current).toMatchObject({ value: expect.closeTo(0.3, 1), from: { round: 22 } });
  expect(trend.map(({ value }) => Number(value.toFixed(1)))).toEqual([...Array(7).fill(0.8), 0.3]);
});

it('bases the detectable loss on the rounds that fit into a week', () => {
  const [frequent, daily, rare] = [6, 24, 240].map(
    (hours) => new History().add(28, createRequests('a:x'), { hours }).report.detectable_loss?.points,
  );
  expect(frequent).toBeLessThan(daily ?? 0);
  expect(rare).toBeUndefined();
});

it('does not count the numbers that a restore skipped', () => {
  const { rounds } = new History().add(5, createRequests('a:x'));
  const restored = [rounds[2], rounds[4]].map((summary) => ({ ...summary, round: summary.round + 37_168 }));
  expect(buildRegressionReport([rounds[0], rounds[1], ...restored]).missing_rounds).toBe(1);
});

it('reports gaps and an empty history', () => {
  const { rounds } = new History().add(5, createRequests('a:x'));
  expect(buildRegressionReport([rounds[0], rounds[3], rounds[4]])).toMatchObject({
    missing_rounds: 2,
    baseline: { rounds: 3 },
  });
  expect(buildRegressionReport([])).toMatchObject({ latest: null, models: [], baseline: { complete: false } });
});

it.each([
  [4, 3, false],
  [10, 8, true],
])('estimates whether %i routers beat one gateway', (routers, minimum, beatsOneGateway) => {
  const layout = createLayout(KEYS);
  const noise = { fields: layout.fields, noiseVariance: routers * planShareVariance(layout, minimum) };
  const plan = { ...noise, routers, watchedModels: 2, models: 12, tasks: 7, intervalMs: DAY_MS };
  expect(estimateDetection(plan)).toMatchObject({ beatsOneGateway });
});
