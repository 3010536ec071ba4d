import { type Prior } from '@secagg/priors';
import { createAdvisedPriors, type PairData } from './advised-priors';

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
