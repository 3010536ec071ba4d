/**
 * Plans and checks the terms of a round with verified inputs (docs/design/verified-inputs.md). In such a round, each
 * router proves a statement about its encrypted vector. The terms are the values of the announcement that determine
 * this statement: the layout, the limit on requests with a quality score, and the variance of the noise.
 *
 * A cluster's policy can require one of two statements:
 *
 * - If the policy has `verified_inputs`, the statement limits the requests per router ("The statement").
 * - If the policy has `layout.pairs.proofs`, the statement limits the requests per model–task pair ("The statement for
 *   signed pairs").
 *
 * This directory connects the proof system in libs/crypto to the protocol. Rounds without `verified_inputs` do not
 * depend on it.
 */
import {
  coarsenFields,
  findTermsProblem,
  getPairTruncationProbability,
  InputProofs,
  type InputTerms,
  offsetBounds,
  type ProofCommittee,
  TRUNCATION_PROBABILITY,
  verifiedRequestNorm,
  verifiedWordBits,
} from '@secagg/crypto/internal';
import { type ClusterPolicy, type FieldSpec, type FleetPolicy, type RoundConfig, SecaggError } from '@secagg/schema';
import {
  describeConflict,
  getModes,
  listConflicts,
  type Mode,
  omitLatencyCount,
  type PrivacyUnit,
  requestNorm,
} from '@secagg/schema/internal';
import { ensure } from '../checks/check';
import { checkModes } from '../round/modes';
import { fitParticipants } from './capacity';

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
 * docs/design/annex.md, "Checks with limits per router". Signed pairs have checks with the same numbers in
 * docs/design/verified-inputs.md, "Checks of an announcement".
 *
 * @throws SecaggError `policy` if the round omits the required proofs, adds proofs that the policy does not enable, or
 * exceeds a limit of the policy or of the proof system.
 */
export function checkInputTerms(policy: ClusterPolicy, config: RoundConfig): void {
  const routerLimits = policy.verified_inputs;
  const { round, layout, privacy } = config;
  // Both functions throw, unless an adversary test has disabled this check (see ../checks/check.ts).
  const rejectUnless = (isAllowed: boolean, problem: string): void =>
    ensure('policy.verified_inputs', isAllowed, 'policy', `round ${round}: ${problem}`, { round });
  const reject = (problem: string): void => rejectUnless(false, problem);
  const terms = readInputTerms(config);

  // Check 1: the round verifies inputs if and only if the policy requires it.
  if (!requiresProofs(policy))
    return rejectUnless(!terms, 'it verifies inputs, which the policy does not enable for this cluster');
  if (!terms) return reject('the policy requires verified inputs, but the round does not verify them');

  // Check 2: the privacy unit is `request`, and the suite is `pad`.
  checkModes('policy.verified_inputs', config, 'verified', 'proofs');

  // Check 3: the announced limits are within those of the policy. A policy for signed pairs has no limits per router.
  const requests = layout.max_requests_per_router;
  const scored = terms.maxScored;
  if (routerLimits) {
    const maxRequests = routerLimits.max_requests_per_router;
    rejectUnless(requests <= maxRequests, `expected at most ${maxRequests} requests per router, got ${requests}`);
    const maxScored = Math.min(requests, routerLimits.max_scored_per_router);
    rejectUnless(scored <= maxScored, `expected at most ${maxScored} scored requests per router, got ${scored}`);
  } else {
    rejectUnless(scored === requests, `signed pairs have no limit on scores: expected ${requests}, got ${scored}`);
  }

  // Checks 4 to 6: the proof system supports these fields and this size, and no sum of valid contributions wraps around.
  const problem = findTermsProblem(terms);
  if (problem) return reject(problem);
  const bits = verifiedWordBits(terms);
  rejectUnless(layout.word_bits >= bits, `valid contributions need words of ${bits} bits, got ${layout.word_bits}`);

  // Check 7 applies only to limits per router. Removing one scored request can admit the score of another request, so
  // the clip norm must cover both changes (docs/design/annex.md, "Selecting requests").
  if (!routerLimits) return;
  const norm = verifiedRequestNorm(terms);
  rejectUnless(privacy.clip_norm >= norm, `the limit on scores needs a clip norm of ${norm}, got ${privacy.clip_norm}`);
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
  /** The values that replace those of the plan. */
  readonly changes: Pick<InputPlan, 'fields' | 'maxRequestsPerRouter' | 'suite'>;
  // The sensitivity for which the round's noise is planned.
  readonly clipNorm: number;
  // The value of `verified_inputs` in the announcement.
  readonly announced: NonNullable<RoundConfig['verified_inputs']>;
  /**
   * Returns the smallest word size for the given noise.
   * @throws SecaggError `invalid` if the round exceeds a limit of the proof system, or its transcript is too large.
   */
  wordBits(variance: InputTerms['variance'], committee: ProofCommittee): number;
}

/**
 * Plans the proofs for signed pairs (docs/design/verified-inputs.md, "The statement for signed pairs"). The fields
 * retain their resolution, and scores have no separate limit.
 *
 * This function does not check that the contributions fit in a transcript. `planRound` does, because it knows the
 * number of routers on the roster.
 */
function planPairInputs(plan: InputPlan): PlannedInputs {
  const { fields, maxRequestsPerRouter } = plan;
  const layout = {
    keys: [...plan.keys],
    fields: [...fields],
    max_requests_per_router: maxRequestsPerRouter,
    max_requests_per_pair: plan.maxRequestsPerPair,
    pair_minimum: plan.pairMinimum,
    max_participants: plan.maxParticipants,
  };
  return {
    changes: { fields, maxRequestsPerRouter, suite: 'pad' },
    clipNorm: requestNorm(layout),
    announced: { max_scored_per_router: maxRequestsPerRouter },
    wordBits(variance) {
      const terms = { layout, maxScored: maxRequestsPerRouter, variance };
      const problem = findTermsProblem(terms);
      if (problem) throw new SecaggError('invalid', problem);
      return verifiedWordBits(terms);
    },
  };
}

/**
 * Adapts a plan to a policy that requires verified inputs, or returns undefined if the policy does not.
 * @param plan If the policy signs pairs, the plan must already have the signed keys, fields and limits.
 * @throws SecaggError `invalid` if the plan is for vectors, or its privacy unit or suite does not support proofs.
 */
export function planInputs(
  { suites }: Pick<FleetPolicy, 'suites'>,
  policy: ClusterPolicy,
  plan: InputPlan,
): PlannedInputs | undefined {
  if (!requiresProofs(policy)) return undefined;

  // Reject a plan that selects a mode which the policy excludes (docs/reference/rounds.md, "Conflicting modes").
  const { vectors, otherUnit, lattice } = getModes({ ...plan, suites });
  const { layout: hasLayout, verified, proofs } = getModes(policy);
  const conflict = listConflicts({ layout: hasLayout, verified, proofs, vectors, otherUnit, lattice }).at(0);
  if (conflict) throw new SecaggError('invalid', describeConflict(conflict), { path: PLAN_FIELDS[conflict.excluded] });

  const routerLimits = policy.verified_inputs;
  if (!routerLimits) return planPairInputs(plan);

  // The statement with limits per router does not support `latency_samples`. Coarser fields make its proof shorter
  // (docs/design/annex.md, "Resolution").
  const fields = coarsenFields(omitLatencyCount(plan.fields));
  const maxRequests = Math.min(plan.maxRequestsPerRouter, routerLimits.max_requests_per_router);
  const maxScored = Math.min(maxRequests, routerLimits.max_scored_per_router);
  const { keys, maxParticipants } = plan;
  const layout = { keys: [...keys], fields, max_requests_per_router: maxRequests, max_participants: maxParticipants };
  return {
    changes: { fields, maxRequestsPerRouter: maxRequests, suite: 'pad' },
    clipNorm: verifiedRequestNorm({ layout, maxScored }),
    announced: { max_scored_per_router: maxScored },
    wordBits(variance, committee) {
      const terms = { layout, maxScored, variance };
      // Every planned participant is required, so this call throws instead of lowering their number.
      fitParticipants(terms, committee, maxParticipants);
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
 * Returns how far a sum of this many valid contributions can be from a sum of requests, in the Euclidean norm. Returns
 * undefined if the round does not verify inputs. The auditor allows this deviation when it checks that a sum is
 * plausible (docs/design/verified-inputs.md, "Auditing").
 */
export function computeProvenDeviation(config: RoundConfig, contributions: number): number | undefined {
  const terms = readInputTerms(config);
  return terms && contributions * offsetBounds(terms).norm;
}
