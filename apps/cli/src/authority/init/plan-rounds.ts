/** Derives the layout, the noise and the schedule of a new fleet's rounds, if every router contributes to them. */
import { planNoise, rhoToBudgetUnits } from '@secagg/dp-noise';
import { costOfRound } from '@secagg/dp-noise/internal/accountant/round-cost';
import { fitSchedule, windowMs } from '@secagg/dp-noise/internal/ledger/allocation';
import { honestQuorum } from '@secagg/dp-noise/internal/mechanism/plan-noise';
import { leastColluders } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { clusterBudget } from '@secagg/protocol/internal/core/round/budget';
import { planLayout } from '@secagg/protocol/internal/core/round/planned-layout';
import { applySignedLayout } from '@secagg/protocol/internal/core/round/signed-layout';
import { type RoundConfig } from '@secagg/schema';
import { MAX_WORD_BITS } from '@secagg/schema/internal/layout/layout';
import { getAdaptiveMinimum } from '@secagg/schema/internal/layout/round-defaults';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type FleetDraft } from './fleet-draft';
import { planCost } from '../policy/first-plan';
import { getFirstInterval } from '../policy/vector-options';

export interface PlannedRounds extends Pick<RoundConfig, 'layout'> {
  readonly privacy: Omit<RoundConfig['privacy'], 'delta_inverse'>;
  readonly routers: number;
  /** The shortest period, which the policy signs. It limits the span of a signal. */
  readonly periodMs: number;
  /** The interval of the coordinator's schedule. */
  readonly scheduledMs: number;
  /** The average time between rounds. It exceeds `scheduledMs` if the budget cannot pay for every scheduled round. */
  readonly intervalMs: number;
}

/** @param draft a fleet with signed pairs and periods */
export function planRounds({ policy: { terms }, content, cost }: FleetDraft, routers: number): PlannedRounds {
  const [cluster] = terms.clusters;
  const { rho } = planCost(cluster, cost);
  const emptyPlan = { keys: [], fields: [], maxRequestsPerRouter: 0, maxParticipants: routers };
  const plan = applySignedLayout(cluster, emptyPlan);
  const { shape, dimension, clipNorm: sensitivity } = planLayout({ ...plan, privacy: { unit: 'request', rho } });

  // After its first round, the coordinator adapts the minimum to the routers that contributed.
  const minParticipants = Math.max(cluster.min_participants_per_group, getAdaptiveMinimum(routers));
  const colluders = leastColluders(terms.committee, cluster);
  const { shareVariance, worstCase } = planNoise({
    units: rhoToBudgetUnits(rho),
    sensitivity,
    dimension,
    honestQuorum: honestQuorum(minParticipants, colluders),
  });

  const scheduledMs = getFirstInterval(content);
  const { wanted, possible } = fitSchedule(clusterBudget(cluster), {
    chargeUnits: worstCase.units,
    costUnits: costOfRound({ shareVariance, sensitivity, dimension }, [routers], colluders).units,
    everyMs: scheduledMs,
  });
  return {
    routers,
    periodMs: cluster.periods?.min_ms as number,
    scheduledMs,
    intervalMs: possible >= wanted ? scheduledMs : roundUpToMinute(windowMs(cluster.budget_window_days) / possible),
    layout: { ...shape, word_bits: MAX_WORD_BITS },
    privacy: {
      unit: 'request',
      clip_norm: sensitivity,
      assumed_colluders: colluders,
      noise_variance_numerator: cluster.unsafe_no_noise ? 0 : shareVariance.numerator,
      noise_variance_denominator: shareVariance.denominator,
    },
  };
}

const roundUpToMinute = (ms: number): number => Math.ceil(ms / MINUTE_MS) * MINUTE_MS;
