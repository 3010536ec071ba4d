/** Assembles all HTTP operations of the node. */
import {
  getHealth,
  getMetrics,
  getOpenApi,
  getStoreReadiness,
  type Logins,
  pageOperations,
  sessionOperations,
} from '@secagg/http';
import { getBudgetHistory } from './budget';
import { decisionRoutes } from './decisions';
import { documentRoutes } from './documents';
import { evidenceRoutes } from './evidence';
import { getSignalHistory } from './signal-history';
import { ingestRoutes } from './ingest';
import { postLoginLink } from './login-link';
import { nameRoutes } from './names';
import { signalRoutes } from './signal';
import { getNodeReadiness, getStatus, type StatusSources } from './status';
import { telemetryRoutes } from './telemetry';
import { vectorRoutes } from './vector';
import { postWarnings } from './client-warnings';

export interface OwnerPage {
  /** Undefined if the node requires no authentication. */
  readonly logins: Logins | undefined;
  readonly page: URL | undefined;
}

export function createOperations(sources: StatusSources, { logins, page }: OwnerPage, refresh: () => Promise<void>) {
  const { router } = sources;
  const operations = [
    ...ingestRoutes(router),
    ...telemetryRoutes(router),
    ...nameRoutes(router),
    ...signalRoutes(router),
    getSignalHistory(router),
    ...vectorRoutes(router),
    ...sources.features.flatMap(({ routes }) => routes),
    getStatus(sources),
    postWarnings(router.warnings),
    ...documentRoutes(router.fleet),
    getBudgetHistory(router),
    ...decisionRoutes(router),
    ...evidenceRoutes(router.store),
    ...sessionOperations({ service: 'router-node', id: router.config.id, logins }),
    postLoginLink(logins, router.now),
    ...pageOperations('/dashboard', page),
    getHealth('alive'),
    getNodeReadiness(router, sources.readiness),
    getStoreReadiness(
      'Reports whether the node can store observations. Use this check to decide whether to send them here',
      'the store is not writable',
      () => sources.readiness.storeProblems(),
    ),
    getMetrics(router.metrics, refresh),
  ];
  return [...operations, getOpenApi('Secagg router-node', operations)];
}
