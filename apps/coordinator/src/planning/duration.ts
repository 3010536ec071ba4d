/** Lets a round's deadline follow the roster and the signed pairs (docs/reference/rounds.md, "When a router sends"). */
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { COORDINATOR_BYTES_PER_MS, NODE_BYTES_PER_MS } from '@secagg/protocol/internal/core/round/attestation-time';
import { findQuotaRowsMs, PREPARATION_MS } from '@secagg/protocol/internal/core/round/preparation-time';
import { estimateProvenBytes } from '@secagg/protocol/internal/core/verified-inputs/capacity';
import { SCORES_PER_PAIR } from '@secagg/schema/internal/layout/select-scores';
import { ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type ClusterPlan, DEFAULT_REQUESTS_PER_ROUTER } from '../cluster-config';
import { eligibleRouters } from '../fleet/routers';
import { withRosterLimit } from './participant-limit';
import { withActiveFields } from './active-fields';

const MAX_WORD_BYTES = 8;
/** The coordinator's time to receive, verify and store a contribution, apart from its vector. */
const RECEIVE_MS = 10;
/** The coordinator checks proofs one at a time, and allows each a tenth of the time for proving. */
const VERIFY_MS_PER_COORDINATE = PREPARATION_MS.perProvenCoordinate / 10;
/** A node that has joined a fleet with signed pairs but no quotas stores the rows of two full rounds. */
const STORE_MS = PREPARATION_MS.perStoredRow * 2 * ROWS_PER_NODE;

/** Sizing a proof builds its statement, which is too slow to repeat at every check of the epoch. */
const durations = new WeakMap<ClusterPlan, { readonly view: FleetView; readonly durationMs: number }>();

/** Returns the configured duration, plus any further time that nodes need to prepare and upload contributions. */
export function getActiveDuration(view: FleetView, plan: ClusterPlan): number {
  const known = durations.get(plan);
  if (known?.view === view) return known.durationMs;
  const senders = Math.min(withRosterLimit(view, plan).maxParticipants, eligibleRouters(view, plan.cluster).length);
  const durationMs = plan.durationMs + computeGrowthMs(plan, senders) + computePairsMs(view, plan, senders);
  durations.set(plan, { view, durationMs });
  return durationMs;
}

/** The configured duration covers the plan's own limit, so only the routers beyond that limit add time. */
function computeGrowthMs({ vector, keys, fields, maxParticipants }: ClusterPlan, senders: number): number {
  const bytes = (vector?.length ?? keys.length * fields.length) * MAX_WORD_BYTES;
  return Math.ceil(Math.max(0, senders - maxParticipants) * (RECEIVE_MS + bytes / COORDINATOR_BYTES_PER_MS));
}

function computePairsMs(view: FleetView, plan: ClusterPlan, senders: number): number {
  const layout = view.policy.clusters.find(({ cluster }) => cluster === plan.cluster)?.layout;
  if (!layout?.pairs) return 0;
  const { proofs } = layout.pairs;
  const { keys, fields, maxRequestsPerRouter } = withActiveFields(view, plan);
  const dimension = keys.length * fields.length;
  const allRowsMs =
    findQuotaRowsMs(layout.pairs, keys.length, { scoresPerPair: SCORES_PER_PAIR }) ??
    STORE_MS + PREPARATION_MS.perRequest * Math.min(maxRequestsPerRouter, ROWS_PER_NODE);
  const rowsMs = Math.max(0, allRowsMs - PREPARATION_MS.perRequest * DEFAULT_REQUESTS_PER_ROUTER);
  const vectorMs = dimension * (proofs ? PREPARATION_MS.perProvenCoordinate : PREPARATION_MS.perCoordinate);
  // If the layout is too large to prove, planProblems reports it and no round starts.
  const bytes = proofs
    ? (unlessRefused(() => estimateProvenBytes(layout, keys.length, view.policy.committee)) ?? 0)
    : dimension * MAX_WORD_BYTES;
  const uploadMs = Math.max(bytes / NODE_BYTES_PER_MS, (senders * bytes) / COORDINATOR_BYTES_PER_MS);
  const verifyMs = proofs ? senders * dimension * VERIFY_MS_PER_COORDINATE : 0;
  return Math.ceil(rowsMs + vectorMs + uploadMs + verifyMs);
}
