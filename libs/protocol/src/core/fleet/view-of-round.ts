/** Selects the fleet documents that apply to a round (docs/design/protocol.md, "Which documents apply"). */
import { type RoundConfig } from '@secagg/schema';
import { ensure, reject } from '../checks/check';
import { type FleetView } from './fleet-view';

/**
 * Returns the view that a round was announced under. If newer documents exist, the round is accepted only if it was
 * announced before they were issued or before this party accepted them. A round in progress therefore survives the
 * publication of new documents, however long ago they were signed.
 * @throws SecaggError `policy` if the documents are unknown or were already superseded.
 */
export function viewOfRound(
  view: FleetView,
  config: Pick<RoundConfig, 'policy_version' | 'roster_version' | 'round_time_ms' | 'round'>,
): FleetView {
  const named = namedView(view, config);
  const isNewer = config.policy_version > view.policy.version || config.roster_version > view.roster.version;
  const problem = isNewer
    ? 'announced under a policy or roster that this party does not know'
    : 'announced under a policy or roster older than the latest known';
  const at = { round: config.round };
  if (!named) reject('fleet.newest', 'policy', `round ${config.round}: ${problem}`, at);
  const wasNewest = isBeforeChanges(view, named, config.round_time_ms);
  ensure('fleet.newest', wasNewest, 'policy', `round ${config.round}: ${problem}`, at);
  return named;
}

/** Returns whether a round announced at `atMs` precedes every update after the named view. */
function isBeforeChanges(view: FleetView, named: FleetView, atMs: number): boolean {
  for (let known = view; known !== named;) {
    const { previous } = known;
    if (previous === undefined || atMs >= changedAtMs(previous, known)) return false;
    known = previous;
  }
  return true;
}

/** Returns the retained view with the policy and roster versions that a round names, even if it has been superseded. */
export function namedView(
  view: FleetView,
  config: Pick<RoundConfig, 'policy_version' | 'roster_version'>,
): FleetView | undefined {
  for (let known: FleetView | undefined = view; known; known = known.previous) {
    if (known.policy.version === config.policy_version && known.roster.version === config.roster_version) return known;
  }
  return undefined;
}

/**
 * Returns the time until which rounds under the previous view are accepted: when its successor was issued or when this
 * party accepted it, whichever is later. The acceptance time includes the clock tolerance, because the coordinator's
 * clock may be ahead.
 */
function changedAtMs(before: FleetView, after: FleetView): number {
  const changed = [
    ...(after.policy.version > before.policy.version ? [after.policy.issued_at_ms] : []),
    ...(after.roster.version > before.roster.version ? [after.roster.issued_at_ms] : []),
  ];
  const taken = after.takenAtMs === undefined ? 0 : after.takenAtMs + after.policy.clock_tolerance_ms;
  return Math.max(Math.min(...changed), taken);
}
