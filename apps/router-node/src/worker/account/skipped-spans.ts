/** Divides the time before a period into the spans that this node did not contribute to, each with its reason. */
import { type KnownRound } from '@secagg/node-feature/core-types';

/** Bounds the query that counts the rows of each span. The oldest span includes any earlier rounds. */
const MAX_MISSED_ROUNDS = 32;

export interface Span {
  readonly round: number | null;
  readonly sinceMs: number;
  readonly untilMs: number;
}

export interface SkippedSpan extends Span {
  /** The outcome of the listed requests that arrived in the span. */
  readonly outcome: 'before_first_period' | 'missed_round' | 'other_copy' | 'period_restarted';
}

/** Earlier releases stored only a round's deadline, which is slightly later than the end of its period. */
export const getPeriodEnd = ({ period, timeMs }: KnownRound): number => period?.endMs ?? timeMs;

/** The node cannot know which of its stored requests another copy, or its state before a rollback, has contributed. */
export const getMissedOutcome = ({ absence }: KnownRound): 'missed_round' | 'other_copy' =>
  absence === 'other_copy' ? absence : 'missed_round';

/** Lists the published rounds without this node whose periods ended within a span, latest first. */
export const listMissedRounds = (rounds: readonly KnownRound[], span: Omit<Span, 'round'>): KnownRound[] =>
  rounds.filter((round) => !round.isOurs && getPeriodEnd(round) > span.sinceMs && getPeriodEnd(round) <= span.untilMs);

/**
 * Returns consecutive spans, oldest first. The last one is the time that no published round has covered, and usually
 * has no length.
 * @param rounds the verified rounds, latest first
 * @param firstPeriodMs the start of the first period that the node could contribute to, or Infinity
 */
export function listSkippedSpans(
  rounds: readonly KnownRound[],
  gap: Omit<Span, 'round'>,
  firstPeriodMs: number,
): SkippedSpan[] {
  const spans: SkippedSpan[] = [];
  let sinceMs = Math.min(gap.sinceMs, gap.untilMs);
  const append = (outcome: SkippedSpan['outcome'], untilMs: number, round: number | null = null): void => {
    spans.push({ round, sinceMs, untilMs, outcome });
    sinceMs = untilMs;
  };
  if (firstPeriodMs >= gap.sinceMs) append('before_first_period', Math.min(firstPeriodMs, gap.untilMs));
  const missed = listMissedRounds(rounds, { ...gap, sinceMs }).slice(0, MAX_MISSED_ROUNDS);
  for (const round of missed.reverse()) append(getMissedOutcome(round), getPeriodEnd(round), round.round);
  append('period_restarted', gap.untilMs);
  return spans;
}
