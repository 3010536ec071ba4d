import { LocalVectorFleet } from './local-vector-fleet';

const LENGTH = 4000;
const options = { routers: 5, length: LENGTH, l2Bound: 2, epsilon: 400, rounds: 10, minParticipants: 4 };
const spike = (index: number, value: number) => new Float32Array(LENGTH).fill(value, index, index + 1);
const vectors = [spike(0, 1.5), spike(1, -100), spike(0, 0.5), undefined, spike(2, 1)];

describe('when one router drops out and one exceeds the bound', () => {
  const result = new LocalVectorFleet(options).aggregate(vectors);

  it('returns the mean of the clipped vectors', () => {
    expect(result).toMatchObject({ participants: 4, clipped: [1] });
    [0.5, -0.5, 0.25].forEach((value, i) =>
      expect(Math.abs(result.mean[i] - value)).toBeLessThan(7 * result.standard_error.mean),
    );
    expect(result.standard_error.mean).toBeLessThan(0.03);
  });

  it('states the standard deviation of the actual noise', () => {
    const noise = result.sum.subarray(3);
    const deviation = Math.sqrt(noise.reduce((sum, value) => sum + value * value, 0) / noise.length);
    expect(Math.abs(deviation / result.standard_error.sum - 1)).toBeLessThan(0.08);
  });
});

it('stops when the budget is spent', () => {
  const fleet = new LocalVectorFleet({ ...options, rounds: 2 });
  fleet.aggregate(vectors);
  fleet.aggregate(vectors);
  expect(() => fleet.aggregate(vectors)).toThrow(expect.objectContaining({ code: 'budget_exhausted' }));
});

it('rejects too few vectors', () => {
  const fleet = new LocalVectorFleet({ ...options, minParticipants: 5 });
  expect(() => fleet.aggregate(vectors)).toThrow('expected at least 5 vectors, got 4');
});

it('rejects a length above the limit', () => {
  expect(() => new LocalVectorFleet({ ...options, length: 100_001 })).toThrow('length must be an integer from 1 to');
});

it('rejects more rounds than a budget can cover', () => {
  expect(() => new LocalVectorFleet({ ...options, rounds: 100 })).toThrow(/at most 2\d rounds at epsilon 400, got 100/);
});

it('computes a weighted mean with the recipe of docs/features/vectors.md', () => {
  const parties = [
    { samples: 100, update: 0.9 },
    { samples: 300, update: 0.1 },
    { samples: 400, update: 0.7 },
  ];
  const fleet = new LocalVectorFleet({
    routers: 30,
    length: 2,
    l2Bound: 1.5,
    epsilon: 1000,
    rounds: 1,
    minParticipants: 30,
  });
  const { sum } = fleet.aggregate(
    Array(10)
      .fill(parties)
      .flat()
      .map(({ samples, update }) => [(samples / 400) * update, samples / 400]),
  );
  expect(sum[0] / sum[1]).toBeCloseTo(0.5, 1);
});
