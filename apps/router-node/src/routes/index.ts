/** Assembles all HTTP operations of the node. */
import { type Logins, sessionOperations } from '@secagg/http/logins';
import { getOpenApi } from '@secagg/http/openapi';
import { pageOperations } from '@secagg/http/page/page-operations';
import { getHealth, getMetrics, getStoreReadiness } from '@secagg/http/probes';
import { type Node } from '../node';
import { type RoundMembers } from '../rounds/round-members';
import { type AbortParts } from '../rounds/settle';
import { type VectorService } from '../rounds/vector-service';
import { OwnerProofs } from '../secrets/owner-proofs';
import { getBudgetHistory } from './budget';
import { restrictCallers } from './callers';
import { type ConsentParts, postConsent } from './consent';
import { decisionRoutes } from './decisions';
import { documentRoutes } from './documents';
import { evidenceRoutes } from './evidence';
import { postExportedCalls } from './exported-calls';
import { getSignalHistory } from './signal-history';
import { type IngestRouteParts, ingestRoutes } from './ingest';
import { postLoginLink } from './login-link';
import { nameRoutes } from './names';
import { type SignalRouteParts, signalRoutes } from './signal';
import { getNodeReadiness, getStatus, type StatusSources } from './status';
import { telemetryRoutes } from './telemetry';
import { vectorRoutes } from './vector';
import { postWarnings } from './client-warnings';

export interface OwnerPage {
  /** Undefined if the node requires no authentication. */
  readonly logins: Logins | undefined;
  readonly page: URL | undefined;
}

interface OperationParts
  extends
    IngestRouteParts,
    SignalRouteParts,
    AbortParts,
    ConsentParts,
    Pick<Node, 'fleet' | 'identity' | 'random' | 'warnings'> {
  readonly roundMembers: RoundMembers;
  readonly vectors: VectorService;
}

export function createOperations(
  router: OperationParts,
  sources: StatusSources,
  { logins, page }: OwnerPage,
  refresh: () => Promise<void>,
) {
  const proofs = new OwnerProofs(router);
  const operations = [
    ...ingestRoutes(router),
    postExportedCalls(router),
    ...telemetryRoutes(router),
    ...nameRoutes(router.observations),
    ...signalRoutes(router),
    getSignalHistory(router.config, router.roundMembers, router.store),
    ...vectorRoutes(router.observations, router.vectors),
    ...sources.features.flatMap(({ routes }) => routes),
    getStatus(sources),
    postWarnings(router.warnings),
    ...documentRoutes(router.fleet),
    postConsent(router),
    getBudgetHistory(router),
    ...decisionRoutes(router),
    ...evidenceRoutes(router.store),
    ...sessionOperations({ service: 'router-node', id: router.config.id, logins }),
    postLoginLink(logins, router.now),
    ...pageOperations('/dashboard', page),
    getHealth('alive'),
    getNodeReadiness(router.fleet, router.now, router.store, sources.readiness),
    getStoreReadiness(
      'Reports whether the node can store observations. Use this check to decide whether to send them here',
      'the store is not writable',
      () => sources.readiness.storeProblems(),
    ),
    getMetrics(router.metrics, refresh),
  ].map((operation) => restrictCallers(operation, proofs));
  return [...operations, getOpenApi('Secagg router-node', operations)];
}
