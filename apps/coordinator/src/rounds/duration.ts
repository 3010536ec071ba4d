/** Lets a round's deadline follow the pairs that the policy signs (docs/reference/rounds.md, "When a router sends"). */
import { type FleetView } from '@secagg/protocol';
import { estimateProvenBytes, PREPARATION_MS } from '@secagg/protocol/internal';
import { unlessRefused } from '@secagg/schema';
import { ROWS_PER_NODE } from '@secagg/schema/internal';
import { type ClusterPlan, DEFAULT_REQUESTS_PER_ROUTER } from '../cluster-config';
import { eligibleRouters } from '../fleet/routers';
import { withActiveFields } from './sampling';

/** Uploads are assumed to have 1 Mbit/s at each node, and to share 100 Mbit/s at the coordinator. */
const NODE_BYTES_PER_MS = 125;
const COORDINATOR_BYTES_PER_MS = 12_500;
const MAX_WORD_BYTES = 8;

/** Sizing a proof builds its statement, which is too slow to repeat at every check of the epoch. */
const durations = new WeakMap<ClusterPlan, { readonly view: FleetView; readonly durationMs: number }>();

/** Returns the configured duration, plus any further time that nodes need to prepare and upload the signed pairs. */
export function getActiveDuration(view: FleetView, plan: ClusterPlan): number {
  const known = durations.get(plan);
  if (known?.view === view) return known.durationMs;
  const durationMs = plan.durationMs + computeExtension(view, plan);
  durations.set(plan, { view, durationMs });
  return durationMs;
}

function computeExtension(view: FleetView, plan: ClusterPlan): number {
  const layout = view.policy.clusters.find(({ cluster }) => cluster === plan.cluster)?.layout;
  if (!layout?.pairs) return 0;
  const { proofs } = layout.pairs;
  const { keys, fields, maxRequestsPerRouter } = withActiveFields(view, plan);
  const dimension = keys.length * fields.length;
  const coveredRows = Math.min(plan.maxRequestsPerRouter, DEFAULT_REQUESTS_PER_ROUTER);
  const rowsMs = PREPARATION_MS.perRequest * (Math.min(maxRequestsPerRouter, ROWS_PER_NODE) - coveredRows);
  const vectorMs = dimension * (proofs ? PREPARATION_MS.perProvenCoordinate : PREPARATION_MS.perCoordinate);
  // If the layout is too large to prove, planProblems reports it and no round starts.
  const bytes = proofs
    ? (unlessRefused(() => estimateProvenBytes(layout, keys.length, view.policy.committee)) ?? 0)
    : dimension * MAX_WORD_BYTES;
  const senders = Math.min(plan.maxParticipants, eligibleRouters(view, plan.cluster).length);
  const uploadMs = Math.max(bytes / NODE_BYTES_PER_MS, (senders * bytes) / COORDINATOR_BYTES_PER_MS);
  return Math.max(0, Math.ceil(rowsMs + vectorMs + uploadMs));
}
