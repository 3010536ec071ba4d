/** The policy and round plan of `--owners several`, for a simulation with `--pairs`. */
import { epsilonToRho } from '@secagg/dp-noise';
import { type LocalFleetOptions } from '@secagg/protocol/internal/local/local-fleet';
import { recommendTerms } from '@secagg/protocol/internal/policy/recommend-terms';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { DELTA_INVERSE, type StudyRoundPlan, ROUND_MS } from './checked-fleet';

export function createRecommendedPolicy(nodes: number, pairs: number): Pick<LocalFleetOptions, 'cluster' | 'policy'> {
  const terms = recommendTerms({ owners: 'several', nodes });
  const models = Array.from({ length: pairs }, (_, i) => `model-${i}`);
  const layout = createSignedLayout({ pairs: { models, ...terms.pairs } });
  return { cluster: { privacy_units: ['request'], layout, periods: { min_ms: ROUND_MS } }, policy: terms.policy };
}

/** Uses the lowest minimum that the policy allows, which needs the most noise and therefore the largest proofs. */
export function createRecommendedPlan(nodes: number): Pick<StudyRoundPlan, 'minParticipantsPerGroup' | 'privacy'> {
  const { minParticipants, colluders, epsilon } = recommendTerms({ owners: 'several', nodes });
  return {
    minParticipantsPerGroup: minParticipants,
    privacy: {
      unit: 'request',
      rho: epsilonToRho(epsilon, 1 / DELTA_INVERSE),
      assumedColluders: colluders,
      deltaInverse: DELTA_INVERSE,
    },
  };
}
