/** Creates a sampled round for tests of the code that reads stored ones. The product announces no such round. */
import { planNoise, rhoToBudgetUnits } from '@secagg/dp-noise';
import { amplifiedUnits } from '@secagg/dp-noise/internal/stored-rounds/sampling';
import { type RoundConfig } from '@secagg/schema';
import { layoutDimension, requiredWordBits } from '@secagg/schema/internal/layout/layout';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { getRoundVersion, roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { buildSampledFields } from '@secagg/schema/internal/stored-rounds/sampled-fields';
import { announceRound } from '../../src/core/coordinator/announce-round';
import { noiseStdDevUnits } from '../../src/core/round/privacy';
import { verifyAnnouncement } from '../../src/core/round/verified-round';
import { signDocument } from '../../src/core/wire/documents';
import { type LocalFleet } from '../../src/local/local-fleet';
import { type GroupedPlan } from './announce-groups';

/** Lets the second auditor, which has other rounding errors, accept a round at the policy's limit. */
const MARGIN = 1e-8;

/** Returns the highest cost without sampling for which a round is charged at most `charge`. */
function findUnamplifiedUnits(charge: number, rate: number, delta: number): number {
  let [low, high] = [charge, 2 ** 46];
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (amplifiedUnits(middle, { rate, delta }) <= charge * (1 - MARGIN)) low = middle;
    else high = middle;
  }
  return low;
}

/** Announces a sampled round whose charge is the plan's `rho`. A router must contribute with `build`, without checks. */
export function announceSampledRound(
  { coordinator, cluster, view }: LocalFleet,
  { groups = 1, ...plan }: GroupedPlan,
  samplingPpm: number,
  nowMs: number,
): { key: string; config: RoundConfig } {
  const { state, context } = coordinator;
  const epoch = state.epoch;
  if (!epoch) throw new Error('cannot announce a sampled round: no epoch is active');
  const planned = roundConfigMessage.decode(announceRound(state, context, { ...plan, cluster }, nowMs).reply.body);
  const signed = view.policy.clusters[0].layout;
  const layout = { ...planned.layout, ...(signed && { fields: buildSampledFields(signed) }) };
  const charge = rhoToBudgetUnits(Number(plan.privacy.rho));
  const { shareVariance } = planNoise({
    units: findUnamplifiedUnits(charge, samplingPpm / 1e6, 1 / planned.privacy.delta_inverse),
    sensitivity: requestNorm(layout),
    honestQuorum: planned.min_participants_per_group - planned.privacy.assumed_colluders,
    dimension: layoutDimension(layout),
  });
  const terms = {
    ...planned,
    groups,
    layout: {
      ...layout,
      word_bits: requiredWordBits({
        ...layout,
        noiseStdDevUnits: noiseStdDevUnits(planned.max_participants, shareVariance),
      }),
    },
    privacy: {
      ...planned.privacy,
      clip_norm: requestNorm(layout),
      noise_variance_numerator: shareVariance.numerator,
      noise_variance_denominator: shareVariance.denominator,
      sampling_ppm: samplingPpm,
    },
  };
  const config = { ...terms, v: getRoundVersion(terms) };
  const announcement = signDocument(roundConfigMessage, view.fleet, config, context.identity.secretKey);
  // The coordinator trusts its own journal, so the commit does not check the policy.
  const { key } = verifyAnnouncement(view, epoch, announcement);
  coordinator.commit({ events: [{ type: 'round-announced', announcement }], reply: undefined });
  return { key, config };
}
