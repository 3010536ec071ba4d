/** Declares the warning that precedes the end of a node's privacy budget. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { named } from '../config';

interface EndingBudget {
  /** The first UTC day with a blocked round. */
  readonly date: string;
  /** Present if the next round is blocked. It is null if the budget never covers that round. */
  readonly blockedUntilMs?: number | null;
  /** The policy's budget, if the node's own is smaller. */
  readonly signedRho: number | undefined;
  /** The policy's window, if the node's own is longer. */
  readonly signedDays: number | undefined;
  /** True if the policy has the budget mode `event`, and the node does not. */
  readonly hasOtherMode: boolean;
}

function describeEnd({ date, blockedUntilMs }: EndingBudget): string {
  if (blockedUntilMs === undefined) return `this node's privacy budget is projected to block a round on ${date}`;
  const until =
    blockedUntilMs === null
      ? 'and waiting will not change that'
      : `so the node will skip rounds until ${new Date(blockedUntilMs).toISOString().slice(0, 10)}`;
  return `this node's privacy budget cannot pay for the next round, on ${date}, ${until}`;
}

function adviseOnEnd({ signedRho, signedDays, hasOtherMode }: EndingBudget): Remedy[] {
  const settings = [
    ...(signedRho === undefined ? [] : [`${named('budgetRho')} to ${signedRho}`]),
    ...(signedDays === undefined ? [] : [`${named('budgetWindowDays')} to ${signedDays}`]),
    ...(hasOtherMode ? [`${named('budgetProtects')} to event`] : []),
  ];
  const plan: Remedy = { actor: 'operator', text: 'plan fewer or cheaper rounds' };
  if (settings.length === 0) return [plan];
  const text = `if you accept the policy's weaker privacy, set ${settings.join(' and ')}, and restart the node`;
  return [
    { actor: 'node_owner', text },
    { ...plan, text: `or ${plan.text}` },
  ];
}

export const budgetEnds = defineCondition<EndingBudget>({
  reason: 'budget_ends',
  title: 'The privacy budget is running out',
  summary:
    "The node's own privacy budget [will block a round](rounds.md#the-budget-forecast) within seven days. This is " +
    'a note unless it blocks the next round.',
  severity: ({ blockedUntilMs }) => (blockedUntilMs === undefined ? 'note' : 'broken'),
  detail: describeEnd,
  remedies: adviseOnEnd,
});
