/** Assembles all HTTP operations. The first match wins, so literal path segments must come before parameters. */
import { getInstalledCommand } from '@secagg/host/installed-command';
import { sessionOperations } from '@secagg/http/logins';
import { getOpenApi } from '@secagg/http/openapi';
import { type Operation } from '@secagg/http/operation';
import { pageOperations } from '@secagg/http/page/page-operations';
import { getHealth, getMetrics, getStoreReadiness } from '@secagg/http/probes';
import { type EvidenceRecorder } from '../rounds/misbehaviour';
import { type RuntimeState } from '../state/runtime-state';
import { type CommitteeRouteParts, committeeRoutes } from './committee';
import { fleetRoutes } from './fleet';
import { type OperatorRouteParts, operatorRoutes } from './operator-requests';
import { type ReportRouteParts, reportRoutes } from './reports';
import { type RoundRouteParts, roundRoutes } from './rounds';

/**
 * The services that operations use in addition to the runtime state. Only this file and `startup` may name this type.
 * Every other module declares the members that it uses.
 */
export interface RouteParts extends RoundRouteParts, ReportRouteParts, CommitteeRouteParts, OperatorRouteParts {
  readonly misbehaviour: EvidenceRecorder;
  readonly refreshGauges: () => void;
  /** The directory that contains the built dashboard. */
  readonly page: URL | undefined;
}

/** Anyone can read this text, so it names the fleet's directory only in a local fleet, which listens on loopback. */
function describeLogin({ config, commands }: RouteParts): string {
  const command = `${config.localFleet ? commands.executable : getInstalledCommand()} login link`;
  return `To log in, run \`${command}\` on the machine that has the operator's key, and open the link that it prints.`;
}

export function createOperations(runtime: RuntimeState, parts: RouteParts): Operation[] {
  const { metrics, readiness, logins } = parts;
  const operations: Operation[] = [
    ...roundRoutes(runtime, parts),
    ...reportRoutes(runtime, parts),
    ...committeeRoutes(runtime, parts),
    ...fleetRoutes(runtime, parts.misbehaviour),
    ...operatorRoutes(runtime, parts),
    ...sessionOperations({
      service: 'coordinator',
      id: runtime.context.identity.id,
      logins,
      advice: parts.config.loginsFile === undefined ? describeLogin(parts) : undefined,
    }),
    ...pageOperations('/dashboard', parts.page),
    getHealth('ok'),
    getStoreReadiness(
      'Check that the journal is writable, so that requests can be served (for load balancers)',
      'The journal is not writable, or the service is shutting down',
      () => readiness.checkStore(),
    ),
    getMetrics(metrics, parts.refreshGauges),
  ];
  const guarded = operations.map((operation) => parts.access.guard(operation));
  return [...guarded, getOpenApi('Secagg coordinator', guarded, 'anyone')];
}
