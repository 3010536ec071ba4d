/** Builds views with only the fields that the declarations of the policy's terms read. */
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { clusterHash } from '@secagg/schema/internal/messages/fields';
import { DAY_MS } from '@secagg/schema/internal/time-units';

export const CLUSTER = clusterHash.parse('1'.repeat(16));

export interface TermChanges {
  readonly threshold?: number;
  readonly candidates?: readonly string[];
  readonly routersPerPair?: number;
  readonly cluster?: string;
}

/** Returns the views of the policies 1, 2 and so on, which a node has accepted on the days with those numbers. */
export function createViews(...policies: readonly TermChanges[]): FleetView[] {
  const views: FleetView[] = [];
  for (const { threshold = 3, candidates = ['a'], routersPerPair: routers = 3, cluster = CLUSTER } of policies) {
    const minimum = routers > 1 ? { routers, requests: 400 } : undefined;
    const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 2500, minimum } });
    const version = views.length + 1;
    const policy = {
      version,
      clusters: [{ cluster, layout, min_assumed_colluders: 2, min_participants_per_group: 5 }],
      committee: { threshold, candidates, max_epoch_ms: DAY_MS },
      sealing_suites: [],
    };
    const view = { policy, certificates: new Map(), takenAtMs: version * DAY_MS, previous: views.at(-1) };
    views.push(view as unknown as FleetView);
  }
  return views;
}
