/**
 * Models a round without its encryption, for `secagg preview`, `check-source --signals` and the studies. Each step calls
 * the function with which a node, the committee or a service performs it (docs/design/adr/0324-one-model-of-a-round.md).
 */
import { addNoise } from '@secagg/dp-noise';
import { MAX_VARIANCE } from '@secagg/dp-noise/internal/samplers/variance';
import { type DecodedSums, type RandomBytes, type RoundConfig } from '@secagg/schema';
import { type DecodeOptions, decodeSums } from '@secagg/schema/internal/layout/decode';
import { addRounds, decodeTotals, type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { presentResult } from '@secagg/schema/internal/layout/present-result';
import { addBounds } from '@secagg/schema/internal/layout/result-bounds';
import { applyMinimums } from '../core/round/openings';

/** The terms of a round to which every router contributes. */
export interface ModelledRound extends Pick<RoundConfig, 'layout'> {
  readonly privacy: Pick<RoundConfig['privacy'], 'noise_variance_numerator' | 'noise_variance_denominator'>;
  readonly routers: number;
}

/** The decoder copies a header into its result, and does not read it. */
const EMPTY_HEADER = { aggregation_round: 1, cluster_hash: '', participant_count: 1, timestamp: '' };

/** Returns the variance that this many routers add to each sum, in squared units. */
export const getFleetVariance = ({ privacy, routers }: ModelledRound, noisyRouters = routers): number =>
  (noisyRouters * privacy.noise_variance_numerator) / privacy.noise_variance_denominator;

/** Returns the sums with the routers' noise. It is drawn as one sample, which is much faster than one for each router. */
export function addFleetNoise(
  round: ModelledRound,
  exactSums: Float64Array,
  random: RandomBytes,
  noisyRouters = round.routers,
): Float64Array {
  const sums = exactSums.slice();
  for (let rest = Math.ceil(getFleetVariance(round, noisyRouters)); rest > 0; rest -= MAX_VARIANCE)
    addNoise(sums, { numerator: Math.min(rest, MAX_VARIANCE), denominator: 1 }, random);
  return sums;
}

/** Returns the round that the coordinator would publish. The sums that the committee leaves encrypted are zero. */
export function openSums(round: ModelledRound, noisySums: Float64Array): PoolableRound {
  const { layout, routers } = round;
  const sums = noisySums.slice();
  applyMinimums(round, routers, sums);
  const source = { kind: 'sums', sums, noiseVariance: getFleetVariance(round) } as const;
  return { round: 1, timeMs: 0, participants: routers, layout, source };
}

/**
 * Returns the result that a service serves for these rounds together.
 * @param opened at least one result of {@link openSums}
 */
export function serveRounds(
  { layout }: ModelledRound,
  opened: readonly PoolableRound[],
  header: DecodeOptions['header'] = EMPTY_HEADER,
): DecodedSums {
  const decoded = decodeTotals(layout, addRounds(opened), header);
  return presentResult(addBounds({ ...decoded, privacy: { unit: 'request' } }, layout), opened);
}

/** Returns the statistics of each pair's values, including the values that a round would withhold or leave encrypted. */
export const decodeUnscreened = (round: ModelledRound, sums: Float64Array): DecodedSums['details'] =>
  decodeSums(round.layout, sums, { noiseVariance: getFleetVariance(round), header: EMPTY_HEADER, withholdBelow: 0 })
    .details;
