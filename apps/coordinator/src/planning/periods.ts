/**
 * Chooses the period of a cluster's next round from the marks that its nodes report (docs/reference/rounds.md,
 * "Periods"). A node's mark is the earliest period start that it accepts. The marks are only hints: a wrong choice
 * makes nodes decline the round, and never weakens privacy.
 *
 * A period normally starts at the last published round. If too few nodes accept that, the coordinator selects the
 * earliest start that enough nodes accept, and moves it up to ten minutes later to include more.
 */
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { getPeriodMinimum } from '@secagg/protocol/internal/core/round/periods';
import { getShortestPeriod } from '@secagg/protocol/internal/core/router/elapsed-period';
import { SecaggError } from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { type ClusterPlan } from '../cluster-config';
import { listInvalidSenders } from '../fleet/invalid-inputs';
import { type RouterMark } from '../fleet/router-activity';
import { eligibleRouters, findCluster } from '../fleet/routers';

/** The longest delay of a round for the sake of nodes that it does not need. */
export const MAX_WAIT_MS = 600_000;

/** The connected routers, each with its mark if it has reported one. */
export type Marks = ReadonlyMap<string, Omit<RouterMark, 'atMs'> | undefined>;

export interface NextPeriod {
  readonly startMs: number;
  /** The earliest time of the round. */
  readonly dueMs: number;
  /** The routers whose marks allow the start. */
  readonly routers: readonly string[];
  /** True if the start is later than the last round, so that every node loses the requests in between. */
  readonly isMoved: boolean;
  /** The number of routers that a scheduled round waits for. */
  readonly expected: number;
  /** How long a scheduled round waits for those routers. */
  readonly maxWaitMs: number;
}

export const hasPeriods = (view: FleetView, plan: ClusterPlan): boolean =>
  findCluster(view, plan.cluster)?.periods !== undefined;

/** Raises a plan's minimum to what periods require, so that the plan follows the roster without a reload. */
export function withPeriodMinimum(view: FleetView, plan: ClusterPlan): ClusterPlan {
  const policy = findCluster(view, plan.cluster);
  const minimum = policy?.periods ? getPeriodMinimum(view, policy) : 0;
  return minimum > plan.minParticipantsPerGroup ? { ...plan, minParticipantsPerGroup: minimum } : plan;
}

/**
 * Returns the routers that determine a round's period and start. A router that has sent an invalid proof could
 * otherwise cause rounds that too few honest nodes can join. It counts only if the roster cannot reach the minimum
 * without it.
 */
export function listExpectedRouters(state: CoordinatorState, plan: ClusterPlan): string[] {
  const eligible = eligibleRouters(state.view, plan.cluster);
  const invalid = new Set(listInvalidSenders(state, plan.cluster));
  const others = eligible.filter((router) => !invalid.has(router));
  return others.length >= withPeriodMinimum(state.view, plan).minParticipantsPerGroup ? others : eligible;
}

/** Returns the next period, or undefined if the cluster has no periods or too few routers are connected. */
export function findNextPeriod(state: CoordinatorState, plan: ClusterPlan, marks: Marks): NextPeriod | undefined {
  const minLengthMs = findCluster(state.view, plan.cluster)?.periods?.min_ms;
  if (minLengthMs === undefined) return undefined;
  const eligible = listExpectedRouters(state, plan);
  const { period: lastPeriod, announcedAtMs } = pastRounds(state, plan.cluster);
  // A node may learn that periods are enabled only from the next announcement, and sends no mark until then.
  const connected = eligible
    .filter((router) => marks.has(router))
    .map((router) => ({ router, markMs: marks.get(router)?.markMs ?? announcedAtMs }));

  // With a minimum of n routers, the n-th earliest mark is the earliest start that enough routers accept.
  const { minParticipantsPerGroup } = withPeriodMinimum(state.view, plan);
  const sortedMarksMs = connected.map(({ markMs }) => markMs).sort((a, b) => a - b);
  const earliestStartMs = sortedMarksMs.at(minParticipantsPerGroup - 1);
  if (earliestStartMs === undefined) return undefined;

  const coveredUntilMs = Math.max(lastPeriod?.endMs ?? 0, ...listRoundTimesInProgress(state, plan.cluster));
  const maxWaitMs = Math.min(MAX_WAIT_MS, minLengthMs);
  let startMs = coveredUntilMs;
  if (earliestStartMs > coveredUntilMs) {
    // Nodes that were created together have slightly different marks, and the earliest start would exclude a quarter of
    // them. Use the latest mark that follows it closely.
    startMs = Math.max(...sortedMarksMs.filter((markMs) => markMs < earliestStartMs + maxWaitMs));
  }
  const isMoved = lastPeriod !== undefined && startMs > coveredUntilMs;
  const routers = connected.filter(({ markMs }) => markMs <= startMs).map(({ router }) => router);

  // Wait for every router that is not known to decline. If the period continues the last one, as many routers as that
  // round had are enough. Otherwise any absent router may allow an earlier start, so a newcomer must not replace it.
  const declining = connected.length - routers.length;
  let expected = eligible.length - declining;
  if (lastPeriod && !isMoved) expected = Math.min(expected, Math.max(lastPeriod.participants, routers.length));
  const lengthsMs = routers.map((router) => marks.get(router)?.lengthMs ?? 0);
  const dueMs = startMs + chooseLength(minLengthMs, lengthsMs, state.view.policy.clock_tolerance_ms);
  return { startMs, dueMs, routers, isMoved, expected, maxWaitMs };
}

/**
 * Returns the shortest period that the policy and the nodes' own clocks accept. A node can have claimed its data one
 * tolerance late, and its clock can now be one tolerance behind. A longer wait is ignored, because that node could not
 * join anyway, and must not delay the others.
 */
function chooseLength(minLengthMs: number, polledLengthsMs: readonly number[], toleranceMs: number): number {
  const limitMs = getShortestPeriod(minLengthMs) + 2 * toleranceMs;
  return Math.max(minLengthMs, ...polledLengthsMs.filter((lengthMs) => lengthMs <= limitMs));
}

/** The period of a round ends at the round's time, so a new period must not start before any of these times. */
export function listRoundTimesInProgress({ rounds }: CoordinatorState, cluster: string): number[] {
  return [...rounds.values()]
    .filter(({ phase, verified }) => verified.config.cluster === cluster && !isFinalPhase(phase))
    .map(({ verified }) => verified.config.round_time_ms);
}

/**
 * Returns the start of a round that is announced now, or undefined if the cluster has no periods.
 * @throws SecaggError `insufficient_participants`, or `policy` with `availableAtMs` if the period is still too short
 */
export function requireStart(
  state: CoordinatorState,
  plan: ClusterPlan,
  marks: Marks,
  nowMs: number,
): number | undefined {
  if (!hasPeriods(state.view, plan)) return undefined;
  const period = findNextPeriod(state, plan, marks);
  if (!period) {
    const needed = withPeriodMinimum(state.view, plan).minParticipantsPerGroup;
    const connected = listExpectedRouters(state, plan).filter((router) => marks.has(router)).length;
    const problem = `a round with a period needs ${needed} connected routers, got ${connected}; start the other nodes`;
    throw new SecaggError('insufficient_participants', problem);
  }
  if (nowMs >= period.dueMs) return period.startMs;
  const problem =
    'the current period is still shorter than the policy requires; the next round is due at ' +
    `${new Date(period.dueMs).toISOString()} at the earliest; retry then, or see the schedule with secagg status`;
  throw new SecaggError('policy', problem, { check: 'period.length', availableAtMs: period.dueMs });
}
