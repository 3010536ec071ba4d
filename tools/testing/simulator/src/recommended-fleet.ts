/** Sets up a simulated fleet with the policy and the plan that `secagg fleet init --owners several` generates. */
import { FleetFiles } from '@secagg/fixtures/fleet';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId } from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type Stage } from './stage';

interface FleetOptions {
  readonly nodes: readonly string[];
  readonly models: readonly string[];
  /** The clock that dates the fleet's documents. */
  readonly nowMs?: () => number;
}

/** Signs the generated policy again with keys from the seed, so that the run is reproducible. Starts no machine. */
export function createRecommendedFleet(
  stage: Stage,
  { nodes, models, nowMs }: FleetOptions,
): { fleet: FleetFiles; reader: Identity } {
  const { policy, plan } = stage.readNewFleet(nodes, models);
  const { v: _v, fleet: name, not_after_ms: _notAfterMs, ...terms } = policy;
  const fleet = new FleetFiles({ name, folder: stage.folder, lifetimeMs: 365 * DAY_MS, nowMs });
  const { cluster } = fleet;
  fleet.enrol('coordinator', ['coordinator']);
  const reader = fleet.enrol('operator', ['operator']);
  for (const id of nodes) {
    fleet.enrol(id, policy.committee.candidates.includes(id as PartyId) ? ['router', 'committee'] : ['router']);
    fleet.writeStoreKey(id);
    stage.add(id, 'router-node', fleet.configureRouter(id, stage.urlOf('coordinator'), {}));
  }
  fleet.signDocuments({ ...terms, clusters: [{ ...policy.clusters[0], cluster }] });
  fleet.writeDocuments();
  fleet.writeStatement(policy.freshness?.max_age_ms);
  const settings = { freshnessFile: fleet.at('freshness.cbor'), clusters: [{ ...plan, cluster }] };
  stage.add('coordinator', 'coordinator', fleet.configureCoordinator(settings));
  return { fleet, reader };
}
