/** Creates rounds whose proofs have limits per router. The product only verifies such rounds. */
import { verifiedRequestNorm } from '@secagg/crypto/internal/stored-rounds/router-bounds';
import { type InputTerms } from '@secagg/crypto/internal/verified-inputs/bounds';
import { verifiedWordBits } from '@secagg/crypto/internal/verified-inputs/terms';
import { planNoise, rhoToBudgetUnits } from '@secagg/dp-noise';
import { type ClusterPolicy, type RoundConfig, type RoundNumber } from '@secagg/schema';
import { layoutDimension, requiredWordBits } from '@secagg/schema/internal/layout/layout';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { coarsenFields, createProver } from '../../../crypto/test/support/router-limit-prover';
import { planRound } from '../../src/core/coordinator/announce-round';
import { epochInForce } from '../../src/core/coordinator/epochs';
import { type VerifiedEpoch } from '../../src/core/epoch/verified-epoch';
import { noiseStdDevUnits } from '../../src/core/round/privacy';
import { type VerifiedRound, verifyAnnouncement } from '../../src/core/round/verified-round';
import { readInputTerms } from '../../src/core/verified-inputs/terms';
import { signDocument } from '../../src/core/wire/documents';
import { type LocalFleet } from '../../src/local/local-fleet';
import { type GroupedPlan } from './announce-groups';

/** Announces the first round of a fleet whose policy has `verified_inputs`. Routers can contribute to the result. */
export function announceWithRouterLimits(
  { coordinator, view }: LocalFleet,
  plan: GroupedPlan,
  nowMs: number,
): VerifiedRound {
  const { identity } = coordinator.context;
  const epoch = epochInForce(coordinator.state, nowMs) as VerifiedEpoch;
  const { verified_inputs, ...policy } = view.policy.clusters[0];
  const limits = verified_inputs as NonNullable<ClusterPolicy['verified_inputs']>;
  const maxRequestsPerRouter = Math.min(plan.maxRequestsPerRouter, limits.max_requests_per_router);
  const changes = { fields: coarsenFields(plan.fields), maxRequestsPerRouter, suite: 'pad' as const };
  const { config: plain } = planRound(
    { ...view, policy: { ...view.policy, clusters: [policy] } },
    epoch,
    identity,
    { ...plan, ...changes, cluster: policy.cluster, round: 1 as RoundNumber },
    nowMs,
  );
  const grouped = { ...plain, groups: plan.groups ?? 1 };
  const config = addProofs(grouped, Math.min(maxRequestsPerRouter, limits.max_scored_per_router), plan.privacy.rho);
  const announcement = signDocument(roundConfigMessage, view.fleet, config, identity.secretKey);
  const round = verifyAnnouncement(view, epoch, announcement);
  coordinator.commit({ events: [{ type: 'round-announced', announcement }], reply: undefined });
  const prover = createProver(readInputTerms(config) as InputTerms, epoch, config.layout.word_bits);
  return { ...round, proofs: () => prover };
}

/** Raises the clip norm to cover a displaced score, and adjusts the noise and the words to it. */
function addProofs(config: RoundConfig, maxScored: number, rho: GroupedPlan['privacy']['rho']): RoundConfig {
  const { layout, privacy } = config;
  const sensitivity = verifiedRequestNorm({ layout, maxScored });
  const honestQuorum = config.min_participants_per_group - privacy.assumed_colluders;
  const variance =
    rho === 'unsafe-none'
      ? { numerator: 0, denominator: 1 }
      : planNoise({ units: rhoToBudgetUnits(rho), sensitivity, honestQuorum, dimension: layoutDimension(layout) })
          .shareVariance;
  const wordBits = Math.max(
    requiredWordBits({ ...layout, noiseStdDevUnits: noiseStdDevUnits(layout.max_participants, variance) }),
    verifiedWordBits({ layout, maxScored, variance }),
  );
  return {
    ...config,
    layout: { ...layout, word_bits: wordBits },
    privacy: {
      ...privacy,
      clip_norm: sensitivity,
      noise_variance_numerator: variance.numerator,
      noise_variance_denominator: variance.denominator,
    },
    verified_inputs: { max_scored_per_router: maxScored },
  };
}
