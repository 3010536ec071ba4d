/**
 * Computes the charge of a stored sampled round (docs/design/annex.md, "Sampled rounds").
 *
 * A sampled Gaussian has no useful zCDP bound, so the charge is one rho that covers every real Rényi order up to 12.
 */
import { amplifiedUnits, type Sampling } from '@secagg/dp-noise/internal/stored-rounds/sampling';
import { type RoundConfig } from '@secagg/schema';

/** The denominator of `sampling_ppm`. */
export const PPM = 1_000_000;

/** Returns the terms of a sampled round, or undefined for any other round. */
export const getSampling = ({ privacy }: RoundConfig): Sampling | undefined =>
  privacy.sampling_ppm === undefined
    ? undefined
    : { rate: privacy.sampling_ppm / PPM, delta: 1 / privacy.delta_inverse };

/** Returns the charge of a round that costs `units` without sampling. */
export function amplify(config: RoundConfig, units: number): number {
  const sampling = getSampling(config);
  return sampling ? amplifiedUnits(units, sampling) : units;
}
