/** Distinguishes a change of the documents during a round from a coordinator that continues to use outdated ones. */
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type RoundConfig } from '@secagg/schema';

/**
 * Returns true if a round names older documents than the node's, and was announced before the newer ones were issued
 * or received. The time of receipt includes the clock tolerance, because the coordinator's clock may be ahead.
 */
export function isSuperseded(
  { policy, roster, takenAtMs }: FleetView,
  config: Pick<RoundConfig, 'policy_version' | 'roster_version' | 'round_time_ms'>,
): boolean {
  if (config.policy_version > policy.version || config.roster_version > roster.version) return false;
  const receivedAtMs = takenAtMs === undefined ? 0 : takenAtMs + policy.clock_tolerance_ms;
  const changed = [
    ...(config.policy_version < policy.version ? [policy] : []),
    ...(config.roster_version < roster.version ? [roster] : []),
  ];
  return changed.some(({ issued_at_ms: issuedAtMs }) => config.round_time_ms < Math.max(issuedAtMs, receivedAtMs));
}
