/**
 * Checks that a round with a minimum per pair opened only the pair that the nodes share, and with the right sums. Its
 * quality must open only if two nodes supplied it.
 */
import { type PublishedResult } from '@secagg/protocol';
import { sum } from '@secagg/sandbox/statistics';
import { signalKey } from '@secagg/schema';
import { type Batch, countShared } from './backlog';
import { type FinishedRound } from './fixture';
import { countScores, type FleetKind, getPairMinimum, isCount, SHARED_PAIR, SHARED_SCORE } from './terms';

const SHARED_KEY = signalKey(SHARED_PAIR.model, SHARED_PAIR.task);
const MAX_STANDARD_ERRORS = 8;

/**
 * Lists the differences between a result and the batches that it contains. The means are checked separately.
 * @param included the batches whose slots have a presence
 */
export function checkOpenings(
  kind: FleetKind,
  result: PublishedResult & Pick<FinishedRound, 'presence'>,
  included: readonly Batch[],
): string[] {
  const { signal, withheld, presence } = result;
  const minimum = getPairMinimum(kind);
  if (!minimum) return [];
  if (!presence) return ['the round has no minimum per pair'];
  const closed = new Set(withheld.flatMap(({ key, reason }) => (reason === 'few_routers' ? [key] : [])));
  const problems = Object.keys(presence)
    .filter((key) => key !== SHARED_KEY && !closed.has(key))
    .map((key) => `${key} is open, although at most one router used it`);
  const compare = (what: string, actual: number, expected: number): void => {
    if (!isCount(kind, actual, expected)) problems.push(`${SHARED_KEY} ${what}: expected ${expected}, got ${actual}`);
  };
  const routers = [...new Set(included.map(({ router }) => router))];
  const counts = routers.map((id) => countShared(included.filter(({ router }) => router === id)));
  const expectedPresence = sum(counts.map((count) => Math.min(count, minimum.requests)));
  compare('presence', presence[SHARED_KEY], expectedPresence);
  const isOpen = !closed.has(SHARED_KEY);
  if (isOpen) compare('total_samples', signal.reward_signals[SHARED_KEY]?.total_samples ?? 0, sum(counts));
  // Between k - 1 and k full routers, the outcome depends on the noise.
  const fullRouters = expectedPresence / minimum.requests;
  if (isOpen ? fullRouters <= minimum.routers - 1 : fullRouters >= minimum.routers)
    problems.push(`${SHARED_KEY} is ${isOpen ? 'open' : 'closed'} with a presence of ${expectedPresence}`);
  return isOpen ? [...problems, ...checkQuality(result, included, countScores(minimum.requests))] : problems;
}

/** @param batchScores the number of scores in a full batch */
function checkQuality(
  { details, withheld }: PublishedResult,
  included: readonly Batch[],
  batchScores: number,
): string[] {
  const scorers = included.flatMap(({ router, observations }) =>
    observations.flatMap(({ quality }) => (quality === undefined ? [] : router)),
  );
  const counts = [...new Set(scorers)].map((id) => scorers.filter((scorer) => scorer === id).length);
  // Unless two routers each have a full batch, the outcome depends on the noise.
  const mustOpen = counts.filter((count) => count >= batchScores).length >= 2;
  if (withheld.some(({ key, reason }) => key === SHARED_KEY && reason === 'few_suppliers'))
    return mustOpen ? [`quality is closed with ${scorers.length} scores`] : [];
  if (counts.length < 2) return ['quality is open, although at most one router supplied it'];
  const value = details[SHARED_KEY]?.unclamped.quality_score ?? NaN;
  const error = details[SHARED_KEY]?.standard_errors.quality_score ?? 0;
  const isClose = Math.abs(value - SHARED_SCORE) <= MAX_STANDARD_ERRORS * error + 1e-4;
  return isClose ? [] : [`${SHARED_KEY} quality_score: expected ${SHARED_SCORE}, got ${value}`];
}
