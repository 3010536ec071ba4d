import { unsafeSeededRandom } from '@secagg/test-support/random';
import { sampleDiscreteGaussian } from '../samplers/discrete-gaussian';
import { addNoise } from './plan-noise';

const variance = { numerator: 50, denominator: 3 };

describe('addNoise', () => {
  it('adds one sample to each coordinate exactly', () => {
    const values = [0, -5, 2 ** 47, -(2 ** 47), 12];
    const vector = Float64Array.from(values);
    addNoise(vector, variance, unsafeSeededRandom('a'));
    const noise = sampleDiscreteGaussian(variance, new Int32Array(5), unsafeSeededRandom('a'));
    expect([...vector]).toEqual(values.map((value, i) => value + noise[i]));
  });

  it.each([12.37, -0.5, 2 ** 52 + 1, -(2 ** 53), 1e300])('rejects %p without revealing or changing it', (value) => {
    const vector = Float64Array.of(1, value);
    expect(() => addNoise(vector, variance, unsafeSeededRandom('c'))).toThrow(
      expect.objectContaining({
        code: 'invalid',
        message: expect.not.stringContaining(String(value)),
        details: { coordinate: 1 },
      }),
    );
    expect(vector).toEqual(Float64Array.of(1, value));
  });

  it('adds noise exactly to the largest supported integers', () => {
    const vector = Float64Array.of(2 ** 52, -(2 ** 52));
    addNoise(vector, variance, unsafeSeededRandom('d'));
    const [a, b] = sampleDiscreteGaussian(variance, new Int32Array(2), unsafeSeededRandom('d'));
    expect([...vector].map(BigInt)).toEqual([2n ** 52n + BigInt(a), BigInt(b) - 2n ** 52n]);
  });

  it('rejects an Int32Array only if the noise could overflow it', () => {
    const add = (value: number) => () => addNoise(Int32Array.of(value) as never, variance, unsafeSeededRandom('e'));
    expect(add(2 ** 31 - 2)).toThrow('invalid vector');
    expect(add(2 ** 31 - 100)).not.toThrow();
  });

  it('leaves the vector unchanged if sampling fails', () => {
    const vector = Float64Array.of(1, 2, 3);
    expect(() => addNoise(vector, { numerator: 0, denominator: 1 }, unsafeSeededRandom('b'))).toThrow(
      expect.objectContaining({ code: 'variance_out_of_range' }),
    );
    expect(() =>
      addNoise(vector, variance, () => {
        throw new Error('no entropy');
      }),
    ).toThrow('no entropy');
    expect(vector).toEqual(Float64Array.of(1, 2, 3));
  });
});
