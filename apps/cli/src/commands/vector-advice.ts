/** Predicts the accuracy of a vector cluster, and warns about plans that cannot work. */
import { rhoToEpsilon, unitsToRho } from '@secagg/dp-noise';
import { type PolicyTerms } from '@secagg/protocol';
import { isCheaperThanPad } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { DAY_MS } from '../authority';
import { type VectorSettings } from './vector-options';

/** These values are the defaults of a node's `prepareMs` and `maxRoundRho`, and its allowance per element. */
const NODE_PREPARE_MS = 2000;
const NODE_MS_PER_ELEMENT = 0.03;
const NODE_MAX_ROUND_RHO = 0.1;

const format = (value: number): string => String(Number(value.toPrecision(3)));

function formatDuration(seconds: number): string {
  if (seconds >= 2 * 86_400) return `${format(seconds / 86_400)} days`;
  return seconds >= 7200 ? `${format(seconds / 3600)} hours` : `${format(seconds / 60)} minutes`;
}

/** Warns if nodes with default settings would decline every round because it is too short. */
export function warnAboutDuration({ vector, durationMs }: Pick<VectorSettings, 'vector' | 'durationMs'>): string[] {
  const neededMs = NODE_PREPARE_MS + NODE_MS_PER_ELEMENT * vector.length;
  if (durationMs === undefined || durationMs > neededMs) return [];
  return [
    `nodes with default settings need ${format(neededMs / 1000)} s to prepare this vector, so they decline rounds ` +
      `of ${durationMs / 1000} s; pass --round-s ${Math.ceil(neededMs / 1000) + 2} or more`,
  ];
}

/** Warns if the policy excludes the suite that is cheaper for this length, which the coordinator would select. */
export function warnAboutSuites({ suites, sealing_suites: [sealing] }: PolicyTerms, length: number): string[] {
  const isLong = isCheaperThanPad('rlwe-4096', length);
  if (suites.some((suite) => (isLong ? suite !== 'pad' : suite === 'pad'))) return [];
  // A lattice suite would undermine post-quantum sealing.
  if (isLong && sealing === 'hpke-xwing-sha256-aes256gcm') return [];
  const cheaper = isLong ? 'rlwe-4096 needs much less CPU time on the committee' : 'pad makes smaller contributions';
  return [`for ${length} elements, the suite ${cheaper}; allow it in the policy with --suites pad,rlwe-4096`];
}

/** Warns if rounds at the policy's maximum cost would use up the budget long before it refills. */
export function warnAboutSchedule(policy: ClusterPolicy, everySeconds: number | undefined): string[] {
  const rounds = countRounds(policy);
  const { budget_window_days: days } = policy;
  if (everySeconds === undefined || policy.unsafe_no_noise) return [];
  if (days > 0 && rounds * everySeconds * 1000 >= days * DAY_MS) return [];
  return [
    `at this interval, the budget can run out after ${rounds} rounds (${formatDuration(rounds * everySeconds)}), ` +
      `whether or not nodes have vectors, and it ${days > 0 ? `refills after ${days} days` : 'never refills'}`,
  ];
}

const countRounds = (policy: ClusterPolicy): number =>
  Math.max(1, Math.floor(policy.budget_rho_units / policy.max_round_rho_units));

/** Adds the plan of a new vector fleet and its warnings to the description of its policy. */
export function addVectorAdvice(
  description: { readonly warnings?: string[] },
  terms: PolicyTerms,
  settings: VectorSettings,
  { everyS, rounds }: { readonly everyS?: number; readonly rounds?: number },
): object {
  const [policy] = terms.clusters;
  const { length, l2Bound, maxExamples } = settings.vector;
  const { maxParticipants: participants = policy.min_participants_per_group } = settings;
  const rho = unitsToRho(Math.min(policy.max_round_rho_units, policy.budget_rho_units));
  const honest = policy.min_participants_per_group - policy.min_assumed_colluders;
  const sum = policy.unsafe_no_noise ? 0 : l2Bound * Math.sqrt(participants / (2 * rho * honest));
  const noiseNorm = (sum * Math.sqrt(length)) / (participants * (maxExamples ?? 1));
  const warnings = [...(description.warnings ?? []), ...warnAboutDuration(settings), ...warnAboutSuites(terms, length)];
  // An operator who states the number of rounds expects the budget to end with them.
  if (rounds === undefined) warnings.push(...warnAboutSchedule(policy, everyS));
  if (noiseNorm > l2Bound)
    warnings.push(
      `the noise in the mean has an L2 norm of ${format(noiseNorm)}, which exceeds any possible mean ` +
        `(${l2Bound}); use ${maxExamples ? 'more examples' : '--unit example'}, more nodes or a larger epsilon`,
    );
  if (rho > NODE_MAX_ROUND_RHO && !policy.unsafe_no_noise)
    warnings.push(`a round costs rho ${format(rho)}, so each node must raise maxRoundRho from ${NODE_MAX_ROUND_RHO}`);
  return {
    ...description,
    plan: {
      rounds: countRounds(policy),
      round_epsilon: Number(format(rhoToEpsilon(rho, 1e-6))),
      participants,
      standard_error: { sum: Number(format(sum)), mean: Number(format(sum / participants)) },
    },
    warnings: warnings.length > 0 ? warnings : undefined,
  };
}
