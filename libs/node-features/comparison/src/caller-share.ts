/** Limits each caller's share of the evidence, because a caller can choose prompts that favour a model. */
import { clamp } from '@secagg/schema/internal/clamp';
import { type Counts, sumBy } from './counts';

/** The limit applies if the other callers have this many recent samples, which stand for about 50 requests. */
const MIN_OTHER_SAMPLES = 12;
const MIN_SHARE = 0.2;
const MAX_SHARE = 0.5;
/** Lets the first comparisons start. */
const FREE_COMPARISONS = 2;

/**
 * Returns whether a caller may supply another comparison. Its limit is twice an equal share, from 20% to 50%.
 * @param samples the recent samples of each caller
 * @param evidence the challenger's comparisons by caller
 */
export function isWithinShare(caller: string, samples: Counts, evidence: Counts | undefined): boolean {
  const own = evidence?.get(caller) ?? 0;
  if (!evidence || sumBy(samples, ([name, count]) => (name === caller ? 0 : count)) < MIN_OTHER_SAMPLES) return true;
  // Rare callers count only in part, because they cannot supply the share that the busy callers would have to leave.
  const callers = sumBy(samples.values(), (count) => Math.min(1, count / MIN_OTHER_SAMPLES));
  const share = clamp(2 / callers, MIN_SHARE, MAX_SHARE);
  return own < FREE_COMPARISONS + share * sumBy(evidence.values(), (count) => count);
}
