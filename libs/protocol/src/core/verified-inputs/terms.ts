/**
 * Plans and checks the terms of a round with verified inputs (docs/design/verified-inputs.md). This directory connects
 * the proof system in libs/crypto to the protocol. Rounds without `verified_inputs` do not depend on it.
 */
import {
  coarsenFields,
  findTermsProblem,
  InputProofs,
  type InputTerms,
  offsetBounds,
  type ProofCommittee,
  TRUNCATION_PROBABILITY,
  verifiedRequestNorm,
  verifiedWordBits,
} from '@secagg/crypto';
import { getPairTruncationProbability } from '@secagg/crypto/internal';
import {
  type ClusterPolicy,
  type FieldSpec,
  type FleetPolicy,
  requestNorm,
  type RoundConfig,
  SecaggError,
} from '@secagg/schema';
import {
  countsLatencies,
  omitLatencyCount,
  type PrivacyUnit,
  describeConflict,
  getModes,
  listConflicts,
  type Mode,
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

/** The field of a plan that selects each mode that proofs exclude. */
const PLAN_FIELDS: Partial<Record<Mode, string>> = { vectors: 'vector', otherUnit: 'privacy.unit', lattice: 'suite' };

const requiresProofs = ({ verified_inputs, layout }: ClusterPolicy): boolean =>
  verified_inputs !== undefined || layout?.pairs?.proofs === true;

/** Throws `policy` unless the round verifies inputs exactly if the policy requires it, and within the policy's limits. */
export function checkInputTerms(policy: ClusterPolicy, config: RoundConfig): void {
  const limits = policy.verified_inputs;
  const { round, layout, privacy } = config;
  const rejectUnless = (isAllowed: boolean, problem: string): void =>
    ensure('policy.verified_inputs', isAllowed, 'policy', `round ${round}: ${problem}`, { round });
  const terms = readInputTerms(config);
  if (!requiresProofs(policy))
    return rejectUnless(!terms, 'it verifies inputs, which the policy does not enable for this cluster');
  if (!terms) return rejectUnless(false, 'the policy requires verified inputs, but the round does not verify them');
  checkModes('policy.verified_inputs', config, 'verified', 'proofs');
  const requests = layout.max_requests_per_router;
  const scored = terms.maxScored;
  if (limits) {
    rejectUnless(!countsLatencies(layout.fields), 'verified inputs do not support the field latency_samples');
    const maxRequests = limits.max_requests_per_router;
    rejectUnless(requests <= maxRequests, `expected at most ${maxRequests} requests per router, got ${requests}`);
    const maxScored = Math.min(requests, limits.max_scored_per_router);
    rejectUnless(scored <= maxScored, `expected at most ${maxScored} scored requests per router, got ${scored}`);
  } else rejectUnless(scored === requests, `signed pairs have no limit on scores: expected ${requests}, got ${scored}`);
  const problem = findTermsProblem(terms);
  if (problem) return rejectUnless(false, problem);
  const bits = verifiedWordBits(terms);
  rejectUnless(layout.word_bits >= bits, `valid contributions need words of ${bits} bits, got ${layout.word_bits}`);
  if (!limits) return;
  const norm = verifiedRequestNorm(terms);
  rejectUnless(privacy.clip_norm >= norm, `the limit on scores needs a clip norm of ${norm}, got ${privacy.clip_norm}`);
}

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
  readonly clipNorm: number;
  readonly announced: NonNullable<RoundConfig['verified_inputs']>;
  /**
   * Returns the smallest word size for the given noise.
   * @throws SecaggError `invalid` if the round exceeds a limit of the proof system, or its transcript is too large.
   */
  wordBits(variance: InputTerms['variance'], committee: ProofCommittee): number;
}

/** Signed pairs retain their fields and limits. `planRound` fits the participants, because it knows the roster. */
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
 * @throws SecaggError `invalid` if the plan is for vectors, or its privacy unit or suite does not support them.
 */
export function planInputs(
  { suites }: Pick<FleetPolicy, 'suites'>,
  policy: ClusterPolicy,
  plan: InputPlan,
): PlannedInputs | undefined {
  if (!requiresProofs(policy)) return undefined;
  const { vectors, otherUnit, lattice } = getModes({ ...plan, suites });
  const { layout: hasLayout, verified, proofs } = getModes(policy);
  const conflict = listConflicts({ layout: hasLayout, verified, proofs, vectors, otherUnit, lattice }).at(0);
  if (conflict) throw new SecaggError('invalid', describeConflict(conflict), { path: PLAN_FIELDS[conflict.excluded] });
  const limits = policy.verified_inputs;
  if (!limits) return planPairInputs(plan);
  const fields = coarsenFields(omitLatencyCount(plan.fields));
  const maxRequests = Math.min(plan.maxRequestsPerRouter, limits.max_requests_per_router);
  const maxScored = Math.min(maxRequests, limits.max_scored_per_router);
  const { keys, maxParticipants } = plan;
  const layout = { keys: [...keys], fields, max_requests_per_router: maxRequests, max_participants: maxParticipants };
  return {
    changes: { fields, maxRequestsPerRouter: maxRequests, suite: 'pad' },
    clipNorm: verifiedRequestNorm({ layout, maxScored }),
    announced: { max_scored_per_router: maxScored },
    wordBits(variance, committee) {
      const terms = { layout, maxScored, variance };
      fitParticipants(terms, committee, maxParticipants);
      return verifiedWordBits(terms);
    },
  };
}

/**
 * Returns the amount by which truncating the noise of this many contributions increases delta, or 0 if the round does
 * not verify inputs.
 */
export function truncationDelta(config: RoundConfig, epsilon: number, contributions: number): number {
  if (!config.verified_inputs) return 0;
  const hasPairs = config.layout.max_requests_per_pair !== undefined;
  const probability = hasPairs ? getPairTruncationProbability(config.layout) : TRUNCATION_PROBABILITY;
  return (1 + Math.exp(epsilon)) * contributions * probability;
}

/**
 * Returns how far a sum of this many valid contributions can be from a sum of requests, in the Euclidean norm. Returns
 * undefined if the round does not verify inputs.
 */
export function provenDeviation(config: RoundConfig, contributions: number): number | undefined {
  const terms = readInputTerms(config);
  return terms && contributions * offsetBounds(terms).norm;
}
