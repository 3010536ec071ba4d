/** Predicts whether a new node must skip the next round, because the fleet's period began before the node joined. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { getPeriodMinimum, listRouters } from '@secagg/protocol/internal/core/round/periods';
import { type PartyId } from '@secagg/schema';
import { MAX_START_DELAY_MS } from '../rounds/result-schedule';

/**
 * Applies to a node that has verified no round, and therefore does not know when the period began. It relies on
 * the coordinator's hint at its schedule, and otherwise on the roster, which shows that enough routers were there earlier.
 */
export function predictLateStart(
  view: FleetView,
  { id, cluster, periods, results }: Pick<Status, 'id' | 'cluster' | 'periods' | 'results'>,
): boolean {
  const policy = view.policy.clusters.find((entry) => entry.cluster === cluster);
  if (!policy || !periods) return false;
  if (results?.next_at && Date.parse(results.next_at) < Date.parse(periods.mark) + periods.min_ms) return true;
  const findAdmission = (router: string): number => view.certificates.get(router as PartyId)?.not_before_ms ?? 0;
  const admissions = listRouters(view, policy)
    .map(findAdmission)
    .sort((a, b) => a - b);
  const quorumAtMs = admissions.at(getPeriodMinimum(view, policy) - 1) ?? Infinity;
  return findAdmission(id) >= quorumAtMs + Math.min(MAX_START_DELAY_MS, periods.min_ms);
}
