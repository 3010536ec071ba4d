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
import { type ClusterPolicy, type FieldSpec, type FleetPolicy, type RoundConfig, SecaggError } from '@secagg/schema';
import { countsLatencies, omitLatencyCount, type PrivacyUnit } from '@secagg/schema/internal';
import { ensure } from '../checks/check';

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

const unitProblem = (unit: string): string => `verified inputs require the privacy unit request, got ${unit}`;
const suiteProblem = (suites: string): string => `verified inputs require the suite pad, got ${suites}`;

/** Throws `policy` unless the round verifies inputs exactly if the policy requires it, and within the policy's limits. */
export function checkInputTerms({ verified_inputs: required }: ClusterPolicy, config: RoundConfig): void {
  const { round, layout, privacy, suite } = config;
  const allow = (isAllowed: boolean, problem: string): void =>
    ensure('policy.verified_inputs', isAllowed, 'policy', `round ${round}: ${problem}`, { round });
  const terms = readInputTerms(config);
  if (!required) return allow(!terms, 'it verifies inputs, which the policy does not enable for this cluster');
  if (!terms) return allow(false, 'the policy requires verified inputs, but the round does not verify them');
  allow(privacy.unit === 'request', unitProblem(privacy.unit));
  allow(suite === 'pad', suiteProblem(suite));
  allow(!countsLatencies(layout.fields), 'verified inputs do not support the field latency_samples');
  const [requests, maxRequests] = [layout.max_requests_per_router, required.max_requests_per_router];
  allow(requests <= maxRequests, `expected at most ${maxRequests} requests per router, got ${requests}`);
  const maxScored = Math.min(requests, required.max_scored_per_router);
  allow(
    terms.maxScored <= maxScored,
    `expected at most ${maxScored} scored requests per router, got ${terms.maxScored}`,
  );
  const problem = findTermsProblem(terms);
  if (problem) return allow(false, problem);
  const bits = verifiedWordBits(terms);
  allow(layout.word_bits >= bits, `valid contributions need words of ${bits} bits, got ${layout.word_bits}`);
  const norm = verifiedRequestNorm(terms);
  allow(privacy.clip_norm >= norm, `the limit on scores needs a clip norm of ${norm}, got ${privacy.clip_norm}`);
}

interface InputPlan {
  readonly keys: readonly string[];
  readonly fields: readonly FieldSpec[];
  readonly vector?: object;
  readonly maxRequestsPerRouter: number;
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

/** The share of the 1 GB limit on a stored transcript that ciphertexts and their headers may use. */
const MAX_CONTRIBUTIONS_BYTES = 800_000_000;
const HEADER_BYTES = 4096;

/**
 * Adapts a plan to a policy that requires verified inputs, or returns undefined if the policy does not.
 * @throws SecaggError `invalid` if the plan is for vectors, or its privacy unit or suite does not support them.
 */
export function planInputs(
  { suites }: Pick<FleetPolicy, 'suites'>,
  { verified_inputs: limits }: ClusterPolicy,
  plan: InputPlan,
): PlannedInputs | undefined {
  if (!limits) return undefined;
  if (plan.vector)
    throw new SecaggError('invalid', 'verified inputs do not support vector clusters', { path: 'vector' });
  const { unit } = plan.privacy;
  if (unit !== 'request') throw new SecaggError('invalid', unitProblem(unit), { path: 'privacy.unit' });
  const offered = plan.suite ? [plan.suite] : suites;
  if (!offered.includes('pad')) throw new SecaggError('invalid', suiteProblem(offered.join(', ')), { path: 'suite' });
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
      const bits = verifiedWordBits(terms);
      const { ciphertextBytes } = InputProofs.create(terms, committee, bits).cipher;
      const capacity = Math.floor(MAX_CONTRIBUTIONS_BYTES / (ciphertextBytes + HEADER_BYTES));
      if (maxParticipants <= capacity) return bits;
      const problem = `a transcript can store ${capacity} contributions with proofs of this size, got ${maxParticipants}`;
      throw new SecaggError('invalid', problem, { path: 'maxParticipants' });
    },
  };
}

/**
 * Returns the amount by which truncating the noise of this many contributions increases delta, or 0 if the round does
 * not verify inputs.
 */
export const truncationDelta = (config: RoundConfig, epsilon: number, contributions: number): number =>
  config.verified_inputs ? (1 + Math.exp(epsilon)) * contributions * TRUNCATION_PROBABILITY : 0;

/**
 * Returns how far a sum of this many valid contributions can be from a sum of requests, in the Euclidean norm. Returns
 * undefined if the round does not verify inputs.
 */
export function provenDeviation(config: RoundConfig, contributions: number): number | undefined {
  const terms = readInputTerms(config);
  return terms && contributions * offsetBounds(terms).norm;
}
