/** Checks that a round with a minimum per pair opened only the pair that the nodes share, and with the right sums. */
import { type PublishedResult } from '@secagg/protocol';
import { sum } from '@secagg/sandbox/statistics';
import { signalKey } from '@secagg/schema';
import { type Batch, countShared } from './backlog';
import { type FinishedRound } from './fixture';
import { type FleetKind, getPairMinimum, isCount, SHARED_PAIR } from './terms';

const SHARED_KEY = signalKey(SHARED_PAIR.model, SHARED_PAIR.task);

/**
 * Lists the differences between a result and the batches that it contains. The means are checked separately.
 * @param included the batches whose slots have a presence
 */
export function checkOpenings(
  kind: FleetKind,
  { signal, withheld, presence }: PublishedResult & Pick<FinishedRound, 'presence'>,
  included: readonly Batch[],
): string[] {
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
  return problems;
}
