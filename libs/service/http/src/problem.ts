/** Converts errors to HTTP problem details (RFC 9457). No other module does this. */
import { type ServerResponse } from 'node:http';
import { isDiskFault } from '@secagg/host/faults';
import { SecaggError } from '@secagg/schema';
import { problems } from '@secagg/schema/internal/problems';
import { NO_STORE } from './cache-control';
import { type Reply } from './operation';

export const PROBLEM_TYPE = 'application/problem+json';

/**
 * Maps unexpected errors to `internal`. Their messages could contain anything, so they are never sent to the client.
 */
export function asSecaggError(error: unknown): SecaggError {
  if (error instanceof SecaggError) return error;
  if (isDiskFault(error)) return new SecaggError('unavailable', 'the store is not writable at the moment');
  return new SecaggError('internal', problems.internal.title);
}

export function problemReply(error: SecaggError): Reply {
  const { title, status } = problems[error.code];
  const { retryAfterS, ...details } = error.details;
  const body = {
    ...details,
    type: `urn:secagg:problem:${error.code}`,
    title,
    status,
    detail: error.message,
    code: error.code,
  };
  const headers = buildHeaders(status, retryAfterS);
  return { status, type: PROBLEM_TYPE, body: JSON.stringify(body), headers };
}

function buildHeaders(status: number, retryAfterS: unknown): Record<string, string> | undefined {
  if (status === 401) return { 'www-authenticate': 'Bearer' };
  if (status !== 429 && status !== 503) return undefined;
  return { 'retry-after': String(typeof retryAfterS === 'number' ? Math.max(1, retryAfterS) : 1) };
}

/** Sends a problem for a request that has not been routed. `isLast` closes the connection afterwards. */
export function sendProblem(response: ServerResponse, problem: SecaggError, isLast: boolean): void {
  const { status, type, headers, body } = problemReply(problem);
  const length = Buffer.byteLength(body as string);
  const all = {
    'content-type': type,
    'content-length': length,
    'cache-control': NO_STORE,
    ...headers,
    ...(isLast ? { connection: 'close' } : {}),
  };
  response.writeHead(status, all).end(body);
}
