/** Ends a round that an earlier release has announced in a mode that no longer runs. */
import { type CoordinatorEvent, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';

/**
 * Returns the events that abort such a round, so that its routers get their refunds. A round whose set has been
 * proposed continues, because a request to abort could split the votes, and an undecided round refunds nothing.
 */
export function abortRemovedMode({ phase, verified: { key, config } }: RoundState, nowMs: number): CoordinatorEvent[] {
  if (config.layout.vector || config.layout.max_requests_per_pair !== undefined) return [];
  const abort: CoordinatorEvent = { type: 'abort-proposed', key, reason: 'policy' };
  if (phase === 'collecting') return [{ type: 'round-closed', key, atMs: nowMs }, abort];
  return phase === 'checking' ? [abort] : [];
}
