import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { checkNoisySum } from './noisy-sum';

const LENGTH = 10_000;
const ERROR = 0.04;
const gaussian = gaussianFrom(uniform(1));
const draw = (scale: number) => Float64Array.from({ length: LENGTH }, () => scale * gaussian());
/** Unit vectors whose elements are a quarter of the noise. */
const [a, b] = [draw(0.01), draw(0.01)];
const add = (...vectors: Float64Array[]) => a.map((_, i) => vectors.reduce((sum, vector) => sum + vector[i], 0));

it('accepts the sum of the vectors and the stated noise', () => {
  expect(() => checkNoisySum(add(a, b, draw(ERROR)), [a, b], ERROR)).not.toThrow();
});

it.each([
  ['a missing vector', add(a, draw(ERROR)), 'vector 1'],
  ['a repeated vector', add(a, a, b, draw(ERROR)), 'vector 0'],
  ['too little noise', add(a, b, draw(0.9 * ERROR)), 'variance'],
  ['one wrong element', add(a, b, draw(ERROR)).fill(0.6, 7, 8), 'element 7'],
])('rejects %s', (_, sum, problem) => {
  expect(() => checkNoisySum(sum, [a, b], ERROR)).toThrow(problem);
});
