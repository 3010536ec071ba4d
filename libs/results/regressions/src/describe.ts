/** The sentences that the pages, `secagg status` and the demo share. */
import { type MemberChange, type Regression, type RegressionReport } from '@secagg/schema/internal/regression-report';

export const MEASURE_NOUNS = {
  comparison: 'net win rate',
  quality: 'quality score',
  success: 'success rate',
  latency: 'mean latency',
};

const countMembers = (count: number): string => `${count} ${count === 1 ? 'member' : 'members'}`;

/** Returns a clause such as "1 member began and 2 stopped contributing". */
export function describeMemberChange({ began, stopped }: MemberChange): string {
  if (began === 0) return `${countMembers(stopped)} stopped contributing`;
  return `${countMembers(began)} began${stopped > 0 ? ` and ${stopped} stopped` : ''} contributing`;
}

function describeMembers({ members_changed: members, participants_changed: participants }: Regression): string {
  if (members)
    return `; the members may be the cause, because ${describeMemberChange(members)} on ${members.time.slice(0, 10)}`;
  return participants ? `, when the participants changed from ${participants.before} to ${participants.after}` : '';
}

function describeScoreLimit({ score_limit_changed: limit }: Regression): string {
  if (!limit) return '';
  const change = `from ${limit.before ?? 'none'} to ${limit.after ?? 'none'} in round ${limit.round}`;
  return `; the policy may be the cause, because the limit on scores changed ${change}`;
}

/** Describes a regression in one sentence. */
export function describeRegression(regression: Regression): string {
  const { model, task, measure, relative_to, start, change, stale } = regression;
  const { value, low, high } = change;
  const format = (amount: number): string =>
    measure === 'latency'
      ? amount.toFixed(Math.abs(value) < 0.1 ? 3 : 2)
      : (100 * amount).toFixed(Math.abs(value) < 0.01 ? 2 : 1);
  const subject = `The ${MEASURE_NOUNS[measure]} of ${model}${task === null ? '' : ` on ${task}`}`;
  const amount = `${format(Math.abs(value))} ${measure === 'latency' ? 's' : 'points'}`;
  const rival = measure === 'comparison' ? ` relative to ${relative_to ?? 'the other watched models'}` : '';
  const interval = (value < 0 ? [-high, -low] : [low, high]).map(format).join(' to ');
  const since = `with an estimated start in round ${start.round} on ${start.time.slice(0, 10)}`;
  const note = stale ? ', but recent rounds have too little data to confirm this' : '';
  const clipping = regression.clipped ? '; the rise may be larger, because routers clipped some latencies' : '';
  return `${subject} ${value < 0 ? 'fell' : 'rose'} by ${amount}${rival} (95% interval: ${interval}), ${since}${describeMembers(regression)}${describeScoreLimit(regression)}${note}${clipping}.`;
}

/** Describes each collapse of a model's traffic in one sentence. */
export const describeCollapses = ({ collapsed_traffic: collapses = [] }: RegressionReport): string[] =>
  collapses.map(
    ({ model, start, usual_requests: usual, max_requests: max }) =>
      `The traffic of ${model} collapsed from usually over ${usual} requests a round to at most ${max}, starting in ` +
      `round ${start.round} on ${start.time.slice(0, 10)}, so an outage may not show in its success rate.`,
  );
