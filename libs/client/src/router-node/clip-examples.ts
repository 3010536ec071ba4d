/** Per-example clipping for the privacy unit `example` (Abadi et al. 2016, algorithm 1). */
import { SecaggError, type VectorShape, type VectorValues } from '@secagg/schema';
import { checkIterable } from '@secagg/schema/internal/bytes';
import { measureVector, parseGradient } from '@secagg/schema/internal/layout/vector';
import { checkOptions } from '@secagg/schema/internal/options';

/**
 * Scales each example's gradient down to the L2 bound and returns their sum. Submit the sum with the same bound as
 * `exampleBound`. The node cannot check that you clipped, so the privacy guarantee depends on this step.
 *
 * Each gradient must depend only on its own example and on published results, which rules out batch normalisation. A
 * gradient with NaN or an infinity counts as zero, because an error would let one example remove the whole sum.
 * @throws SecaggError `invalid` if the bound or the length is not positive, or if a gradient is not a Float32Array, a
 * Float64Array or a flat array of numbers of that length
 * @example
 * ```ts
 * import { RouterNodeClient, sumClippedExamples } from '@secagg/client';
 *
 * const node = new RouterNodeClient({ url: 'http://127.0.0.1:8500' });
 * const clipped = sumClippedExamples([[3, 4], [0.1, 0.2]], { length: 2, l2Bound: 1 });
 * const { sum } = await node.aggregateVector(clipped, { exampleBound: 1 });
 * ```
 */
export function sumClippedExamples(
  gradients: Iterable<VectorValues>,
  shape: Pick<VectorShape, 'length' | 'l2Bound'>,
): Float64Array {
  checkIterable('gradients', gradients);
  checkOptions<VectorShape>('sumClippedExamples', shape, {
    length: 'sensitive',
    l2Bound: 'sensitive',
    maxExamples: 'plain',
  });
  const { length, l2Bound } = shape;
  if (!(Number.isFinite(l2Bound) && l2Bound > 0))
    throw new SecaggError('invalid', `invalid l2Bound: expected a positive number, got ${typeof l2Bound} ${l2Bound}`);
  if (!(Number.isSafeInteger(length) && length > 0))
    throw new SecaggError('invalid', `invalid length: expected a positive integer, got ${typeof length} ${length}`);
  const sum = new Float64Array(length);
  for (const values of gradients) {
    const gradient = parseGradient(values, length);
    if (!gradient.every(Number.isFinite)) continue;
    const { norm } = measureVector(gradient, l2Bound);
    // The norm is reported as the largest double if it overflows, and scaling by that would not be enough.
    if (norm === Number.MAX_VALUE) continue;
    const factor = Math.min(1, l2Bound / norm);
    for (let i = 0; i < length; i++) sum[i] += factor * gradient[i];
  }
  return sum;
}
