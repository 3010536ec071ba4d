/** The sentences that describe a node's state and its part in recent rounds. */
import { type RouterNodeStatus } from '@secagg/client';
import { findCaveat, listBlockingProblems } from '@secagg/conditions/verdict';
import { formatDuration } from '@secagg/schema/internal/format-duration';

type Participations = readonly Pick<RouterNodeStatus['participations'][number], 'round' | 'state'>[];

const STANDALONE_SUMMARIES = {
  good: 'This node is running',
  due: 'This node is running but needs attention',
  bad: 'This node is not ready',
};

const FAILURES = { aborted: 'was aborted', undecided: 'had no result', left_out: 'excluded it' };

/** Claims participation only if the node's latest finished round included it. */
export function describeHealthyMember(participations: Participations): string {
  for (const { round, state } of participations) {
    if (state === 'included') return 'This node is participating in rounds';
    if (state !== 'prepared' && state !== 'sent') return `This node is ready, but round ${round} ${FAILURES[state]}`;
  }
  return participations.length > 0
    ? "This node is waiting for a round's result"
    : 'This node is ready for its first round';
}

export function chooseSummaries({
  standalone,
  participations,
  due = [],
}: RouterNodeStatus): typeof STANDALONE_SUMMARIES {
  if (standalone) return STANDALONE_SUMMARIES;
  const isAtFault = listBlockingProblems(due).length > 0;
  return {
    good: describeHealthyMember(participations),
    due: 'This node needs attention',
    bad: isAtFault ? 'This node cannot participate in rounds' : "The fleet's result is overdue",
  };
}

/** Returns the headline that replaces the good news, if the node may not be receiving its gateway's reports. */
export function describeCaveat({ due = [] }: Pick<RouterNodeStatus, 'due'>): string | undefined {
  const caveat = findCaveat(due);
  return caveat && `This node ${caveat}`;
}

/** Returns an empty string in the usual case, in which the fleet's latest result includes the node. */
export function describeInclusion(participations: Participations, latestResult: number | undefined): string {
  if (participations.length === 0) return 'This node has not participated in a round yet.';
  const included = participations.find(({ state }) => state === 'included');
  if (!included) return 'No recent result includes this node.';
  return included.round === latestResult ? '' : `This node was last included in round ${included.round}.`;
}

/** Returns an empty string if the node works, the table dates the last result, and the account names the next round. */
export function describeSchedule({
  results,
  account,
  coordinator,
  not_ready: notReady,
  now,
}: RouterNodeStatus): string {
  if (!results) return '';
  const isWorking = coordinator.reachable && notReady.length === 0 && !results.is_overdue;
  const isRoundAhead = Date.parse(results.next_at ?? '') > Date.parse(now ?? '');
  return isWorking && isRoundAhead && results.last && account?.current.outcomes.waiting ? '' : results.summary;
}

export function describeMembership(status: RouterNodeStatus, now: number): string {
  const { standalone, comparisons, participations, results, coordinator } = status;
  if (standalone && comparisons)
    return 'It belongs to no fleet. Sampled prompts reach the compared models and the judge.';
  if (standalone) return 'It learns from your own traffic, and belongs to no fleet.';
  const inclusion = describeInclusion(participations, results?.last?.round);
  if (!coordinator.last_contact || coordinator.reachable) return inclusion;
  return `${inclusion} The coordinator last responded ${formatDuration(now - Date.parse(coordinator.last_contact), 'elapsed')} ago.`;
}
