/** Creates the node's HTTP servers, with their logins and operations. */
import { type IncomingHttpHeaders } from 'node:http';
import { type Reports } from '@secagg/gateway-formats/report-counts';
import { Logins, readBearerToken } from '@secagg/http/logins';
import { type HttpServers, httpServers } from '@secagg/http/servers';
import { SecaggError } from '@secagg/schema';
import { fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { type Warnings } from '../conditions/warning-list';
import { checkRejection, INGEST_SOURCES } from '../monitoring/setup-warnings';
import { createOperations } from '../routes';
import { MAX_PAYLOADS_BYTES } from '../routes/ingest';
import { type StartFiles } from '../secrets/key-files';
import { KnownTokens } from './known-tokens';
import { type Monitoring } from './monitoring';
import { type RouterParts } from './router';

/** How long a shutdown waits for requests in progress. */
export const STOP_GRACE_MS = 5000;

/** The operations with which a gateway reports its requests. */
const REQUEST_OPERATIONS = new Set(['post-litellm', 'post-observations', 'post-traces', 'post-logs', 'put-signal']);

export function createServers(router: RouterParts, monitoring: Monitoring, { listLogins }: StartFiles): HttpServers {
  const { config, context, log, metrics, now } = router;
  const tokens = listLogins && new KnownTokens(router, router.store.acceptedTokens, listLogins);
  const logins =
    tokens && new Logins(tokens.listLogins, context.identity.secretKey, now, { ended: router.store.endedSessions });
  const page = new URL('./dashboard/', import.meta.url);
  const operations = createOperations(router, monitoring.statusSources, { logins, page }, monitoring.refreshGauges);
  return httpServers(operations, config, {
    service: 'router-node',
    logins,
    isPrivate: logins !== undefined,
    rejectedScrapes: router.rejectedScrapes,
    closing: new AbortController(),
    graceMs: STOP_GRACE_MS,
    log,
    metrics,
    largestBodyBytes: Math.max(MAX_PAYLOADS_BYTES, fleetDocumentsMessage.maxBytes),
    onRejected: (cause, operation, headers) => {
      recordRejection(router.warnings, router.reports, cause, operation);
      const code = cause instanceof SecaggError ? cause.code : 'internal';
      if (!REQUEST_OPERATIONS.has(operation)) return;
      if (code === 'bad_token') router.rejectedBatches.recordToken(false);
      if (isKnownSender(tokens, code, headers)) router.rejectedBatches.record(code);
    },
  });
}

/** Without a token file, any client may report, except for a third-party web page. */
function isKnownSender(tokens: KnownTokens | undefined, code: string, headers?: IncomingHttpHeaders): boolean {
  return tokens && headers ? tokens.has(readBearerToken(headers)) : code !== 'foreign_request';
}

/** Makes a rejected request visible in the status. */
function recordRejection(warnings: Warnings, reports: Reports, cause: unknown, operation: string): void {
  for (const warning of checkRejection(cause, operation)) warnings.raise(warning);
  const source = INGEST_SOURCES.get(operation);
  if (source && cause instanceof SecaggError) reports.addFailure(source, cause);
}
