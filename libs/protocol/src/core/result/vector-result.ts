/** Decodes the result of a round that sums arbitrary vectors (docs/design/annex.md, "Results of vector rounds"). */
import {
  computeUnitNorm,
  decodeVector,
  getVectorResolution,
  getVectorShape,
  type VectorLayout,
} from '@secagg/schema/internal/layout/vector';
import { noiseVariance } from '../round/privacy';
import { type OpenedSums } from './audited-round';

/** The part of a published result that describes a vector sum. The elements are only in the transcript. */
export interface VectorSummary {
  readonly length: number;
  readonly l2_bound: number;
  /** The value of one integer unit. Rounding changes an element of a router's vector by less than this. */
  readonly resolution: number;
  /** The L2 norm of the noisy sum. */
  readonly norm: number;
  /** The standard deviation of the noise in each element of the sum, or 0 in a round without noise. */
  readonly standard_error: number;
}

/** A vector round has exactly one group. */
export function summariseVector(layout: VectorLayout, { round, sums: [{ size, values }] }: OpenedSums): VectorSummary {
  const resolution = getVectorResolution(layout);
  return {
    length: layout.length,
    l2_bound: getVectorShape(layout).l2Bound,
    resolution,
    norm: computeUnitNorm(values) * resolution,
    standard_error: Math.sqrt(noiseVariance(round.config, size)) * resolution,
  };
}

/**
 * Returns the noisy sum of a verified vector round, or undefined for any other round. Use it only if the round's
 * published result has a `vector` field, which is absent if the sum is implausible.
 */
export function decodeVectorSum({ round, sums }: OpenedSums): Float64Array | undefined {
  const { vector } = round.config.layout;
  return vector && decodeVector(vector, sums[0].values);
}
