import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { type ComparedPair, computeLogBayesFactor } from './fleet-weight';
import { QUALITY_DEVIATIONS } from './quality';

it('computes the Bayes factor that sampling from the prior gives', () => {
  const measure = (mean: number, precision: number) => ({ mean, precision });
  const pairs: ComparedPair[] = [
    { model: 'a', task: 'y', own: measure(0.9, 40), fleet: measure(0.8, 60) },
    { model: 'a', task: 'x', own: measure(0.7, 0), fleet: measure(0.95, 30) },
    { model: 'b', task: 'y', own: measure(0.4, 50), fleet: measure(0.55, 40) },
    { model: 'b', task: 'x', own: measure(0.6, 20), fleet: measure(0.7, 0) },
  ];
  const random = uniform(1);
  const gaussian = gaussianFrom(random);
  const pick = (values: readonly number[]): number => values[Math.floor(random() * values.length)];
  const total = { prior: 0, own: 0, fleet: 0, both: 0 };
  for (let draw = 0; draw < 100_000; draw++) {
    const model = pick(QUALITY_DEVIATIONS.model);
    const task = pick(QUALITY_DEVIATIONS.task);
    const pair = pick(QUALITY_DEVIATIONS.pair);
    const common = 0.7 + 0.2 * gaussian();
    const effects: Record<string, number> = {
      ...{ a: model * gaussian(), b: model * gaussian() },
      ...{ x: task * gaussian(), y: task * gaussian() },
    };
    let [own, fleet] = [1, 1];
    for (const item of pairs) {
      const truth = common + effects[item.model] + effects[item.task] + pair * gaussian();
      own *= Math.exp(-0.5 * item.own.precision * (item.own.mean - truth) ** 2);
      fleet *= Math.exp(-0.5 * item.fleet.precision * (item.fleet.mean - truth) ** 2);
    }
    // The model weights each combination of standard deviations by the variance of its pair effect.
    const weight = pair ** 2;
    total.prior += weight;
    total.own += weight * own;
    total.fleet += weight * fleet;
    total.both += weight * own * fleet;
  }
  const expected = Math.log((total.both * total.prior) / (total.own * total.fleet));
  expect(expected).toBeGreaterThan(0.5);
  expect(computeLogBayesFactor(pairs)).toBeCloseTo(expected, 1);
});
