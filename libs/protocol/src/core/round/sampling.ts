/**
 * The rules for sampled rounds, which contain only secretly drawn requests (docs/design/annex.md, "Sampled rounds").
 *
 * A sampled Gaussian has no useful zCDP bound, so a round is charged one rho that covers every real Rényi order up to
 * 12. Covering only integer orders would change the meaning of signed budgets, and one total per order would need a
 * migration of every ledger.
 */
import { type Budget, rhoToBudgetUnits, rhoToEpsilon } from '@secagg/dp-noise';
import {
  coversSampledRounds,
  sampledEpsilon,
  sampledWindowEpsilon,
  unamplifiedRho,
  unitsToRho,
} from '@secagg/dp-noise/internal';
import { type ClusterPolicy, type RoundConfig } from '@secagg/schema';
import {
  SAMPLED_ROUND_VERSION,
  type PrivacyUnit,
  TRIAL_SAMPLING_PPM,
  findConflict,
  getModes,
} from '@secagg/schema/internal';
import { allowsVersion, type FleetView } from '../fleet/fleet-view';
import { clusterBudget, type RouterLimits, type SampledRounds } from './budget';
import { checkModes } from './modes';
import {
  createPolicyCheck,
  getSampling,
  PPM,
  unamplifiedUnits,
  withNoise,
  withPrivacyErrors,
  worstCaseRho,
} from './privacy';

/** A larger delta would let a coordinator announce less noise for the same charge. */
const MIN_DELTA_INVERSE = 1_000_000;

export const allowsSampledRounds = (view: Pick<FleetView, 'policy'>): boolean =>
  allowsVersion(view, SAMPLED_ROUND_VERSION);

const SMALL_BUDGET =
  'the budget of the window is too small for the analysis of sampled rounds (at delta 1e-6, it needs epsilon 2.1)';

const isCovered = ({ units, protects }: Budget, delta: number): boolean =>
  protects === 'event' || coversSampledRounds(unitsToRho(units), delta);

/** Returns the reason that a round with these terms cannot be sampled, or undefined if it can. */
export function findSamplingObstacle(
  policy: ClusterPolicy,
  terms: { readonly unit: PrivacyUnit; readonly hasNoise: boolean; readonly deltaInverse: number },
): string | undefined {
  const conflict = findConflict(getModes({ ...policy, privacy: terms, sampled: true }), 'sampled', 'pairs');
  if (conflict) return conflict;
  if (!terms.hasNoise) return 'sampled rounds require noise';
  if (terms.deltaInverse < MIN_DELTA_INVERSE) return 'sampled rounds require a delta of at most 1e-6';
  return isCovered(clusterBudget(policy), 1 / terms.deltaInverse) ? undefined : SMALL_BUDGET;
}

/** Throws `policy` if a sampled round violates the rules that every party checks. */
export function checkSampling(policy: ClusterPolicy, config: RoundConfig): void {
  if (!getSampling(config)) return;
  const { unit, delta_inverse: deltaInverse } = config.privacy;
  checkModes('policy.sampling', config, 'sampled');
  const obstacle = findSamplingObstacle(policy, { unit, hasNoise: withNoise(config), deltaInverse });
  createPolicyCheck(config)('policy.sampling', obstacle === undefined, obstacle ?? '');
}

/** Throws `policy` if the charge of a sampled round understates its cost, or the router does not accept that cost. */
export function checkOwnSampling(config: RoundConfig, { sampling: own }: RouterLimits, budget: Budget): void {
  const announced = getSampling(config);
  if (!announced) return;
  const rejectUnless = (isMet: boolean, problem: string): void =>
    createPolicyCheck(config)('limits.sampling', isMet, problem);
  if (!own) return rejectUnless(false, 'this router does not accept sampled rounds');
  const rate = own.ppm / PPM;
  rejectUnless(
    announced.rate >= rate,
    `the announced sampling rate ${announced.rate} is below this router's rate of ${rate}`,
  );
  const { delta, maxDrawnEpsilon = Infinity } = own;
  const epsilon = withPrivacyErrors(() => sampledEpsilon(unitsToRho(unamplifiedUnits(config)), { rate, delta }));
  // At a smaller delta, a valid worst-case charge is not enough, because the ledger later lowers it to the actual cost.
  rejectUnless(
    delta >= announced.delta && epsilon <= rhoToEpsilon(worstCaseRho(config), delta),
    `the charge of the sampled round is valid at delta ${announced.delta}, but not at this router's delta of ${delta}`,
  );
  rejectUnless(isCovered(budget, delta), SMALL_BUDGET);
  const drawn = rhoToEpsilon(unitsToRho(unamplifiedUnits(config)), delta);
  rejectUnless(
    drawn <= maxDrawnEpsilon,
    `the sampled round has epsilon ${roundUp(drawn)} for a request that is known to be drawn, but this router's ` +
      `maxDrawnEpsilon is ${maxDrawnEpsilon}`,
  );
}

const roundUp = (epsilon: number): number => Math.ceil(epsilon * 100) / 100;

/**
 * Returns the highest epsilon that a policy allows for a request that is known to be drawn, rounded up to two decimals.
 * Returns undefined if the cluster cannot have sampled rounds.
 */
export function getDrawnEpsilonLimit(
  view: Pick<FleetView, 'policy'>,
  policy: ClusterPolicy,
  delta: number,
): number | undefined {
  const deltaInverse = Math.max(MIN_DELTA_INVERSE, policy.min_delta_inverse);
  if (!allowsSampledRounds(view) || !policy.privacy_units.includes('request')) return undefined;
  if (findSamplingObstacle(policy, { unit: 'request', hasNoise: true, deltaInverse }) !== undefined) return undefined;
  const units = getNoiseUnits(policy.max_round_rho_units, TRIAL_SAMPLING_PPM, deltaInverse);
  return roundUp(rhoToEpsilon(unitsToRho(units), delta));
}

/** Returns the cost to which a round's noise must be calibrated, so that the round is charged at most `units`. */
export const getNoiseUnits = (units: number, samplingPpm: number | undefined, deltaInverse: number): number =>
  samplingPpm === undefined
    ? units
    : rhoToBudgetUnits(unamplifiedRho(unitsToRho(units), { rate: samplingPpm / PPM, delta: 1 / deltaInverse }));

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
