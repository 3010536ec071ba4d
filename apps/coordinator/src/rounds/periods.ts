/**
 * Chooses the period of a cluster's next round from the marks that its nodes report (docs/reference/rounds.md,
 * "Periods"). The marks are only hints: a wrong choice makes nodes decline the round, and never weakens privacy.
 *
 * A period normally starts at the last published round. If too few nodes accept that, the coordinator selects the
 * earliest start that enough nodes accept, and moves it up to ten minutes later to include more.
 */
import { type CoordinatorState, type FleetView, pastRounds } from '@secagg/protocol';
import { getPeriodMinimum } from '@secagg/protocol/internal';
import { type ClusterPolicy, SecaggError } from '@secagg/schema';
import { type ClusterPlan } from '../cluster-config';
import { listInvalidSenders } from '../fleet/invalid-inputs';
import { eligibleRouters } from '../fleet/routers';
import { isFinal } from './live-rounds';

/** The longest delay of a round for the sake of nodes that it does not need. */
const MAX_WAIT_MS = 600_000;

/** The connected routers, each with its mark if it has reported one. */
export type Marks = ReadonlyMap<string, number | undefined>;

export interface NextPeriod {
  readonly startMs: number;
  /** The earliest time of the round. */
  readonly dueMs: number;
  /** The routers whose marks allow the start. */
  readonly routers: readonly string[];
  /** True if the start is later than the last round, so that every node loses the requests in between. */
  readonly isMoved: boolean;
  /** The number of routers that a scheduled round waits for, and for how long. */
  readonly expected: number;
  readonly maxWaitMs: number;
}

const findPolicy = ({ policy }: FleetView, plan: ClusterPlan): ClusterPolicy | undefined =>
  policy.clusters.find(({ cluster }) => cluster === plan.cluster);

export const hasPeriods = (view: FleetView, plan: ClusterPlan): boolean =>
  findPolicy(view, plan)?.periods !== undefined;

/** Raises a plan's minimum to what periods require, so that the plan follows the roster without a reload. */
export function withPeriodMinimum(view: FleetView, plan: ClusterPlan): ClusterPlan {
  const policy = findPolicy(view, plan);
  const minimum = policy?.periods ? getPeriodMinimum(view, policy) : 0;
  return minimum > plan.minParticipantsPerGroup ? { ...plan, minParticipantsPerGroup: minimum } : plan;
}

/**
 * Returns the routers that determine a round's period and start. A router that has sent an invalid proof could otherwise
 * cause rounds that too few honest nodes can join. It counts only if the roster cannot reach the minimum without it.
 */
export function listExpectedRouters(state: CoordinatorState, plan: ClusterPlan): string[] {
  const eligible = eligibleRouters(state.view, plan.cluster);
  const invalid = new Set(listInvalidSenders(state, plan.cluster));
  const others = eligible.filter((router) => !invalid.has(router));
  return others.length >= withPeriodMinimum(state.view, plan).minParticipantsPerGroup ? others : eligible;
}

/** Returns the next period, or undefined if the cluster has no periods or too few routers are connected. */
export function findNextPeriod(state: CoordinatorState, plan: ClusterPlan, marks: Marks): NextPeriod | undefined {
  const minMs = findPolicy(state.view, plan)?.periods?.min_ms;
  if (minMs === undefined) return undefined;
  const eligible = listExpectedRouters(state, plan);
  const { period: last, announcedAtMs } = pastRounds(state, plan.cluster);
  // A node may learn that periods are enabled only from the next announcement, and sends no mark until then.
  const findMark = (router: string): number | undefined =>
    marks.has(router) ? (marks.get(router) ?? announcedAtMs) : undefined;
  const sorted = eligible.flatMap((router) => findMark(router) ?? []).sort((a, b) => a - b);
  const neededMs = sorted.at(withPeriodMinimum(state.view, plan).minParticipantsPerGroup - 1);
  if (neededMs === undefined) return undefined;
  const inProgress = [...state.rounds.values()].flatMap(({ phase, verified: { config } }) =>
    config.cluster === plan.cluster && !isFinal(phase) ? config.round_time_ms : [],
  );
  const consumedMs = Math.max(last?.endMs ?? 0, ...inProgress);
  const maxWaitMs = Math.min(MAX_WAIT_MS, minMs);
  // Nodes that were created together have slightly different marks. The earliest start would exclude a quarter of them.
  const startMs =
    neededMs <= consumedMs ? consumedMs : Math.max(...sorted.filter((markMs) => markMs < neededMs + maxWaitMs));
  const routers = eligible.filter((router) => (findMark(router) ?? Infinity) <= startMs);
  const declining = sorted.length - routers.length;
  const isMoved = last !== undefined && startMs > consumedMs;
  // Any absent router may allow an earlier start, so a newcomer must not take its place in the count.
  const wanted = last && !isMoved ? Math.max(last.participants, routers.length) : Infinity;
  const expected = Math.min(wanted, eligible.length - declining);
  return { startMs, dueMs: startMs + minMs, routers, isMoved, expected, maxWaitMs };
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
