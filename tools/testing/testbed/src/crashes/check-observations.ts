/** Compares a node's counts of waiting and expired observations with the test's own record of its batches. */
import { type RouterNodeStatus } from '@secagg/client';
import { sum } from '@secagg/sandbox/statistics';
import { type Batch } from './backlog';
import { type Fixture } from './fixture';
import { isDatedBefore, mayBeDatedBefore } from './periods';

const countRows = (batches: readonly Batch[]): number => sum(batches.map(({ observations }) => observations.length));

/** Checks that a node stores exactly its unpublished observations, and has counted those that missed their period. */
export function checkObservations(fixture: Fixture, router: string, status: RouterNodeStatus): void {
  const { backlog, fail } = fixture;
  const expired = backlog.batches.filter((batch) => batch.router === router && batch.isExpired);
  const missed = countRows(expired) + countMissedBeforeAbandoning(fixture, router, status);
  const counted = status.periods?.expired.missed_period ?? 0;
  // If an earlier round returns a batch late, the batch stays in the store until the node's next published round.
  const uncounted = missed - counted;
  if (uncounted < 0 || uncounted > countRows(expired.filter(({ mayBeHeld }) => mayBeHeld)))
    fail(`${router} reports that ${counted} observations missed their period, expected ${missed}`);
  const held = backlog.countObservations(router) + uncounted;
  const { waiting, taken } = status.observations;
  if (waiting + taken !== held)
    fail(`${router} holds ${waiting} waiting and ${taken} reserved observations, expected ${held} in total`);
}

/**
 * A node that abandons a round counts that period's observations as `abandoned`, and older ones as `missed_period`.
 * Checks the first count against the batches' times, and returns the remainder.
 */
function countMissedBeforeAbandoning(fixture: Fixture, router: string, { periods }: RouterNodeStatus): number {
  if (!periods) return 0;
  const { backlog, rounds, participations, fail } = fixture;
  const givenUp = backlog.batches.filter((batch) => batch.router === router && batch.isGivenUp);
  const getStartMs = ({ undecidedIn }: Batch): number | undefined => {
    const abandonedRound = undecidedIn.find((round) => participations.get(router)?.get(round) === 'undecided');
    return abandonedRound === undefined ? undefined : rounds.get(abandonedRound)?.config?.start_ms;
  };
  const least = countRows(givenUp.filter((batch) => !mayBeDatedBefore(batch, getStartMs(batch))));
  const most = countRows(givenUp.filter((batch) => !isDatedBefore(batch, getStartMs(batch))));
  const { abandoned = 0 } = periods.expired;
  if (abandoned < least || abandoned > most)
    fail(`${router} reports ${abandoned} abandoned observations, expected ${least} to ${most}`);
  return countRows(givenUp) - abandoned;
}
