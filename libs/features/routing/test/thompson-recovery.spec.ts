/** Tests recovery from an outage if every request explores. The priors follow the reports, as they do on a node. */
import {
  addStatistics,
  indexPriors,
  noOwnStatistics,
  type OwnStatistics,
  priorOf,
  priorOptionsSchema,
  statisticsOf,
} from '@secagg/priors';
import { catalogueOf } from '@secagg/priors/internal/catalogue';
import { Gateway } from './gateway';

const SUCCESS_RATES = { first: 0.99, second: 0.9, third: 0.85 };
const options = priorOptionsSchema.parse({});

/** Returns the share of traffic that the best model receives before an outage, and again a minute after it. */
function simulateOutage(hasScores: boolean): [before: number, after: number] {
  const gateway = new Gateway();
  const totals = new Map<string, OwnStatistics>();
  const add = (key: string, count: number, success: boolean, quality?: number) =>
    totals.set(
      key,
      addStatistics(totals.get(key) ?? noOwnStatistics, statisticsOf({ success, latency_s: 0.5, quality }), count),
    );
  for (const [model, rate] of Object.entries(SUCCESS_RATES)) {
    add(`${model}:code`, 300 * rate, true);
    add(`${model}:code`, 300 * (1 - rate), false);
    if (hasScores) add(`${model}:writing`, 3, true, 0.5);
  }
  const updatePriors = () => {
    for (const { model, task, count } of gateway.outageFailures.splice(0)) add(`${model}:${task}`, -count, false);
    const { nowMs } = gateway;
    const own = (key: string) => [{ timeMs: nowMs, statistics: totals.get(key) as OwnStatistics }];
    const catalogue = catalogueOf([...totals.keys()], { rounds: [], own, nowMs }, options);
    const evidence = { rounds: [], nowMs, isListed: true, catalogue };
    gateway.priors = indexPriors(
      [...totals.keys()].map((key) => priorOf(key, { ...evidence, own: own(key) }, options)),
    );
  };
  const call = (model: string, isDown: boolean) => {
    const hasFailed = isDown && model === 'first';
    add(`${model}:code`, 1, !hasFailed);
    gateway.report(model, hasFailed ? 'error' : undefined);
  };
  const run = (calls: number, isDown: boolean): number => {
    let chosen = 0;
    for (let i = 0; i < calls; i++) {
      if (i % 10 === 0) updatePriors();
      const { best } = gateway.route({ exploration: 'thompson', default_model: 'first' });
      chosen += Number(best === 'first');
      call(best, isDown);
      // Other callers name the model, and add many failures to its history.
      if (isDown) call('first', true);
    }
    return chosen / calls;
  };
  const before = run(100, false);
  expect(run(100, true)).toBeLessThan(0.2);
  run(120, false);
  return [before, run(100, false)];
}

it('returns all traffic to a clearly better model', () => {
  expect(Math.min(...simulateOutage(false))).toBeGreaterThan(0.95);
});

it("returns only the model's previous share if quality is uncertain", () => {
  const [before, after] = simulateOutage(true);
  expect(before).toBeLessThan(0.7);
  expect(Math.abs(after - before)).toBeLessThan(0.2);
});
