/** Creates the node's HTTP servers, with their logins and operations. */
import { type HttpServers, httpServers, Logins } from '@secagg/http';
import { fleetDocumentsMessage, SecaggError } from '@secagg/schema';
import { checkRejection, INGEST_SOURCES } from '../monitoring/setup-warnings';
import { type RouterParts } from '../rounds/router-parts';
import { createOperations } from '../routes';
import { MAX_PAYLOADS_BYTES } from '../routes/ingest';
import { type StartFiles } from '../secrets/key-files';
import { type Monitoring } from './monitoring';

/** How long a shutdown waits for requests in progress. */
export const STOP_GRACE_MS = 5000;

export function createServers(router: RouterParts, monitoring: Monitoring, { listLogins }: StartFiles): HttpServers {
  const { config, context, log, metrics, now } = router;
  const logins = listLogins && new Logins(listLogins, context.identity.secretKey, now);
  const page = new URL('./dashboard/', import.meta.url);
  const operations = createOperations(monitoring.statusSources, { logins, page }, monitoring.refreshGauges);
  return httpServers(operations, config, {
    logins,
    isPrivate: logins !== undefined,
    closing: new AbortController(),
    graceMs: STOP_GRACE_MS,
    log,
    metrics,
    largestBodyBytes: Math.max(MAX_PAYLOADS_BYTES, fleetDocumentsMessage.maxBytes),
    onRejected: (cause, operation) => recordRejection(router, cause, operation),
  });
}

/** Makes a rejected request visible in the status. */
function recordRejection({ warnings, reports }: RouterParts, cause: unknown, operation: string): void {
  for (const warning of checkRejection(cause, operation)) warnings.raise(warning);
  const source = INGEST_SOURCES.get(operation);
  if (source && cause instanceof SecaggError) reports.addFailure(source, cause);
}
