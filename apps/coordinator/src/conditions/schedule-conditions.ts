/** The conditions of a cluster's schedule and budget. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { getRetentionHours } from '@secagg/schema/internal/layout/round-defaults';

interface NextStart {
  readonly cluster: string;
  /** Whether a round that the operator starts now is accepted, and waits for no absent node. */
  readonly canStart: boolean;
}

const startRound = (cluster: string, text: string): Remedy => ({
  actor: 'operator',
  text,
  command: ['round', 'start', '--cluster', cluster],
});

const showRound = (cluster: string, text: string): Remedy => ({
  actor: 'operator',
  text,
  command: ['round', 'status', '--cluster', cluster],
});

const planBudget = (text: string): Remedy => ({ actor: 'operator', text, command: ['privacy', 'plan', '--help'] });

const SIGN_LARGER_BUDGET: Remedy = { actor: 'authority', text: 'alternatively, sign a policy with a larger budget' };

export const readyForRound = defineCondition({
  reason: 'ready_for_round',
  title: 'No round is scheduled',
  summary: 'Enough routers are waiting, but only the operator starts rounds.',
  severity: 'note',
  detail: ({ waiting }: { cluster: string; waiting: number }) =>
    `${waiting} routers are waiting for a round, but none is scheduled`,
  remedies: ({ cluster }) => [
    startRound(
      cluster,
      'if the nodes have new data, start a round, or set a `trigger` for the cluster in the configuration file',
    ),
  ],
});

export interface Deferred extends NextStart {
  readonly cause: string;
}

const describeDeferral = ({ cause }: Deferred): string => `the next round is deferred, because ${cause}`;

/** @param fix Removes the cause, because waiting alone would only repeat the deferral. */
const declareDeferral = (fix: string) => ({
  title: 'The next round is deferred',
  severity: 'due' as const,
  detail: describeDeferral,
  remedies: ({ cluster, canStart }: Deferred): Remedy[] => [
    { actor: 'operator', text: fix },
    { actor: 'operator', text: 'then wait for the round' },
    ...(canStart ? [startRound(cluster, 'or start it now')] : []),
  ],
});

export const deferredForRouters = defineCondition({
  ...declareDeferral('check that enough nodes are running and well'),
  reason: 'too_few_routers',
  summary: 'The next round is [deferred](rounds.md#deferred-rounds), because recent rounds had too few routers.',
});

export const deferredForCommittee = defineCondition({
  ...declareDeferral('check that the committee members are running'),
  reason: 'no_decision',
  summary: 'The next round is deferred, because the committee did not decide.',
});

export const deferredForRequests = defineCondition({
  ...declareDeferral('check that the gateways report the listed models'),
  reason: 'all_withheld',
  summary: 'The next round is deferred, because recent rounds had too few requests.',
});

export const deferredForBudget = defineCondition({
  ...declareDeferral('if this recurs, plan fewer or cheaper rounds'),
  reason: 'budget',
  summary: 'The next round is deferred, so that the budget lasts.',
});

export const lowTraffic = defineCondition({
  reason: 'low_traffic',
  title: 'The fleet has little traffic',
  summary: 'The period is longer than usual, because [the fleet is quiet](rounds.md#quiet-fleets).',
  severity: 'note',
  detail: describeDeferral,
  remedies: () => [{ actor: 'operator', text: 'wait for it; the period becomes shorter again when the traffic grows' }],
  supersedes: ['all_withheld'],
});

export type Overdue = NextStart &
  (
    | { readonly cause: 'unfinished'; readonly round: number }
    | { readonly cause: 'failed'; readonly round: number; readonly retry: number | undefined }
    | { readonly cause: 'rejected' | 'late' }
  );

function describeOverdue(facts: Overdue): string {
  if (facts.cause === 'unfinished') return `round ${facts.round} has not finished`;
  return facts.cause === 'failed' ? `round ${facts.round} failed` : 'its round has not started';
}

function chooseOverdueRemedy(facts: Overdue): Remedy {
  const { cluster, cause, canStart } = facts;
  if (cause === 'unfinished') return showRound(cluster, "restart the committee's nodes");
  if (cause === 'rejected')
    return { actor: 'operator', text: "read the coordinator's log, which states why the round was rejected" };
  if (facts.cause === 'failed' && facts.retry !== undefined)
    return showRound(cluster, `wait for round ${facts.retry}, which is in progress`);
  if (!canStart)
    return { actor: 'operator', text: 'wait for the next round, which needs enough nodes that have a full period' };
  return startRound(cluster, cause === 'failed' ? 'start another round once the cause is fixed' : 'start the round');
}

export const resultOverdue = defineCondition({
  reason: 'result_overdue',
  title: 'The result is overdue',
  summary: 'A result is 15 minutes late, or rounds have failed repeatedly, and no other `broken` problem explains it.',
  severity: 'broken',
  detail: (facts: Overdue) => `the next result is overdue, because ${describeOverdue(facts)}`,
  remedies: (facts) => [chooseOverdueRemedy(facts)],
});

export const scheduleFinished = defineCondition({
  reason: 'schedule_finished',
  title: 'All planned rounds are published',
  summary: 'A vector cluster has published all of its planned rounds.',
  severity: 'note',
  detail: ({ rounds }: { cluster: string; rounds: number }) =>
    `the schedule has stopped, because its ${rounds} rounds are published`,
  remedies: ({ cluster }) => [
    {
      actor: 'operator',
      text: 'raise the total number of rounds to continue with the remaining budget',
      command: ['cluster', 'set-vector', '--cluster', cluster, '--rounds', 'N'],
    },
  ],
});

interface Exhausted {
  /** False if the budget rejects the round for another reason than its balance. */
  readonly isSpent: boolean;
  /** An ISO time, or null if the budget never allows a round. */
  readonly availableAt: string | null;
  /** False if the budget may refill before the next round is due. */
  readonly blocksRound: boolean;
}

export const budgetExhausted = defineCondition({
  reason: 'budget_exhausted',
  title: 'The privacy budget is exhausted',
  summary: '[The privacy budget](rounds.md#the-budget-and-the-schedule) cannot pay for another round.',
  severity: ({ blocksRound }: Exhausted) => (blocksRound ? 'broken' : 'due'),
  detail: ({ isSpent, availableAt }) =>
    `${isSpent ? 'the privacy budget is spent: ' : ''}no round can be announced` +
    (availableAt === null ? '' : ` before ${availableAt.slice(0, 10)}`),
  remedies: () => [planBudget('wait, or plan cheaper rounds'), SIGN_LARGER_BUDGET],
});

export const budgetEnds = defineCondition({
  reason: 'budget_ends',
  title: 'The privacy budget is running out',
  summary: 'The privacy budget will run out at the current rate.',
  severity: 'note',
  detail: ({ date }: { date: string }) => `the privacy budget is projected to run out on ${date}`,
  remedies: () => [planBudget('start fewer rounds, or plan cheaper ones'), SIGN_LARGER_BUDGET],
});

export interface ScheduleMisfit {
  readonly detail: string;
  /** The alternatives that fit the budget, if there are any. */
  readonly options?: string | undefined;
}

export const scheduleExceedsBudget = defineCondition({
  reason: 'schedule',
  title: 'The schedule does not fit the budget',
  summary: 'The schedule does not fit the privacy budget.',
  severity: 'due',
  detail: ({ detail }: ScheduleMisfit) => detail,
  remedies: ({ options = 'plan rounds that fit the policy' }) => [planBudget(options)],
  supersedes: ['budget_ends'],
});

export const periodCutShort = defineCondition({
  reason: 'pairs_closed',
  title: 'Requests stay encrypted',
  summary: 'Every model stays encrypted, because nodes retain less than the lengthened period.',
  severity: 'due',
  detail: ({ gap }: { gap: string; longestMs: number }) => gap,
  remedies: ({ longestMs }) => [
    {
      actor: 'node_owner',
      text: `set observationRetentionHours to at least ${getRetentionHours(longestMs)} on every node, unless routers have just joined`,
    },
  ],
  supersedes: ['all_withheld'],
});

interface ClosedPairs {
  readonly cluster: string;
  readonly longestMs: number;
  /** The number of requests that open a pair. */
  readonly threshold: number;
  /** A period that would open the pairs, if there is one. */
  readonly neededMs: number | undefined;
  /** True if the counts are hidden, so that a longer period may not help. */
  readonly isGuess: boolean;
  readonly hasPeriods: boolean;
  readonly carries: boolean;
  /** True if the last round was of no use at all, and no recent round has opened carried totals. */
  readonly isUseless: boolean;
}

export const pairsClosed = defineCondition({
  reason: 'pairs_closed',
  title: 'Requests stay encrypted',
  summary: 'Even [the longest period](rounds.md#quiet-fleets) leaves most requests encrypted.',
  severity: ({ isUseless }: ClosedPairs) => (isUseless ? 'due' : 'note'),
  detail: ({ longestMs, threshold, carries }) =>
    `most requests stay encrypted and are missing from the results${carries ? ' unless their second attempt opens them' : ''}, ` +
    `even with a period of ${formatDuration(longestMs)}; ` +
    `a model–task pair needs about ${threshold} requests from several routers to be decrypted`,
  remedies: ({ cluster, neededMs, isGuess, hasPeriods }) => {
    const share: Remedy = {
      actor: 'authority',
      text: 'ask more routers to use the same models, list fewer tasks, or lower --min-routers-per-pair',
    };
    if (neededMs === undefined) return [share];
    const condition = isGuess ? 'if enough routers use the same models, ' : '';
    const lengthen: Remedy = hasPeriods
      ? {
          actor: 'authority',
          text: `${condition}sign a period of ${formatDuration(neededMs)}, and publish the policy`,
          command: ['fleet', 'policy', '--cluster', cluster, '--every-s', String(Math.ceil(neededMs / 1000))],
        }
      : { actor: 'operator', text: `${condition}set \`everyMs\` of the cluster's trigger to ${neededMs}` };
    return isGuess ? [lengthen, share] : [lengthen];
  },
  supersedes: ['all_withheld'],
});
