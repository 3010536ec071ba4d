import { addSummaries, NO_VALUES, type Summary } from '@secagg/priors/internal/evidence';
import * as fc from 'fast-check';
import { type Scale, weighCallers } from './caller-weights';

const rate = (count: number, mean: number): Summary => ({ count, sum: count * mean, squares: count * mean });
const amount = (count: number, mean: number): Summary => ({ count, sum: count * mean, squares: count * mean * mean });

function pool(callers: readonly Summary[], scale: Scale, isBounded = (_: string) => true) {
  const weights = weighCallers(new Map(callers.map((summary, i) => [String(i), summary])), scale, isBounded);
  const { count, sum } = callers.reduce((total, own, i) => addSummaries(total, own, weights.get(String(i))), NO_VALUES);
  return { count, mean: sum / count };
}
const exceptFirst = (caller: string): boolean => caller !== '0';

describe('whatever one caller reports', () => {
  const volume = fc.integer({ min: 1, max: 1e9 });
  const fraction = fc.integer({ min: 0, max: 1000 }).map((value) => value / 1000);

  it.each([
    ['success', 0.98, 0.015],
    ['quality', 0.7, 0.05],
  ] as const)('the %s of 100 other reports moves by about one standard error', async (scale, mean, maxShift) => {
    await fc.assert(
      fc.property(volume, fraction, (count, reported) => {
        const pooled = pool([rate(100, mean), rate(count, reported)], scale, exceptFirst);
        expect(Math.abs(pooled.mean - mean)).toBeLessThan(maxShift);
        expect(pooled.count).toBeLessThanOrEqual(300.001);
      }),
      { numRuns: 2000 },
    );
  });

  it('the mean of 100 other amounts moves by at most 12%', async () => {
    await fc.assert(
      fc.property(volume, fc.integer({ min: -60, max: 120 }), (count, exponent) => {
        const { mean } = pool([amount(100, 1), amount(count, 10 ** (exponent / 10))], 'amount', exceptFirst);
        expect(Math.abs(mean - 1)).toBeLessThan(0.12);
      }),
      { numRuns: 2000 },
    );
  });

  it('does not discredit two callers that agree', () => {
    const { count, mean } = pool([rate(100, 0.99), rate(100_000, 0), rate(100, 1)], 'success');
    expect(count).toBeGreaterThan(195);
    expect(mean).toBeGreaterThan(0.98);
  });
});

describe('when honest callers report the same model', () => {
  it.each([
    [2, 0.8],
    [3, 0.9],
    [10, 0.95],
  ])('%i equal callers retain at least %f of their scores', async (callers, share) => {
    const scores = await fc.sample(fc.noBias(fc.integer({ min: 0, max: 9 })), { seed: 2, numRuns: 200 * callers * 50 });
    const drawCaller = (): Summary => rate(50, scores.splice(-50).filter((value) => value < 7).length / 50);
    const retained = Array.from({ length: 200 }, () => pool(Array.from({ length: callers }, drawCaller), 'quality'));
    expect(retained.reduce((sum, { count }) => sum + count, 0) / (200 * callers * 50)).toBeGreaterThan(share);
  });

  it('counts rare failures that each come from another caller', () => {
    const callers = Array.from({ length: 30 }, (_, i) => rate(1, i < 2 ? 0 : 1));
    expect(pool(callers, 'success')).toEqual({ count: 30, mean: 28 / 30 });
  });

  it('learns that a model fails for all of them', () => {
    const { count, mean } = pool([rate(100, 0.5), rate(100, 0.5), rate(100, 0.5)], 'success');
    expect({ count, mean }).toEqual({ count: 300, mean: 0.5 });
  });
});
