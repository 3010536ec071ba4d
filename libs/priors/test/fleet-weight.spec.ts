import { gaussianFrom, uniform } from '@secagg/sandbox/random';
import { type Prior } from '../src';
import { type ComparedPair, computeLogBayesFactor } from '../src/fleet-weight';
import { QUALITY_SPREADS } from '../src/quality';
import { createAdvisedPriors, type PairData } from '@secagg/sandbox/quality/advised-priors';

const QUALITIES = { a: 0.9, b: 0.75, c: 0.6, d: 0.45 };

function learn(own: (quality: number) => PairData, fleet: (quality: number) => PairData) {
  const pairs = Object.entries(QUALITIES).flatMap(([model, quality]) =>
    ['x', 'y'].map((task) => [`${model}:${task}`, { own: own(quality), fleet: fleet(quality) }] as const),
  );
  const { priors, agreement } = createAdvisedPriors(Object.fromEntries(pairs));
  return { best: priors.get('a:x') as Prior, agreement };
}
const score =
  (requests: number, judge = (quality: number) => quality) =>
  (quality: number): PairData => ({ requests, quality: judge(quality) });
const unscored = (): PairData => ({ requests: 100 });

describe('with an honest fleet', () => {
  it('agrees, and narrows the estimate', () => {
    const { best, agreement } = learn(score(40), score(2000));
    expect(agreement?.verdict).toBe('agrees');
    expect(best.quality?.standard_deviation).toBeLessThan(0.6 * (best.own?.quality?.standard_deviation ?? 0));
  });

  it("expresses the fleet's scores on the scale of a harsher own judge", () => {
    const { best, agreement } = learn(
      score(100, (quality) => quality - 0.2),
      score(2000),
    );
    expect(agreement?.verdict).toBe('agrees');
    expect(best.quality?.mean).toBeCloseTo(0.7, 1);
  });

  it('uses the fleet in full, but unverified, without own scores', () => {
    const { best, agreement } = learn(unscored, score(2000));
    expect(agreement).toMatchObject({ verdict: 'unverified', weight: 1 });
    expect(best.quality?.mean).toBeCloseTo(0.9, 1);
    expect(best.own?.quality).toBeNull();
  });
});

it('ignores a million scores that reverse the ranking', () => {
  const { best, agreement } = learn(
    score(40),
    score(1e6, (quality) => 1.35 - quality),
  );
  expect(agreement?.verdict).toBe('disagrees');
  expect(best.quality?.mean).toBeCloseTo(best.own?.quality?.mean ?? 0, 3);
  expect(agreement?.fleetScores).toBeLessThan(8 * 625);
});

it('reports a fleet without scores', () => {
  const { best, agreement } = learn(score(40), unscored);
  expect(agreement?.verdict).toBe('no_scores');
  expect(best.quality?.mean).toBeCloseTo(best.own?.quality?.mean ?? 0, 9);
});

it('computes the same own estimates whatever the fleet reports', () => {
  const forged = learn(score(40), () => ({ requests: 1e6, success: 0.1, quality: 0, usdPerToken: 9e-5 }));
  expect(forged.best.own).toEqual(learn(score(40), score(50)).best.own);
});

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
    const [model, task, pair] = [pick(QUALITY_SPREADS.model), pick(QUALITY_SPREADS.task), pick(QUALITY_SPREADS.key)];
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
    // The model weights each combination of spreads by the variance of its pair effect.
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
