/**
 * Upper bounds on the values of an announcement that the policy leaves to the coordinator (docs/design/protocol.md,
 * "Checks by a router"). Only routers apply them, because stored transcripts of earlier releases may exceed them.
 */
import { type ClusterPolicy } from '@secagg/schema';
import { isWatchKey, MAX_WATCH_KEYS } from '@secagg/schema/internal/signal/watch-keys';
import { type FleetView, listEligibleRouters } from '../fleet/fleet-view';
import { createPolicyCheck } from '../round/privacy';
import { type VerifiedRound } from '../round/verified-round';

/**
 * Returns the highest minimum of participants that a router accepts. A router divides its noise by the announced
 * minimum, so a minimum that the roster cannot reach would only weaken the router's own share.
 */
export const getHighestMinimum = (view: FleetView, policy: ClusterPolicy): number =>
  Math.max(policy.min_participants_per_group, listEligibleRouters(view, policy).length);

/** Throws `policy` if the round requires too many routers, or lists too many watched pairs. */
export function checkRoundBounds({ view, policy, config }: VerifiedRound): void {
  const rejectUnless = createPolicyCheck(config);
  const minimum = config.min_participants_per_group;
  const highest = getHighestMinimum(view, policy);
  rejectUnless(
    'round.minimum',
    minimum <= highest,
    `expected a minimum of at most ${highest} routers, which the roster and the policy allow, got ${minimum}`,
  );
  const reserved = config.layout.keys.filter(isWatchKey).length;
  rejectUnless(
    'round.watched_pairs',
    reserved <= MAX_WATCH_KEYS,
    `expected at most ${MAX_WATCH_KEYS} watched pairs including the judge, got ${reserved}`,
  );
}
