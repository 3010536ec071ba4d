/** Divides the reports since startup into those that count, and those that are omitted, skipped or rejected. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { type AcceptedReports } from '../worker/diagnostics/status-jobs';

type Reports = NonNullable<Status['reports']>;

const COUNTED = new Set<AcceptedReports[number][0]>(['matched_score', 'waiting', 'in_round', 'published', 'compared']);

const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);

/**
 * Also returns `accepted` from the store's tally. The main thread counts a batch only when it responds, so its number
 * lags behind the outcomes while a body is being stored.
 * @param knowsCatalogue false if the node cannot know yet whether a round would count the waiting requests
 */
export function describeOutcomes(
  accepted: AcceptedReports,
  { skipped, rejected }: Pick<Reports, 'skipped' | 'rejected'>,
  knowsCatalogue: boolean,
): Required<Pick<Reports, 'accepted' | 'outcomes'>> {
  let counted = 0;
  const omitted: Record<string, number> = {};
  for (const [outcome, reports] of accepted) {
    const isUndetermined = outcome === 'waiting' && !knowsCatalogue;
    const reason = isUndetermined ? 'undetermined' : outcome;
    if (COUNTED.has(outcome) && !isUndetermined) counted += reports;
    else if (reports !== 0) omitted[reason] = (omitted[reason] ?? 0) + reports;
  }
  return {
    accepted: counted + sum(Object.values(omitted)),
    outcomes: { counted, omitted, skipped: sum(Object.values(skipped)), rejected: sum(Object.values(rejected)) },
  };
}
