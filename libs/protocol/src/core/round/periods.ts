/**
 * The rules of periods that every party can check from an announcement (docs/design/protocol.md, "Periods"). Varying
 * participation reveals individual inputs across rounds (So et al., arXiv:2106.03328), so the minimum is high.
 */
import { type ClusterPolicy, type RoundConfig } from '@secagg/schema';
import { type Carried } from '@secagg/schema/internal/messages/carried';
import { findConflict, getModes } from '@secagg/schema/internal/modes';
import { type FleetView, listEligibleRouters } from '../fleet/fleet-view';
import { createPolicyCheck } from './privacy';

/** Returns how many of a cluster's routers must take part in a round with a period. */
export const getPeriodQuorum = (routers: number): number => Math.ceil((3 * routers) / 4);

/** Returns the number of participants among which the routers that carry each earlier round still reach `minimum`. */
export const getCarryingMinimum = (minimum: number, carried: Carried | undefined): number =>
  minimum + Math.max(0, ...(carried?.rounds ?? []).map(({ without = [] }) => without.length));

/** Returns the number of routers that the roster assigns to a cluster. */
export const countRouters = (view: FleetView, policy: ClusterPolicy): number => listRouters(view, policy).length;

export function listRouters(view: FleetView, policy: ClusterPolicy): string[] {
  // If several clusters admit every router, the roster does not show which routers belong to this one.
  const isUnknown = policy.members.length === 0 && view.policy.clusters.length > 1;
  return isUnknown ? [] : listEligibleRouters(view, policy);
}

/** Returns the lowest minimum of participants that a round with a period may announce. */
export const getPeriodMinimum = (view: FleetView, policy: ClusterPolicy): number =>
  Math.max(policy.min_participants_per_group, getPeriodQuorum(countRouters(view, policy)));

/** Throws `policy` unless the round has the period and the minimum of participants that the policy requires. */
export function checkPeriodTerms(view: FleetView, policy: ClusterPolicy, config: RoundConfig): void {
  const rejectUnless = createPolicyCheck(config);
  const { start_ms: startMs, min_participants_per_group: announced } = config;
  if (!policy.periods)
    return rejectUnless('period.length', startMs === undefined, 'it has a period, but the policy has none');
  const { min_ms: minMs } = policy.periods;
  const lengthMs = startMs === undefined ? 0 : config.round_time_ms - startMs;
  rejectUnless('period.length', lengthMs >= minMs, `expected a period of at least ${minMs} ms, got ${lengthMs} ms`);
  const minimum = getPeriodMinimum(view, policy);
  rejectUnless(
    'period.participants',
    announced >= minimum,
    `periods require a minimum of ${minimum} routers, got ${announced}`,
  );
  if (!config.carried) return;
  const carrying = getCarryingMinimum(minimum, config.carried);
  rejectUnless(
    'carry.participants',
    announced >= carrying,
    `its carried rounds require a minimum of ${carrying} routers, got ${announced}`,
  );
}

/** Explains why a cluster cannot be upgraded to periods, or returns undefined if it can. */
export const findPeriodsConflict = (policy: ClusterPolicy): string | undefined =>
  findConflict({ ...getModes(policy), layout: true }, 'layout');

/** Returns a note for a cluster of requests that has no periods. The unit `router` and vectors do not need them. */
export function describeMissingPeriods(
  policy: ClusterPolicy | undefined,
): { reason: string; detail: string; action: string; severity: 'note' } | undefined {
  if (!policy || policy.periods || !policy.privacy_units.includes('request')) return undefined;
  const conflict = findPeriodsConflict(policy);
  return {
    reason: 'no_periods',
    detail: "the cluster has no periods, so an extra round can publish one router's own totals",
    action: conflict
      ? `periods and their signed layout prevent this, but ${conflict}`
      : "unless this fleet is only for evaluation, the fleet's operator should allow only one round per period with secagg fleet upgrade --periods",
    severity: 'note',
  };
}
