/** Names what can happen to a request (docs/reference/troubleshooting.md, "The account"). */

/** The outcomes of listed requests that should have reached a result. */
export const LOSSES = ['missed_round', 'period_restarted', 'expired', 'abandoned'] as const;
export type Loss = (typeof LOSSES)[number];

export type Outcome =
  | Loss
  | 'waiting'
  | 'in_round'
  | 'published'
  | 'carried'
  | 'encrypted'
  | 'other_copy'
  | 'before_first_period'
  | 'unlisted'
  | 'unsampled'
  | 'displaced'
  | 'routed'
  | 'compared'
  | 'later_attempt'
  | 'unverified_mark'
  | 'stale';

/** The number of requests with each outcome. */
export type Outcomes = Readonly<Partial<Record<Outcome, number>>>;

/** The sum has only positive integers, although the counts of signals can be fractional. */
export function addOutcomes(...parts: readonly Outcomes[]): Outcomes {
  const sum: Partial<Record<Outcome, number>> = {};
  for (const part of parts)
    for (const [outcome, requests] of Object.entries(part) as [Outcome, number][])
      if (requests >= 0.5) sum[outcome] = (sum[outcome] ?? 0) + Math.round(requests);
  return sum;
}

/** Counts the requests with the selected outcomes, or all requests. */
export const countOutcomes = (
  outcomes: Outcomes,
  selected: readonly Outcome[] = Object.keys(outcomes) as Outcome[],
): number => selected.reduce((sum, outcome) => sum + (outcomes[outcome] ?? 0), 0);

/** Gives up to `limit` requests another outcome. */
export function moveOutcome(outcomes: Outcomes, from: Outcome, to: Outcome, limit = Infinity): Outcomes {
  const available = outcomes[from] ?? 0;
  const moved = Math.min(available, limit);
  return addOutcomes({ ...outcomes, [from]: available - moved }, { [to]: moved });
}
