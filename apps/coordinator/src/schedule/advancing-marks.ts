/**
 * Finds the nodes that prevent every round, because they retain their data for less than a period. Their marks advance
 * with the clock, so the next round never becomes due. The result is only reported, and never changes the schedule.
 */
import { type Condition } from '@secagg/conditions/condition';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type ClusterPlan } from '../cluster-config';
import { nodesRetainTooLittle } from '../conditions/router-conditions';
import { type RouterActivity } from '../fleet/router-activity';
import { findNextPeriod, listExpectedRouters, withPeriodMinimum } from '../planning/periods';

/** @param withNames Whether the caller may see the names of the nodes. */
export function checkAdvancingMarks(
  state: CoordinatorState,
  plan: ClusterPlan,
  activity: RouterActivity,
  withNames: boolean,
  nowMs: number,
): Condition[] {
  const marks = activity.listMarks(plan.cluster, nowMs);
  const period = findNextPeriod(state, plan, marks);
  if (!period || period.dueMs <= nowMs) return [];
  const periodMs = period.dueMs - period.startMs;
  if (nowMs - pastRounds(state, plan.cluster).announcedAtMs <= periodMs) return [];
  const connected = listExpectedRouters(state, plan).filter((router) => marks.has(router));
  const advancing = connected.flatMap((router) => {
    const series = activity.get(router).markSeries;
    if (!series || series.last.markMs - series.first.markMs <= periodMs) return [];
    return [{ router, retainedMs: series.last.atMs - series.last.markMs }];
  });
  // The round becomes due without the advancing nodes if enough others are connected.
  if (connected.length - advancing.length >= withPeriodMinimum(state.view, plan).minParticipantsPerGroup) return [];
  const routers = advancing.filter(({ retainedMs }) => retainedMs < periodMs).map(({ router }) => router);
  if (routers.length === 0) return [];
  return [nodesRetainTooLittle({ count: routers.length, names: withNames ? routers : [], periodMs })];
}
