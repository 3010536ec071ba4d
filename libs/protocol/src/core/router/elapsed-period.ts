/**
 * Measures a period on the router's own clock (docs/design/protocol.md, "Periods"). The announced times can differ from
 * that clock by the policy's tolerance, so they do not show how much traffic a contribution covers.
 */
import { ensure } from '../checks/check';
import { type VerifiedRound } from '../round/verified-round';
import { isRefunded } from './mark';
import { type Participation, type RouterState } from './state';

/** Returns the shortest period that a router accepts on its own clock. The missing tenth allows for skew and timers. */
export const getShortestPeriod = (minMs: number): number => minMs - Math.floor(minMs / 10);

/** Returns when a round claimed this router's data, or 0 if the round has returned that data. */
export const getClaimTime = (participation: Participation): number =>
  isRefunded(participation) ? 0 : (participation.claimedAtMs ?? 0);

/** Returns when the router's clock ends a period that starts at `startMs`, or at its last claim if that is later. */
export function findPeriodEnd(
  state: RouterState,
  minMs: number,
  startMs: number,
  participations: readonly Participation[] = [...state.participations.values()],
): number {
  return Math.max(startMs, state.claimedAtMs ?? 0, ...participations.map(getClaimTime)) + getShortestPeriod(minMs);
}

/** Throws `policy`, with `availableAtMs`, if the round's period is still too short on this router's clock. */
export function checkElapsedPeriod(state: RouterState, { config, policy, at }: VerifiedRound, nowMs: number): void {
  if (!policy.periods || config.start_ms === undefined) return;
  const endMs = findPeriodEnd(state, policy.periods.min_ms, config.start_ms);
  const problem =
    `round ${config.round} is ${Math.ceil((endMs - nowMs) / 1000)} s too early for a period of ` +
    `${policy.periods.min_ms / 1000} s on this node's clock; synchronise the clocks of this machine and the coordinator`;
  ensure('period.elapsed', nowMs >= endMs, 'policy', problem, { ...at, availableAtMs: endMs });
}
