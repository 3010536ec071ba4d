/**
 * Checks that a round with a minimum per pair opened only the pair that the nodes share, and with the right sums. Its
 * quality must open only if two nodes supplied it.
 */
import { type PublishedResult } from '@secagg/protocol';
import { sum } from '@secagg/sandbox/statistics';
import { signalKey } from '@secagg/schema';
import { type Batch, countShared } from './backlog';
import { type CarriedBatches, NO_CARRIED_BATCHES } from './carried';
import { type FinishedRound } from './fixture';
import {
  countScores,
  type FleetKind,
  getPairMinimum,
  isCount,
  MAX_REQUESTS_PER_PAIR,
  SHARED_PAIR,
  SHARED_SCORE,
} from './terms';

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
  carried: CarriedBatches = NO_CARRIED_BATCHES,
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
  const requests = countRequests([...included, ...carried.requests]);
  const counts = [...requests.values()].map((count) => Math.min(count, MAX_REQUESTS_PER_PAIR));
  const expectedPresence = sum(counts.map((count) => Math.min(count, minimum.requests)));
  compare('presence', presence[SHARED_KEY], expectedPresence);
  const isOpen = !closed.has(SHARED_KEY);
  if (isOpen) compare('total_samples', signal.reward_signals[SHARED_KEY]?.total_samples ?? 0, sum(counts));
  // Between k - 1 and k full routers, the outcome depends on the noise.
  const fullRouters = expectedPresence / minimum.requests;
  if (isOpen ? fullRouters <= minimum.routers - 1 : fullRouters >= minimum.routers)
    problems.push(`${SHARED_KEY} is ${isOpen ? 'open' : 'closed'} with a presence of ${expectedPresence}`);
  if (!isOpen) return problems;
  const scores = [...requests].map(([id, count]) => {
    const rows = [...included, ...carried.scores].flatMap((batch) => (batch.router === id ? batch.observations : []));
    return Math.min(rows.filter(({ quality }) => quality !== undefined).length, count, MAX_REQUESTS_PER_PAIR);
  });
  return [...problems, ...checkQuality(result, scores.filter(Boolean), countScores(minimum.requests))];
}

/** Returns each router's requests of the shared pair, before its limit. */
const countRequests = (batches: readonly Batch[]): Map<string, number> =>
  new Map([...Map.groupBy(batches, ({ router }) => router)].map(([id, own]) => [id, countShared(own)]));

/** Lists the requests whose means a result must have. A span beyond the limit gives them other weights, and has none. */
export function listOpenRequests(included: readonly Batch[], { requests }: CarriedBatches): Batch['observations'] {
  const batches = [...included, ...requests];
  const isScaled = Math.max(...countRequests(batches).values()) > MAX_REQUESTS_PER_PAIR;
  return isScaled ? [] : batches.flatMap(({ observations }) => observations);
}

/**
 * @param counts the number of scores of each router that has any
 * @param batchScores the number of scores in a full batch
 */
function checkQuality(
  { details, withheld }: PublishedResult,
  counts: readonly number[],
  batchScores: number,
): string[] {
  // Unless two routers each have a full batch, the outcome depends on the noise.
  const mustOpen = counts.filter((count) => count >= batchScores).length >= 2;
  if (withheld.some(({ key, reason }) => key === SHARED_KEY && reason === 'few_suppliers'))
    return mustOpen ? [`quality is closed with ${sum(counts)} scores`] : [];
  if (counts.length < 2) return ['quality is open, although at most one router supplied it'];
  const value = details[SHARED_KEY]?.unclamped.quality_score ?? NaN;
  const error = details[SHARED_KEY]?.standard_errors.quality_score ?? 0;
  const isClose = Math.abs(value - SHARED_SCORE) <= MAX_STANDARD_ERRORS * error + 1e-4;
  return isClose ? [] : [`${SHARED_KEY} quality_score: expected ${SHARED_SCORE}, got ${value}`];
}
