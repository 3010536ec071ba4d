/** Detects what prevents or delays a cluster's next round, for the overview. */
import { type Condition, type ConditionType } from '@secagg/conditions/condition';
import { type ClusterBudget } from '@secagg/coordinator-api/coordinator/replies';
import { type PutOffReason } from '@secagg/schema';
import {
  budgetEnds,
  budgetExhausted,
  type Deferred,
  deferredForBudget,
  deferredForCommittee,
  deferredForRequests,
  deferredForRouters,
  lowTraffic,
  readyForRound,
  scheduleFinished,
} from '../conditions/schedule-conditions';
import { notPlanned } from '../conditions/service-conditions';
import { type NextRound } from './next-round';

export interface NextFacts {
  readonly cluster: string;
  readonly isPlanned: boolean;
  /** Whether a round that the operator starts now is accepted, and waits for no absent node. */
  readonly canStart: boolean;
  readonly budget: ClusterBudget | undefined;
  readonly scheduleProblems?: readonly Condition[];
  readonly next: Partial<NextRound> | undefined;
  /** The number of waiting routers, or null if the caller may not see it. */
  readonly waiting: number | null;
  readonly needed: number;
}

const DEFERRALS: Readonly<Record<PutOffReason, ConditionType<Deferred>>> = {
  too_few_routers: deferredForRouters,
  no_decision: deferredForCommittee,
  all_withheld: deferredForRequests,
  budget: deferredForBudget,
  low_traffic: lowTraffic,
};

/** Returns what prevents or will prevent the next round. */
export function listObstacles({ cluster, isPlanned, budget, next, scheduleProblems = [] }: NextFacts): Condition[] {
  if (!isPlanned) return [notPlanned()];
  if (next?.finishedAfter !== undefined) return [scheduleFinished({ cluster, rounds: next.finishedAfter })];
  // Policy violations are reported by the readiness check, or as an overdue result.
  if (budget?.refusal?.code === 'policy') return [];
  const found: Condition[] = [];
  if (budget?.refusal) {
    const { code, available_at: availableAt } = budget.refusal;
    // A round in progress is charged at its worst case, and may still return enough for the next one.
    const isFinal = code === 'budget_exhausted' && availableAt === null && budget.rho.open === 0;
    const blocksRound = isFinal || next?.waitsFor?.has('budget') === true;
    found.push({
      ...budgetExhausted({ isSpent: code === 'budget_exhausted', availableAt, blocksRound }),
      reason: code,
    });
  }
  found.push(...scheduleProblems);
  if (budget?.outlook?.runs_out && !budget.refusal) found.push(budgetEnds({ date: budget.outlook.runs_out }));
  return found;
}

/** Explains why a cluster that could run a round is not doing so. */
export function explainWait({ cluster, canStart, budget, next, waiting, needed }: NextFacts): Condition[] {
  if (next?.finishedAfter !== undefined || budget?.refusal?.code === 'policy') return [];
  if (next?.deferral) return [DEFERRALS[next.deferral.reason]({ cluster, canStart, cause: next.deferral.detail })];
  if (!canStart || next?.atMs !== undefined || next?.waitsFor?.has('routers')) return [];
  return waiting !== null && waiting >= needed ? [readyForRound({ cluster, waiting })] : [];
}
