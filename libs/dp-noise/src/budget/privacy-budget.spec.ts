import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { chiSquareTail } from '../../test/support/statistics';
import { PrivacyBudget } from '../index';
import { DAY_MS } from '../ledger/state';

const NOON = Date.UTC(2026, 0, 1, 12);
const runs = { numRuns: 100 };

function createRandom(): (length: number) => Uint8Array {
  let counter = 0;
  return (outputLength) => createHash('shake256', { outputLength }).update(`${counter++}`).digest();
}

function succeeds(action: () => unknown): boolean {
  try {
    action();
    return true;
  } catch (error) {
    expect(error).toMatchObject({ code: 'budget_exhausted' });
    return false;
  }
}

/** The oracle: the probabilities of a discrete Gaussian on [-reach, reach], computed from its definition. */
function gaussianMass(sigma: number, reach: number): number[] {
  const weights = Array.from({ length: 2 * reach + 1 }, (_, i) => Math.exp(-((i - reach) ** 2) / (2 * sigma ** 2)));
  const total = weights.reduce((sum, weight) => sum + weight);
  return weights.map((weight) => weight / total);
}

/**
 * The exact delta at `epsilon` of several counts with this noise, without using zCDP. The privacy loss depends only on
 * the sum of the noise values, whose distribution is a convolution.
 */
function exactDelta(sigma: number, releases: number, sensitivity: number, epsilon: number): number {
  const reach = Math.ceil(9 * sigma);
  const mass = gaussianMass(sigma, reach);
  let sums = [1];
  for (let release = 0; release < releases; release++) {
    const next = new Array<number>(sums.length + 2 * reach).fill(0);
    sums.forEach((p, i) => mass.forEach((q, j) => (next[i + j] += p * q)));
    sums = next;
  }
  return sums.reduce((delta, p, i) => {
    const loss = (releases * sensitivity ** 2 + 2 * sensitivity * (i - releases * reach)) / (2 * sigma ** 2);
    return delta + p * Math.max(0, 1 - Math.exp(epsilon - loss));
  }, 0);
}

describe('count', () => {
  it.each([
    { epsilon: 1, sensitivity: 1, expected: 1 },
    { epsilon: 0.5, sensitivity: 3, expected: 3 },
    { epsilon: 0.25, sensitivity: 1, expected: 13 },
  ])('stays within the exact privacy limit at epsilon $epsilon', ({ epsilon, sensitivity, expected }) => {
    const budget = new PrivacyBudget({ epsilon: 1, delta: 1e-6 });
    const errors: number[] = [];
    while (succeeds(() => errors.push(budget.count(0, { epsilon, sensitivity }).standardError)));
    expect(errors).toHaveLength(expected);
    expect(exactDelta(errors[0], errors.length, sensitivity, 1)).toBeLessThan(1e-6);
    // The noise is not wasteful: a quarter less would break the limit.
    expect(exactDelta(0.75 * errors[0], errors.length, sensitivity, 1)).toBeGreaterThan(1e-6);
  });

  it('adds discrete Gaussian noise with the reported standard error', () => {
    const budget = new PrivacyBudget({ epsilon: 2000 }, { random: createRandom() });
    const draws = Array.from({ length: 4000 }, () => budget.count(50, { rho: 0.125 }));
    expect(draws[0].standardError).toBeCloseTo(2, 4);
    const statistic = gaussianMass(2, 20)
      .slice(15, 26)
      .map((p, i) => (draws.filter(({ value }) => value === 45 + i).length - 4000 * p) ** 2 / (4000 * p))
      .reduce((sum, term) => sum + term);
    expect(chiSquareTail(statistic, 11)).toBeGreaterThan(0.001);
  });

  it.each([
    [1.5, { epsilon: 0.1 }],
    [NaN, { epsilon: 0.1 }],
    [1, { epsilon: 0.1, sensitivity: 0 }],
    [1, { epsilon: -1 }],
    [1, { rho: NaN }],
    [1, { epsilon: '0.1' }],
    [1, { epsilon: 0.1, rho: 0.1 }],
    [1, 0.1],
    [1, undefined],
    [1, { epsilon: 0.1, l2Sensitivity: 10 }],
    [1, { epsilon: 0.1, delta: 1e-9 }],
  ])('rejects %p with cost %j and charges nothing', (count, cost) => {
    const budget = new PrivacyBudget({ epsilon: 1 });
    expect(() => budget.count(count, cost as never)).toThrow(expect.objectContaining({ code: 'invalid' }));
    expect(budget.remaining().epsilon).toBe(1);
  });
});

describe('spend', () => {
  it('agrees with a list of costs across restarts and windows', async () => {
    const steps = fc.array(fc.record({ hours: fc.nat(60), share: fc.integer({ min: 1, max: 20 }) }), { maxLength: 25 });
    const property = fc.property(steps, fc.integer({ min: 1, max: 4 }), (releases, windowDays) => {
      let nowMs = NOON;
      const options = { clock: () => nowMs };
      let budget = new PrivacyBudget({ epsilon: 1, windowDays }, options);
      const limit = budget.remaining().rho;
      const spent: { day: number; rho: number }[] = [];
      for (const { hours, share } of releases) {
        nowMs += hours * 3_600_000;
        const [day, rho] = [Math.floor(nowMs / DAY_MS), share / 1024];
        const used = spent.filter((cost) => day - cost.day <= windowDays).reduce((sum, cost) => sum + cost.rho, 0);
        expect(budget.remaining().rho).toBe(limit - used);
        expect(succeeds(() => budget.spend({ rho }))).toBe(used + rho <= limit);
        if (used + rho <= limit) spent.push({ day, rho });
        budget = PrivacyBudget.fromJSON(JSON.stringify(budget), options);
      }
    });
    await fc.assert(property, { ...runs, numRuns: 20 });
  });

  it('reports when an exhausted window refills', () => {
    let nowMs = NOON;
    const budget = new PrivacyBudget({ epsilon: 1, windowDays: 1 }, { clock: () => nowMs });
    budget.spend({ epsilon: 1 });
    nowMs = Date.UTC(2026, 0, 3) - 1;
    expect(() => budget.spend({ epsilon: 0.1 })).toThrow('retry at 2026-01-03T00:00:00.000Z');
    nowMs += 1;
    expect(budget.remaining().epsilon).toBe(1);
  });

  it('reports exhaustion if the window ends beyond the range of dates', () => {
    const budget = new PrivacyBudget({ epsilon: 1, windowDays: Number.MAX_SAFE_INTEGER });
    budget.spend({ epsilon: 1 });
    expect(succeeds(() => budget.spend({ epsilon: 0.1 }))).toBe(false);
  });

  it('rejects a cost with its own delta', () => {
    const budget = new PrivacyBudget({ epsilon: 1 });
    expect(() => budget.spend({ epsilon: 0.1, delta: 0.01 } as never)).toThrow('expected epsilon or rho, got "delta"');
    expect(budget.remaining().epsilon).toBe(1);
  });

  it('counts all costs again after a fast clock is corrected', () => {
    let nowMs = NOON;
    const budget = new PrivacyBudget({ epsilon: 1, windowDays: 30 }, { clock: () => nowMs });
    budget.spend({ epsilon: 1 });
    nowMs += 365 * DAY_MS;
    budget.spend({ epsilon: 0.1 });
    nowMs = NOON + DAY_MS;
    expect(budget.remaining().rho).toBe(0);
  });

  it('remembers costs that were read from a file as bytes', () => {
    const budget = new PrivacyBudget({ epsilon: 1 });
    budget.spend({ epsilon: 1 });
    expect(PrivacyBudget.fromJSON(Buffer.from(JSON.stringify(budget))).remaining().rho).toBe(0);
  });

  it('never refills without a window', () => {
    let nowMs = NOON;
    const budget = new PrivacyBudget({ epsilon: 1 }, { clock: () => nowMs });
    budget.spend({ epsilon: 1 });
    nowMs += 10_000 * DAY_MS;
    expect(budget.remaining()).toEqual({ epsilon: 0, rho: 0 });
  });

  it.each([0.1, 1, 8, 500])('accepts the remaining epsilon of a budget of %p', (epsilon) => {
    const budget = new PrivacyBudget({ epsilon });
    budget.spend({ epsilon: epsilon / 3 });
    budget.spend({ epsilon: budget.remaining().epsilon });
    expect(budget.remaining().rho).toBeLessThan(1e-8);
  });
});

describe('when the remaining rho is divided evenly', () => {
  const splits = [0.1, 0.5, 1, 2, 8].flatMap((epsilon) => [2, 3, 7, 30].map((parts) => [epsilon, parts]));

  it.each(splits)('fits epsilon %p in exactly %p releases', (epsilon, parts) => {
    const [counting, spending] = [new PrivacyBudget({ epsilon }), new PrivacyBudget({ epsilon })];
    const total = counting.remaining().rho;
    const cost = { rho: total / parts };
    // Gaussian noise with the standard deviation s costs 1 / (2 s^2) (Bun and Steinke 2016, proposition 1.6).
    for (const release of [() => 0.5 / counting.count(100, cost).standardError ** 2, () => spending.spend(cost).rho]) {
      expect(Array.from({ length: parts }, release).reduce((sum, rho) => sum + rho)).toBeLessThanOrEqual(total);
      expect(release).toThrow('privacy budget exhausted');
    }
  });
});

describe('when the caller calibrates its own noise to the requested rho', () => {
  it('stops many tiny releases at the limit', () => {
    const budget = new PrivacyBudget({ epsilon: 1e-4 });
    const [limit, rho] = [budget.remaining().rho, 1.8e-12];
    let releases = 0;
    while (succeeds(() => budget.spend({ rho }))) releases++;
    expect((releases * rho) / limit).toBeGreaterThan(0.9);
    expect((releases * rho) / limit).toBeLessThanOrEqual(1);
  });

  it('never charges more than a millionth too little', () => {
    for (let rho = 1e-14; rho < 0.1; rho *= 1.7)
      expect(rho / new PrivacyBudget({ epsilon: 8 }).spend({ rho }).rho).toBeLessThan(1 + 1e-6);
  });
});

describe('a stored budget', () => {
  const stored = { version: 1, epsilon: 1, delta: 1e-6, spent: [{ day: 20_000, units: 5 }] };

  it.each([
    '',
    '{}',
    JSON.stringify(stored).slice(0, -3),
    { ...stored, spent: undefined },
    { ...stored, delta: undefined },
    { ...stored, version: 2 },
    { ...stored, window: 3 },
    { ...stored, spent: [{ day: 20_000, units: -5 }] },
  ])('is rejected if it is %j', (json) => {
    expect(() => PrivacyBudget.fromJSON(json)).toThrow(expect.objectContaining({ code: 'invalid' }));
  });

  it('is restored unchanged or rejected, whatever a field contains', async () => {
    const property = fc.property(fc.constantFrom(...Object.keys(stored)), fc.jsonValue(), (field, value) => {
      const json = { ...stored, [field]: value };
      let outcome: unknown;
      try {
        outcome = PrivacyBudget.fromJSON(json).toJSON();
      } catch (error) {
        return expect(error).toMatchObject({ code: 'invalid' });
      }
      expect(outcome).toEqual(json);
    });
    await fc.assert(property, runs);
  });
});

describe('a histogram', () => {
  it('costs as much as one count, and has the same noise', () => {
    const [one, many] = [new PrivacyBudget({ epsilon: 1 }), new PrivacyBudget({ epsilon: 1 })];
    const { standardError } = one.count(5, { epsilon: 0.5 });
    const result = many.histogram(new Array<number>(20_000).fill(100), { epsilon: 0.5 });
    expect(many.remaining()).toEqual(one.remaining());
    expect(result.standardError).toBe(standardError);
    const variance = result.values.reduce((sum, value) => sum + (value - 100) ** 2, 0) / result.values.length;
    // The relative standard error of this estimate is 0.5%.
    expect(Math.sqrt(variance) / standardError).toBeCloseTo(1, 1);
  });

  it.each([
    ['1234', 'bin 1: expected an integer of magnitude at most 2^52, got a value of type string'],
    [NaN, 'got NaN'],
    [1.5, 'got a fraction'],
  ])('rejects the count %p without charging', (count, message) => {
    const budget = new PrivacyBudget({ epsilon: 1 });
    expect(() => budget.histogram([1, count as number], { epsilon: 0.5 })).toThrow(message);
    expect(budget.remaining().epsilon).toBe(1);
  });
});

describe.each([365, 2000])('a small budget that is divided into %i equal parts', (parts) => {
  function spendParts(round: (rho: number) => number): void {
    const budget = new PrivacyBudget({ epsilon: 0.1 });
    const rho = round(budget.remaining().rho / parts);
    for (let part = 0; part < parts; part++) budget.spend({ rho });
  }

  it('explains why the last part does not fit', () => {
    expect(() => spendParts((rho) => rho)).toThrow('fit only as Math.floor(rho * 2 ** 40) / 2 ** 40');
  });

  it('accepts every part if the caller follows that advice', () => {
    expect(() => spendParts((rho) => Math.floor(rho * 2 ** 40) / 2 ** 40)).not.toThrow();
  });
});

it('shows two different amounts if a query barely exceeds the budget', () => {
  const budget = new PrivacyBudget({ epsilon: 1 });
  const { rho } = budget.remaining();
  expect(() => budget.count(0, { rho: rho + 2 ** -40 })).toThrow(`costs rho ${rho + 2 ** -40}, but ${rho} remains`);
});
