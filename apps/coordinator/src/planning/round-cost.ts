/**
 * Predicts the privacy cost of a cluster's next round. Costs are in budget units, each of which is 2^-40 of zCDP's rho.
 *
 * A round has three costs:
 * - The target comes from the plan. It is either fixed, or allocated from the remaining budget. The policy limits it,
 *   so that the authority can lower epsilon without access to the coordinator's configuration.
 * - The charge is booked before any contribution is sent. It assumes the worst case, in which only the minimum number
 *   of routers contribute and the assumed colluders among them add no noise. It never exceeds the target.
 * - The final cost replaces the charge once the round is published. It is lower if more routers added their noise.
 */
import { type DayTotal, type LedgerState, type NoisePlan, planNoise, rhoToBudgetUnits } from '@secagg/dp-noise';
import { costOfRound, unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { sumDays } from '@secagg/dp-noise/internal/ledger/outlook';
import { honestQuorum } from '@secagg/dp-noise/internal/mechanism/plan-noise';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { allocatedRho, clusterLedger } from '@secagg/protocol/internal/core/coordinator/ledger';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { clusterPolicy, type FleetView, leastColluders } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { clusterBudget } from '@secagg/protocol/internal/core/round/budget';
import { planLayout } from '@secagg/protocol/internal/core/round/planned-layout';
import { withPrivacyErrors } from '@secagg/protocol/internal/core/round/privacy';
import { type FleetPolicy } from '@secagg/schema';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type ClusterPlan } from '../cluster-config';
import { findCluster } from '../fleet/routers';
import { withActiveFields } from './active-fields';
import { withPeriodMinimum } from './periods';

/**
 * Returns a plan's fixed target, which is a number or an allocation of the kind `fixed`. Returns undefined if there is
 * no noise, or if the target depends on the remaining budget, in which case it never exceeds the policy's limit.
 */
export function getConfiguredUnits({ rho }: ClusterPlan['privacy']): number | undefined {
  if (rho === 'unsafe-none') return undefined;
  if (typeof rho === 'number') return rhoToBudgetUnits(rho);
  return rho.kind === 'fixed' ? rho.units : undefined;
}

/**
 * Lowers a plan's fixed target to what the policy allows for one round. A cost that the operator has requested for a
 * single round stays unchanged, so that the request is rejected instead.
 */
export function getTargetUnits(view: FleetView, { cluster, privacy }: ClusterPlan): number | undefined {
  const units = getConfiguredUnits(privacy);
  if (units === undefined || privacy.isRequested) return units;
  const policy = clusterPolicy(view, cluster);
  return Math.min(units, policy.max_round_rho_units, clusterBudget(policy).units);
}

/** Returns the plan's `rho` with the result of {@link getTargetUnits}. */
function limitTarget(view: FleetView, plan: ClusterPlan): ClusterPlan['privacy']['rho'] {
  const { rho } = plan.privacy;
  const units = getTargetUnits(view, plan);
  if (units === undefined || units === getConfiguredUnits(plan.privacy)) return rho;
  return typeof rho === 'number' ? unitsToRho(units) : { kind: 'fixed', units };
}

/**
 * Returns the number of colluders that the plan assumes, which defaults to the fewest that the policy allows. With
 * periods, an admission can raise the policy's number, so the plan's number follows it.
 */
export function getAssumedColluders(view: FleetView, plan: ClusterPlan): number {
  const { assumedColluders: planned } = plan.privacy;
  if (planned === undefined) return leastColluders(view.policy.committee, clusterPolicy(view, plan.cluster));
  const policy = findCluster(view, plan.cluster);
  return policy?.periods ? Math.max(planned, policy.min_assumed_colluders) : planned;
}

/**
 * Returns the plan with the target of its next round filled in, ready to be announced.
 * @throws SecaggError `budget_exhausted` if the allocation is used up, or `policy` if the cluster is unknown
 */
export function withTargetCost(state: CoordinatorState, given: ClusterPlan, nowMs: number): Omit<RoundPlan, 'round'> {
  const plan = withPeriodMinimum(state.view, given);
  const { expectedParticipants, ...privacy } = plan.privacy;
  if (privacy.assumedColluders !== undefined) privacy.assumedColluders = getAssumedColluders(state.view, plan);
  const target = limitTarget(state.view, plan);
  // A number and 'unsafe-none' are announced as they are. An object is a rule that allocates the target. Even the rule
  // `fixed` goes through `allocatedRho`, which checks the remaining budget and applies the policy's limit.
  if (typeof target !== 'object') return { ...plan, privacy: { ...privacy, rho: target } };

  const policy = clusterPolicy(state.view, plan.cluster);
  const assumedColluders = getAssumedColluders(state.view, plan);
  const { minParticipantsPerGroup } = plan;
  const participation = { minParticipantsPerGroup, assumedColluders, expectedParticipants };
  const rho = allocatedRho(state, policy, target, participation, nowMs);
  return { ...plan, privacy: { ...privacy, assumedColluders, rho } };
}

export interface RoundNoise {
  /** The largest L2 norm by which one privacy unit can change the sum. */
  readonly sensitivity: number;
  readonly dimension: number;
  /** The variance of the noise that each router adds to each word. */
  readonly shareVariance: NoisePlan['shareVariance'];
  readonly chargeUnits: number;
}

/**
 * Calibrates each router's noise so that the charge does not exceed the target.
 * @throws SecaggError if the sampler supports no such noise
 */
export function planRoundNoise(plan: ClusterPlan, targetUnits: number, colluders: number): RoundNoise {
  const { dimension, clipNorm: sensitivity } = planLayout(plan);
  return withPrivacyErrors(() => {
    const { shareVariance, worstCase } = planNoise({
      units: targetUnits,
      sensitivity,
      honestQuorum: honestQuorum(plan.minParticipantsPerGroup, colluders),
      dimension,
    });
    return { sensitivity, dimension, shareVariance, chargeUnits: worstCase.units };
  });
}

interface EstimatedCost {
  readonly chargeUnits: number;
  /** The expected final cost. */
  readonly costUnits: number;
}

/** The number and the total final cost of a ledger's settled rounds, by day. */
type SettledDays = LedgerState['settled'];

/**
 * Computes the charge of a round with the given target, and estimates its final cost.
 *
 * The estimate is the average of recent rounds. The plan may have changed since then, so the average is limited to the
 * range between the cost of a full round and the charge. Without any history, the estimate assumes the expected number
 * of participants, which defaults to the minimum.
 */
export function estimateCost(
  view: FleetView,
  given: ClusterPlan,
  targetUnits: number,
  settled: SettledDays = new Map(),
): EstimatedCost {
  const plan = withPeriodMinimum(view, given);
  const { privacy, minParticipantsPerGroup: minParticipants, maxParticipants } = plan;
  const colluders = getAssumedColluders(view, plan);
  const { chargeUnits, ...noise } = planRoundNoise(withActiveFields(view, plan), targetUnits, colluders);

  const computeFinalCost = (participants: number): number =>
    withPrivacyErrors(() => {
      const groupSize = Math.max(minParticipants, participants);
      return costOfRound(noise, [groupSize], colluders).units;
    });

  const recent = sumDays(listRecentDays(settled));
  if (recent.rounds === 0)
    return { chargeUnits, costUnits: computeFinalCost(privacy.expectedParticipants ?? minParticipants) };
  const averageUnits = Math.ceil(recent.units / recent.rounds);
  const fullRoundUnits = computeFinalCost(maxParticipants);
  return { chargeUnits, costUnits: Math.min(chargeUnits, Math.max(fullRoundUnits, averageUnits)) };
}

/** The number of days with rounds from which the final cost is estimated. */
const RECENT_DAYS = 7;

function listRecentDays(settled: SettledDays): DayTotal[] {
  const latestFirst = [...settled].sort(([day], [otherDay]) => otherDay - day);
  return latestFirst.slice(0, RECENT_DAYS).map(([, total]) => total);
}

/** An estimate with its inputs. Both inputs are replaced when they change, so they can be compared by identity. */
interface CachedEstimate {
  readonly policy: FleetPolicy;
  readonly settled: SettledDays;
  readonly cost: EstimatedCost | undefined;
}

const cachedEstimates = new WeakMap<ClusterPlan, CachedEstimate>();

/**
 * Returns the cost of the next round of a plan with a fixed target. Returns undefined for any other plan, and if the
 * plan is infeasible, which is reported when the round starts. The result is cached until the plan, the policy or the
 * ledger changes.
 */
export function estimateNextCost(state: CoordinatorState, plan: ClusterPlan): EstimatedCost | undefined {
  const { policy } = state.view;
  const { settled } = clusterLedger(state, plan.cluster);
  const cached = cachedEstimates.get(plan);
  if (cached?.policy === policy && cached.settled === settled) return cached.cost;

  const cost = unlessRefused(() => {
    const targetUnits = getTargetUnits(state.view, plan);
    return targetUnits === undefined ? undefined : estimateCost(state.view, plan, targetUnits, settled);
  });
  cachedEstimates.set(plan, { policy, settled, cost });
  return cost;
}
