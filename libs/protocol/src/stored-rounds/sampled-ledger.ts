/** Reads a ledger that contains the charges of sampled rounds, which convert to epsilon differently. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { sampledWindowEpsilon } from '@secagg/dp-noise/internal/stored-rounds/sampling';
import { type RoundConfig } from '@secagg/schema';
import { type SampledRounds } from '../core/round/budget';
import { unamplifiedUnits } from '../core/round/privacy';
import { PPM } from './sampled-charge';

const roundUp = (epsilon: number): number => Math.ceil(epsilon * 100) / 100;

/**
 * Adds a round to the record of sampled rounds. Applying a round twice has no further effect.
 * @param endMs The time by which the round's charge is final.
 */
export function addSampledRound(
  before: SampledRounds | undefined,
  config: RoundConfig,
  endMs: number,
): SampledRounds | undefined {
  const ppm = config.privacy.sampling_ppm;
  if (ppm === undefined) return before;
  const drawnUnits = Math.max(before?.drawnUnits ?? 0, unamplifiedUnits(config));
  return { ppm, drawnUnits, atMs: Math.max(before?.atMs ?? 0, endMs) };
}

/** Converts the total charges of a window to epsilon. */
export const windowEpsilon = (units: number, delta: number, sampled: SampledRounds | undefined): number =>
  (sampled ? sampledWindowEpsilon : rhoToEpsilon)(unitsToRho(units), delta);

/** Returns the fields that a budget report adds if its ledger contains sampled rounds. */
export function describeSampling(
  statement: string,
  sampled: SampledRounds | undefined,
  delta: number,
): { readonly protected: string; readonly sampling?: { readonly rate: number; readonly drawn_epsilon: number } } {
  if (!sampled) return { protected: statement };
  const epsilon = rhoToEpsilon(unitsToRho(sampled.drawnUnits), delta);
  return {
    protected:
      `${statement} In sampled rounds, this holds against parties that do not know which requests were drawn; ` +
      `a request that is known to be drawn, for example by its caller, provider or judge, has an epsilon of at most ` +
      `${roundUp(epsilon)}.`,
    sampling: { rate: sampled.ppm / PPM, drawn_epsilon: epsilon },
  };
}
