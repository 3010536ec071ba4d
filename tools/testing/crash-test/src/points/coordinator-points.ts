/** Crash points of the coordinator (apps/coordinator/src/failpoint.ts). */
import { type CoordinatorEvent } from '@secagg/protocol/internal/core/coordinator/state';
import { around, type CrashPoint, type Need, points, serving } from './crash-point';

/**
 * Events that this test does not trigger. `contributions-listed` is written only by coordinators that share a database
 * (see apps/coordinator/test/replicas.full.spec.ts), and `restored` only after restoring a backup (see
 * e2e/backups/backup.full.spec.ts).
 */
type Elsewhere = 'contributions-listed' | 'restored';

/** Every journal event of the coordinator. The type makes compilation fail if a new event is not listed. */
const events: Readonly<Record<Exclude<CoordinatorEvent['type'], Elsewhere>, Need>> = {
  'fleet-updated': 'fleet',
  'freshness-taken': 'fleet',
  'epoch-started': 'epoch',
  'seat-taken': 'epoch',
  'epoch-proposed': 'epoch',
  'epoch-signed': 'epoch',
  'round-announced': 'round',
  'contribution-accepted': 'round',
  'round-closed': 'round',
  'report-received': 'round',
  'round-proposed': 'round',
  'abort-proposed': 'abort',
  'vote-received': 'round',
  'transfer-received': 'transfer',
  'answer-received': 'round',
  'presence-opened': 'presence',
  'round-published': 'round',
  'round-undecided': 'undecided',
  // The coordinator deletes a round from its journal one or two seconds after the round finishes.
  'round-released': 'round',
  'epochs-released': 'epoch',
  'outcome-attested': 'round',
  'misbehaviour-proven': 'probe',
  'enrolment-asked': 'probe',
};

/** The coordinator's other durable writes. Transcripts are pruned one or two seconds after their round finishes. */
const writes: Readonly<Record<string, Need>> = {
  migration: 'birth',
  'finish-round': 'round',
  'prune-transcripts': 'round',
  'prune-records': 'round',
  check: 'probe',
};

/**
 * HTTP operations by OpenAPI operation id. The list covers every write and the reads that the fleet itself uses. The
 * test fails if a traced operation is missing.
 */
const operations: Readonly<Record<string, Need>> = {
  'post-contribution': 'round',
  'get-open-round': 'round',
  'get-work': 'round',
  'get-round-status': 'round',
  'get-views': 'round',
  'get-arrivals': 'round',
  'get-presence': 'presence',
  'get-transcript': 'round',
  'get-outcome': 'probe',
  'post-report': 'round',
  'post-vote': 'round',
  'post-answer': 'round',
  'post-outcome': 'round',
  'post-round': 'round',
  'post-transfer': 'transfer',
  'post-epoch': 'epoch',
  'post-seat': 'epoch',
  'post-epoch-signature': 'epoch',
  'put-fleet': 'fleet',
  'get-fleet': 'probe',
  'put-freshness': 'fleet',
  'get-freshness': 'probe',
  'get-current-epoch': 'probe',
  'get-catalogue': 'probe',
  'get-latest-round': 'probe',
  'get-signal': 'probe',
  'get-budget': 'probe',
  'get-decision': 'probe',
  'get-inclusion': 'probe',
  'get-regressions': 'probe',
  'list-evidence': 'probe',
  'get-evidence': 'probe',
  'post-evidence': 'probe',
  'list-enrolments': 'probe',
  'post-enrolment': 'probe',
  'post-reload': 'probe',
  'post-announcement': 'probe',
  'post-progress-proof': 'probe',
  'get-overview': 'probe',
  'list-rounds': 'probe',
  'get-round-progress': 'probe',
  'get-round-details': 'probe',
  'get-routers': 'probe',
  'get-trends': 'probe',
  'get-signal-history': 'probe',
  'get-session': 'probe',
  'post-session': 'probe',
  'post-login': 'probe',
  'delete-session': 'probe',
  'get-root': 'probe',
  'get-page-folder': 'probe',
  'get-page': 'probe',
  'get-page-file': 'probe',
  'get-health': 'probe',
  'get-readiness': 'probe',
  'get-store-readiness': 'probe',
  'get-metrics': 'probe',
  'get-openapi': 'probe',
};

export const coordinatorOperations: readonly string[] = Object.keys(operations);

export const coordinatorPoints: readonly CrashPoint[] = [
  ...points('coordinator', { ...writes, ...events }, around),
  ...points('coordinator', operations, serving),
];
