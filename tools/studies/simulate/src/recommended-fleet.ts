/** The policy and round plan of `--owners several`, for a simulation with `--pairs`. */
import { epsilonToRho } from '@secagg/dp-noise';
import { RECOMMENDED_FLEET_TERMS } from '@secagg/sandbox/recommended';
import { countColluders, getSignedMinimum } from '@secagg/sandbox/regressions/owners-fleet';
import { type LocalFleetOptions } from '@secagg/protocol';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema';
import { createSignedLayout, REQUESTS_PER_PAIR } from '@secagg/schema/internal';
import { DELTA_INVERSE, type Plan, ROUND_MS } from './checked-fleet';

export function createRecommendedPolicy(pairs: number): Pick<LocalFleetOptions, 'cluster' | 'policy'> {
  const models = Array.from({ length: pairs }, (_, i) => `model-${i}`);
  const layout = createSignedLayout({
    pairs: { models, tasks: ['general'], maxRequests: REQUESTS_PER_PAIR.several, proofs: true },
  });
  return {
    cluster: { privacy_units: ['request'], layout, periods: { min_ms: ROUND_MS } },
    policy: RECOMMENDED_FLEET_TERMS,
  };
}

/** Uses the lowest minimum that the policy allows, which needs the most noise and therefore the largest proofs. */
export const createRecommendedPlan = (routers: number): Pick<Plan, 'minParticipantsPerGroup' | 'privacy'> => ({
  minParticipantsPerGroup: getSignedMinimum(routers),
  privacy: {
    unit: 'request',
    rho: epsilonToRho(DEFAULT_ROUND_PLAN.epsilon, 1 / DELTA_INVERSE),
    assumedColluders: countColluders(routers),
    deltaInverse: DELTA_INVERSE,
  },
});
