/** Renders the coordinator's conditions for the people who run the fleet. */
import { type Condition } from '@secagg/conditions/condition';
import { formatAction, listProblems, type Reader, renderCondition } from '@secagg/conditions/render';
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { shellQuote } from '@secagg/host/shell-quote';
import { type NotReady } from '@secagg/schema/internal/readiness';

const READER: Reader = { actors: ['operator', 'authority'], quote: shellQuote };

/** Returns the list that `secagg status`, `secagg doctor` and the dashboard show. */
export const listDue = (conditions: readonly Condition[]): Due[] => listProblems(conditions, READER);

/** Returns the form of `/readyz`, the log and a round's advice, which have no field for a command. */
export function summarise<Reason extends string>(condition: Condition<Reason>): NotReady<Reason> {
  const problem = renderCondition(condition, READER);
  return { reason: problem.reason, detail: problem.detail, action: formatAction(problem) };
}

export const inCluster = (cluster: string, conditions: readonly Condition[]): Condition[] =>
  conditions.map((condition) => ({ ...condition, cluster }));
