/** The rules that a stored sampled round must meet (docs/design/annex.md, "Sampled rounds"). */
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { coversSampledRounds } from '@secagg/dp-noise/internal/stored-rounds/sampling';
import { type ClusterPolicy, type RoundConfig } from '@secagg/schema';
import { SAMPLED_ROUND_VERSION } from '@secagg/schema/internal/messages/round';
import { allowsVersion, type FleetView } from '../core/fleet/fleet-view';
import { clusterBudget } from '../core/round/budget';
import { createPolicyCheck, withNoise } from '../core/round/privacy';

/** A larger delta would let a coordinator announce less noise for the same charge. */
const MIN_DELTA_INVERSE = 1_000_000;

export const allowsSampledRounds = (view: Pick<FleetView, 'policy'>): boolean =>
  allowsVersion(view, SAMPLED_ROUND_VERSION);

/** Throws `policy` if the round is sampled, and violates the conditions of its privacy analysis. */
export function checkSampling(policy: ClusterPolicy, config: RoundConfig): void {
  const { sampling_ppm: ppm, unit, delta_inverse: deltaInverse } = config.privacy;
  if (ppm === undefined) return;
  const rejectUnless = (isMet: boolean, problem: string): void =>
    createPolicyCheck(config)('policy.sampling', isMet, problem);
  rejectUnless(unit === 'request', 'sampled rounds require the privacy unit request');
  rejectUnless(!policy.layout?.pairs, 'sampled rounds cannot have signed pairs');
  rejectUnless(!config.verified_inputs && !policy.verified_inputs, 'sampled rounds cannot have verified inputs');
  rejectUnless(withNoise(config), 'sampled rounds require noise');
  rejectUnless(deltaInverse >= MIN_DELTA_INVERSE, 'sampled rounds require a delta of at most 1e-6');
  const { units, protects } = clusterBudget(policy);
  rejectUnless(
    protects === 'event' || coversSampledRounds(unitsToRho(units), 1 / deltaInverse),
    'the budget of the window is too small for the analysis of sampled rounds (at delta 1e-6, it needs epsilon 2.1)',
  );
}
