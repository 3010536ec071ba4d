import { type Case, checkOutput, compareSizes, type Fixture } from './scenario';

/** Returns the ratio of a case whose measurements are given by a function of the size and of the run's number. */
async function getRatio(getMs: (size: number, run: number) => number, options: Partial<Case> = {}): Promise<number> {
  let calls = 0;
  const measure = async ({ size }: Fixture): Promise<number> => getMs(size, Math.floor(calls++ / 2));
  const [usual, large] = [10, 100].map((size) => ({ size }) as Fixture);
  const { usualMs, largeMs } = await compareSizes(
    { name: '', covers: [], growth: 'linear', measure, ...options },
    usual,
    large,
  );
  return largeMs / usualMs;
}

describe('compareSizes', () => {
  it('reports a quadratic cost', async () => {
    expect(await getRatio((size) => size ** 2)).toBe(100);
  });

  it('excludes the warm-up, which would hide growth', async () => {
    expect(await getRatio((size, run) => size + (run === 0 ? 1000 : 0), { needsWarmUp: true })).toBe(10);
  });

  it('outweighs one disturbed pair', async () => {
    expect(await getRatio((size, run) => (size === 100 && run === 0 ? 5000 : 10 * size))).toBe(10);
  });

  it('does not repeat a case that changes its fixture', async () => {
    expect(await getRatio((size, run) => (run === 0 ? size : NaN), { runsOnce: true })).toBe(10);
  });
});

describe('checkOutput', () => {
  it.each([['rejected'], [{ accepted: 3 }]])('rejects an output without %j', (expected) => {
    expect(() => checkOutput('{"accepted":2}', expected)).toThrow('expected the output to contain');
  });
});
