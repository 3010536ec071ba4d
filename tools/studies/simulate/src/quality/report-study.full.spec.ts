import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { uniform } from '@secagg/test-support/random';
import { makeEqual, measureReport, runNode } from './report-study';
import { listSeeds } from './seeds';

const workload = generateWorkload(uniform(1), 400);
// Scoring half of the requests yields enough scores from few requests.
const settings = { defaultModel: 'small', rounds: 6, requests: 100, scored: 0.5 };

it.each([
  ['different models', workload, undefined],
  ['equal models', makeEqual(workload), undefined],
  ['different models and a ceiling', workload, 2],
])('estimates the true gain with %s', (_, models, maxCostRatio) => {
  const result = measureReport(models, { ...settings, maxCostRatio }, listSeeds('1', 14));
  expect(Math.abs(result.bias)).toBeLessThan(3 * result.bias_se);
  expect(result.coverage).toBeGreaterThanOrEqual(85);
  expect(result.margin).toBeLessThan(14);
});

describe('a longer run', () => {
  const run = (fields: object) => runNode(workload, { ...settings, requests: 800, scored: 0.2, ...fields }, uniform(2));
  const [free, limited] = [run({}), run({ maxCostRatio: 4 })];
  const getRatio = ({ report: { cost } }: typeof free) => (cost?.chosen_usd ?? NaN) / (cost?.default_usd ?? NaN);

  it.each([[undefined], [4]])('previews the cost and gain of routing with the ceiling %s', (maxCostRatio) => {
    const real = maxCostRatio ? limited : free;
    const { quality, cost_ratio: ratio } = run({ maxCostRatio, preview: true }).report.preview ?? {};
    expect(Math.abs((ratio ?? NaN) / getRatio(real) - 1)).toBeLessThan(0.25);
    const gain = (quality?.chosen ?? NaN) - (quality?.default ?? NaN);
    expect(Math.abs(gain - real.trueGain)).toBeLessThan(2 * (quality?.difference_sd ?? 0));
  });

  it('reports the true mean score of equal models', () => {
    const { quality } = runNode(makeEqual(workload), { ...settings, rounds: 10, maxCostRatio: 2 }, uniform(2)).report;
    expect(quality?.chosen).toBeCloseTo(0.75, 1);
  });

  it('forecasts what a lower ceiling would buy', () => {
    const { gain = NaN } = free.report.forecasts?.find(({ cost_ratio: ratio }) => ratio === 4) ?? {};
    expect(Math.abs(gain - limited.trueGain)).toBeLessThan(0.05);
    expect(gain).toBeLessThan(free.report.forecasts?.at(-1)?.gain ?? NaN);
  });
});
