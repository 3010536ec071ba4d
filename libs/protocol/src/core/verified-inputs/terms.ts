/**
 * Plans and checks the terms of a round with verified inputs (docs/design/verified-inputs.md). In such a round, each
 * router proves a statement about its encrypted vector. The terms are the values of the announcement that determine
 * this statement: the layout, the limit on requests with a quality score, and the variance of the noise.
 *
 * A policy with `layout.pairs.proofs` requires them. Stored rounds can instead have limits per router, which
 * ../../stored-rounds/router-limits.ts checks.
 *
 * This directory connects the proof system in libs/crypto to the protocol. Rounds without `verified_inputs` do not
 * depend on it.
 */
import { offsetBounds, TRUNCATION_PROBABILITY } from '@secagg/crypto/internal/stored-rounds/router-bounds';
import { type InputTerms } from '@secagg/crypto/internal/verified-inputs/bounds';
import { getPairTruncationProbability } from '@secagg/crypto/internal/verified-inputs/pair-ranges';
import { InputProofs, type ProofCommittee } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { findTermsProblem, verifiedWordBits } from '@secagg/crypto/internal/verified-inputs/terms';
import { type ClusterPolicy, type FieldSpec, type FleetPolicy, type RoundConfig, SecaggError } from '@secagg/schema';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import { describeConflict, getModes, listConflicts, type Mode } from '@secagg/schema/internal/modes';
import { listRouterLimitChecks } from '../../stored-rounds/router-limits';
import { ensure } from '../checks/check';
import { checkModes } from '../round/modes';

/** Returns the terms of the round's statement, or undefined if the round does not verify inputs. */
export const readInputTerms = ({ verified_inputs, layout, privacy }: RoundConfig): InputTerms | undefined =>
  verified_inputs && {
    layout,
    maxScored: verified_inputs.max_scored_per_router,
    variance: { numerator: privacy.noise_variance_numerator, denominator: privacy.noise_variance_denominator },
  };

/** Returns the round's proof system, or undefined if the round does not verify inputs. */
export function createProofs(config: RoundConfig, committee: ProofCommittee): InputProofs | undefined {
  const terms = readInputTerms(config);
  return terms && InputProofs.create(terms, committee, config.layout.word_bits);
}

/** Proofs exclude these modes. An error's `path` names the field of the plan that selected the mode. */
const PLAN_FIELDS: Partial<Record<Mode, string>> = { vectors: 'vector', otherUnit: 'privacy.unit', lattice: 'suite' };

const requiresProofs = ({ verified_inputs, layout }: ClusterPolicy): boolean =>
  verified_inputs !== undefined || layout?.pairs?.proofs === true;

/**
 * Checks an announced round against the cluster's policy. The numbers of the checks refer to
 * docs/design/verified-inputs.md, "Checks of an announcement".
 *
 * @throws SecaggError `policy` if the round omits the required proofs, adds proofs that the policy does not enable, or
 * exceeds a limit of the policy or of the proof system.
 */
export function checkInputTerms(policy: ClusterPolicy, config: RoundConfig): void {
  const { round, layout } = config;
  // Both functions throw, unless an adversary test has disabled this check (see ../checks/check.ts).
  const rejectUnless = (isAllowed: boolean, problem: string): void =>
    ensure('policy.verified_inputs', isAllowed, 'policy', `round ${round}: ${problem}`, { round });
  const reject = (problem: string): void => rejectUnless(false, problem);
  const terms = readInputTerms(config);

  // Check 1: the round verifies inputs if and only if the policy requires it.
  if (!requiresProofs(policy))
    return rejectUnless(!terms, 'it verifies inputs, which the policy does not enable for this cluster');
  if (!terms) return reject('the policy requires verified inputs, but the round does not verify them');

  if (policy.verified_inputs) {
    for (const [isMet, problem] of listRouterLimitChecks(policy.verified_inputs, config, terms))
      rejectUnless(isMet, problem);
  } else {
    // Check 2: the suite is `pad`. The check of the signed layout has already required the privacy unit `request`.
    checkModes('policy.verified_inputs', config, 'proofs');
    // Check 3: the announcement adds no limit on a router's scores.
    const requests = layout.max_requests_per_router;
    const scored = terms.maxScored;
    rejectUnless(scored === requests, `signed pairs have no limit on scores: expected ${requests}, got ${scored}`);
  }

  // Checks 4 to 6: the proof system supports these fields and this size, and no sum of valid contributions wraps around.
  const problem = findTermsProblem(terms);
  if (problem) return reject(problem);
  const bits = verifiedWordBits(terms);
  rejectUnless(layout.word_bits >= bits, `valid contributions need words of ${bits} bits, got ${layout.word_bits}`);
}

/** The parts of the coordinator's plan for a round that proofs depend on. */
interface InputPlan {
  readonly keys: readonly string[];
  readonly fields: readonly FieldSpec[];
  readonly vector?: object;
  readonly maxRequestsPerRouter: number;
  readonly maxRequestsPerPair?: number;
  readonly pairMinimum?: RoundConfig['layout']['pair_minimum'];
  readonly maxParticipants: number;
  readonly suite?: RoundConfig['suite'];
  readonly privacy: { readonly unit: PrivacyUnit };
}

export interface PlannedInputs {
  /** The value of `verified_inputs` in the announcement. */
  readonly announced: NonNullable<RoundConfig['verified_inputs']>;
  /** The only suite that supports proofs. */
  readonly suite: 'pad';
  /**
   * Returns the smallest word size for the given noise.
   * @throws SecaggError `invalid` if the round exceeds a limit of the proof system.
   */
  wordBits(variance: InputTerms['variance']): number;
}

/**
 * Plans a round's proofs, or returns undefined unless the policy signs pairs with proofs. This function does not check
 * that the contributions fit in a transcript. `planRound` does, because it knows the number of routers on the roster.
 * @param plan The plan must already have the signed keys, fields and limits.
 * @throws SecaggError `invalid` if the plan is for vectors, or its privacy unit or suite does not support proofs.
 */
export function planInputs(
  { suites }: Pick<FleetPolicy, 'suites'>,
  policy: ClusterPolicy,
  plan: InputPlan,
): PlannedInputs | undefined {
  if (!policy.layout?.pairs?.proofs) return undefined;

  // Reject a plan that selects a mode which the policy excludes (docs/reference/rounds.md, "Conflicting modes").
  const { vectors, otherUnit, lattice } = getModes({ ...plan, suites });
  const conflict = listConflicts({ layout: true, proofs: true, vectors, otherUnit, lattice }).at(0);
  if (conflict) throw new SecaggError('invalid', describeConflict(conflict), { path: PLAN_FIELDS[conflict.excluded] });

  const { maxRequestsPerRouter } = plan;
  const layout = {
    keys: [...plan.keys],
    fields: [...plan.fields],
    max_requests_per_router: maxRequestsPerRouter,
    max_requests_per_pair: plan.maxRequestsPerPair,
    pair_minimum: plan.pairMinimum,
    max_participants: plan.maxParticipants,
  };
  return {
    announced: { max_scored_per_router: maxRequestsPerRouter },
    suite: 'pad',
    wordBits(variance) {
      const terms = { layout, maxScored: maxRequestsPerRouter, variance };
      const problem = findTermsProblem(terms);
      if (problem) throw new SecaggError('invalid', problem);
      return verifiedWordBits(terms);
    },
  };
}

/**
 * Returns the amount by which truncating the noise of this many contributions increases delta, or 0 if the round does
 * not verify inputs. A proof bounds the noise, so a router draws its noise again in the rare case that the noise
 * exceeds the bounds. The formula is from docs/design/verified-inputs.md, "Truncated noise".
 */
export function computeTruncationDelta(config: RoundConfig, epsilon: number, contributions: number): number {
  if (!config.verified_inputs) return 0;
  const hasPairs = config.layout.max_requests_per_pair !== undefined;
  const redrawProbability = hasPairs ? getPairTruncationProbability(config.layout) : TRUNCATION_PROBABILITY;
  return (1 + Math.exp(epsilon)) * contributions * redrawProbability;
}

/**
 * Returns how far the sum of a stored round with limits per router can be from a sum of requests, in the Euclidean norm.
 * Returns undefined if the round does not verify inputs. The auditor allows this deviation when it checks that a sum is
 * plausible (docs/design/verified-inputs.md, "Auditing").
 */
export function computeProvenDeviation(config: RoundConfig, contributions: number): number | undefined {
  const terms = readInputTerms(config);
  return terms && contributions * offsetBounds(terms).norm;
}
