/** Recognises the problems that a healthy fleet passes through, during which the operator can only wait. See ADR 292. */
import { type Due, type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { waitingEnrolments } from '@secagg/protocol/internal/core/coordinator/enrolments';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState, type WaitingEnrolment } from '@secagg/protocol/internal/core/coordinator/state';

const FORMING = ['no_routers', 'fleet_forming'];

/** Returns the overview's problems, except temporary states that need no action. */
export function omitPassingStates({ due, clusters }: Overview, state: CoordinatorState, nowMs: number): Due[] {
  const isForming = due.some(({ reason }) => FORMING.includes(reason));
  const awaitsMaintainer = waitingEnrolments(state, nowMs).every((party) => mayBeDeferred(party, state, clusters));
  const passing = ['budget', ...FORMING, ...(isForming || awaitsMaintainer ? ['approval'] : [])];
  return due.filter(({ reason }) => !passing.includes(reason));
}

/**
 * The maintainer can defer the admission of a preapproved router until the next result. Only the fleet directory
 * records the preapproval, so every invited router gets that time.
 */
function mayBeDeferred(
  { invitation, atMs }: WaitingEnrolment,
  state: CoordinatorState,
  clusters: Overview['clusters'],
): boolean {
  if (!invitation?.roles.includes('router')) return false;
  const scheduled = clusters.find(({ cluster, next }) => cluster === invitation.cluster && next !== null);
  const period = scheduled && pastRounds(state, scheduled.cluster).period;
  return period !== undefined && period.endMs <= atMs;
}
