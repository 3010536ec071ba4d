/** A router's mark is the earliest start of a period that it accepts (docs/design/protocol.md, "Periods"). */
import { type RoundConfig } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { ensure } from '../checks/check';
import { type Participation, type RouterState } from './state';

/** Returns true if the router has verified that the round did not use its data. */
export const isRefunded = ({ outcome }: Participation): boolean => outcome === 'aborted' || outcome === 'left_out';

/** Returns the time of a round that may have published this router's data, and 0 for any other round. */
export const getConsumedUntil = (participation: Participation): number =>
  isRefunded(participation) ? 0 : roundConfigMessage.decode(participation.announcement.body).round_time_ms;

/** Returns the part of the mark that follows from the router's rounds and restores. */
export function findMark(
  state: RouterState,
  participations: readonly Participation[] = [...state.participations.values()],
): number {
  return Math.max(state.consumedUntilMs ?? 0, state.restoredAtMs ?? 0, ...participations.map(getConsumedUntil));
}

/**
 * Throws `policy` if the round's period starts before `markMs`.
 * @param reason Explains why the router lacks earlier data.
 */
export function checkMark({ round, start_ms: startMs }: RoundConfig, markMs: number, reason: string): void {
  if (startMs === undefined) return;
  const problem = `round ${round} needs the requests of a whole period, but this node lacks the earliest ones, because ${reason}`;
  ensure('period.mark', startMs >= markMs, 'policy', problem, { round });
}
