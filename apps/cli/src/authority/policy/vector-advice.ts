/** Describes the schedule of a vector cluster, and warns about settings that cannot work. */
import { type PolicyTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { isCheaperThanPad } from '@secagg/protocol/internal/core/round/choose-suite';
import { type ClusterPolicy } from '@secagg/schema';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type VectorSettings } from './vector-options';
import { pluralise } from '../../base/output';

/** These values are the default of a node's `prepareMs` and its allowance per element. */
const NODE_PREPARE_MS = 2000;
const NODE_MS_PER_ELEMENT = 0.03;

const formatNumber = (value: number): string => String(Number(value.toPrecision(3)));

/** Warns if nodes with default settings would decline every round because it is too short. */
export function warnAboutDuration({ vector, durationMs }: Pick<VectorSettings, 'vector' | 'durationMs'>): string[] {
  const neededMs = NODE_PREPARE_MS + NODE_MS_PER_ELEMENT * vector.length;
  if (durationMs === undefined || durationMs > neededMs) return [];
  return [
    `nodes with default settings need ${formatNumber(neededMs / 1000)} s to prepare this vector, so they decline rounds ` +
      `of ${durationMs / 1000} s; pass --round-s ${Math.ceil(neededMs / 1000) + 2} or more`,
  ];
}

/** Warns if the policy excludes the suite that is cheaper for this length, which the coordinator would select. */
export function warnAboutSuites({ suites, sealing_suites: [sealing] }: PolicyTerms, length: number): string[] {
  const prefersLattice = isCheaperThanPad('rlwe-4096', length);
  const allowsCheaperSuite = prefersLattice ? suites.some((suite) => suite !== 'pad') : suites.includes('pad');
  if (allowsCheaperSuite) return [];
  // A lattice suite would undermine post-quantum sealing.
  if (prefersLattice && sealing === 'hpke-xwing-sha256-aes256gcm') return [];
  const benefit = prefersLattice
    ? 'rlwe-4096 needs much less CPU time on the committee'
    : 'pad makes smaller contributions';
  return [`for ${length} elements, the suite ${benefit}; allow it in the policy with --suites pad,rlwe-4096`];
}

/** Warns if rounds at the policy's maximum cost would use up the budget long before it refills. */
export function warnAboutSchedule(
  policy: ClusterPolicy,
  everySeconds: number | undefined,
  maxRounds = Infinity,
): string[] {
  const rounds = countRounds(policy);
  const { budget_window_days: days } = policy;
  if (everySeconds === undefined || policy.unsafe_no_noise || maxRounds <= rounds) return [];
  if (days > 0 && rounds * everySeconds * 1000 >= days * DAY_MS) return [];
  return [
    `at this interval, the budget can run out after ${pluralise(rounds, 'round')} (${formatDuration(rounds * everySeconds * 1000, 'nearest')}), ` +
      `whether or not nodes have vectors, and it ${days > 0 ? `refills after ${pluralise(days, 'day')}` : 'never refills'}`,
  ];
}

/** Returns how many rounds at the policy's maximum cost the budget pays for. */
export const countRounds = (policy: ClusterPolicy): number =>
  Math.max(1, Math.floor(policy.budget_rho_units / policy.max_round_rho_units));

export function describeSchedule({ trigger, maxRounds }: Pick<VectorSettings, 'trigger' | 'maxRounds'>): string {
  const limit =
    maxRounds === undefined
      ? 'the budget is spent'
      : `${pluralise(maxRounds, 'round')} in total ${maxRounds === 1 ? 'is' : 'are'} published`;
  if (trigger === undefined || trigger.kind === 'manual')
    return `none; secagg cluster set-vector --every-s <n> starts rounds until ${limit}`;
  const start =
    trigger.everyMs === undefined ? 'when enough nodes wait' : `${formatDuration(trigger.everyMs)} after each result`;
  return `a round starts ${start}, until ${limit} or you run secagg cluster stop-schedule`;
}
