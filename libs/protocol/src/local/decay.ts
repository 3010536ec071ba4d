/** The option `privacy.decay` of the high-level API, which adjusts each round's noise to the remaining budget. */
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { allocateRound } from '@secagg/dp-noise/internal/ledger/allocation';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { SecaggError } from '@secagg/schema';
import { announceRound } from '../core/coordinator/announce-round';
import { allocatedRho, createDecayAllocation } from '../core/coordinator/ledger';
import { effectiveBudget } from '../core/round/budget';
import { roundKey } from '../core/round/verified-round';
import { getClusterName } from './cluster-name';
import { type LocalRouter } from './local-router';
import { type CoordinatorKeys } from './party-keys';
import { planPeriod } from './round-period';
import { type SecureAggregationOptions } from './secure-aggregation-options';

/** @throws SecaggError `invalid` if `privacy.decay` is out of range, or if rounds have no cost. */
export function checkDecay({ privacy, unsafeNoNoise }: SecureAggregationOptions): void {
  const decay = privacy?.decay;
  if (decay === undefined) return;
  const invalid = (problem: string): SecaggError => new SecaggError('invalid', problem, { path: 'privacy.decay' });
  const { numerator, denominator } = createDecayAllocation(typeof decay === 'number' ? decay : NaN);
  if (!(numerator > 0 && numerator < denominator))
    throw invalid(`privacy.decay must be a number from 0.000001 to 0.999999, got ${typeof decay} ${String(decay)}`);
  if (unsafeNoNoise === true) throw invalid('privacy.decay conflicts with unsafeNoNoise; omit one of them');
}

/** Returns the fraction `decay` of a remaining budget, but at most `maxUnits`. The amounts are in units of 2^-40 rho. */
export const getDecayedUnits = (decay: number, remainingUnits: number, maxUnits: number): number =>
  Math.min(maxUnits, allocateRound(createDecayAllocation(decay), { remainingUnits, rounds: 0 }));

/**
 * Announces the next round, even if others are still open, and returns its key.
 * @param routers The routers in this process. If a program never calls `receiveResult`, their charges are never
 * corrected, so they have less budget left than the coordinator's ledger shows.
 * @throws SecaggError `budget_exhausted` or `policy`.
 */
export function announceNextRound(keys: CoordinatorKeys, routers: readonly LocalRouter[], nowMs: number): string {
  const { party, plan, decay } = keys;
  const cluster = getClusterName(party);
  const rho = decay === undefined ? plan.privacy.rho : chooseRho(keys, decay, routers, nowMs);
  const { startMs, roundTimeMs, recentRounds } = planPeriod(party, nowMs);
  try {
    const privacy = { ...plan.privacy, rho };
    party.commit(announceRound(party.state, party.context, { ...plan, privacy, cluster, startMs }, roundTimeMs, true));
    party.recentRounds = recentRounds;
  } catch (error) {
    const isTooNoisy = error instanceof SecaggError && error.details.privacy === 'variance_out_of_range';
    throw decay !== undefined && isTooNoisy ? createExhaustedError() : error;
  }
  return roundKey(cluster, party.state.latestRound.get(cluster) as number);
}

function chooseRho(
  { party, plan }: CoordinatorKeys,
  decay: number,
  routers: readonly LocalRouter[],
  nowMs: number,
): number {
  const [policy] = party.state.view.policy.clusters;
  const terms = {
    minParticipantsPerGroup: plan.minParticipantsPerGroup,
    assumedColluders: policy.min_assumed_colluders,
  };
  let rho = allocatedRho(party.state, policy, createDecayAllocation(decay), terms, nowMs);
  for (const { state, limits } of routers) {
    const { remainingUnits } = ledgerBalance(state.ledger, effectiveBudget(limits, policy), nowMs);
    rho = Math.min(rho, unitsToRho(getDecayedUnits(decay, remainingUnits, limits.maxRoundRhoUnits)));
  }
  if (rho === 0) throw createExhaustedError();
  return rho;
}

const createExhaustedError = (): SecaggError =>
  new SecaggError(
    'budget_exhausted',
    'the remaining privacy budget would need more noise than a round supports; choose a privacy.decay of about one ' +
      'divided by the number of rounds that the budget must last',
  );
