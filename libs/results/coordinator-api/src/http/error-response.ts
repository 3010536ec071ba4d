/** Converts error responses, from a service or from a proxy in front of it, to coded errors. */
import { type ProblemCode, SecaggError } from '@secagg/schema';
import { problems } from '@secagg/schema/internal/problems';
import { PROXY_CREDENTIALS_ADVICE } from '../connection/proxy';
import { CONNECTION_LIMIT_ADVICE } from './connection-limit';

export const isBusyStatus = (status: number): boolean => status >= 500 || status === 429 || status === 408;

/** Standard fields of a problem response, which are not copied into the error's details. */
const STANDARD_FIELDS = new Set(['type', 'title', 'status', 'detail', 'code', 'instance']);
/** Only the client sets these details, because commands print them as their own diagnosis. */
const CLIENT_FIELDS = new Set(['problem', 'advice', 'dropped', 'outboundProxy']);

/**
 * Converts a problem response (RFC 9457) back to the original error.
 *
 * Any other response, such as a proxy's error page or a truncated body, sets `details.foreign`. Its code is
 * `unavailable` for status 407, 408, 429 or 5xx, and `malformed` otherwise. `details.status` is always the HTTP status,
 * and `details.retryAfterMs` is the Retry-After delay, if any. For a foreign response, `details.problem` describes it,
 * and `details.advice` is the likely fix. Status 407 also sets `details.unreachable`, as a rejected tunnel does.
 */
export function problemToError(
  status: number,
  contentType: string,
  body: Uint8Array,
  requestBytes: number,
  { retryAfterMs, location }: { readonly retryAfterMs?: number; readonly location?: string | string[] } = {},
): SecaggError {
  const responseDetails = retryAfterMs === undefined ? { status } : { status, retryAfterMs };
  const problem = contentType.startsWith('application/problem+json') ? parseObject(body) : undefined;
  if (typeof problem?.code === 'string' && Object.hasOwn(problems, problem.code)) {
    const code = problem.code as ProblemCode;
    const isCopied = (name: string): boolean => !STANDARD_FIELDS.has(name) && !CLIENT_FIELDS.has(name);
    const details = Object.fromEntries(Object.entries(problem).filter(([name]) => isCopied(name)));
    const text = typeof problem.detail === 'string' ? problem.detail : problems[code].title;
    return new SecaggError(code, text.slice(0, 2000), { ...details, ...responseDetails });
  }
  const advice = suggestFix(status, requestBytes);
  const cause = `a proxy or another server responded with status ${status}${describeRedirect(location)}`;
  const message = `${cause}; ${advice}`;
  const details = { ...responseDetails, foreign: true, problem: cause, advice };
  if (status === 407)
    return new SecaggError('unavailable', message, { ...details, unreachable: true, outboundProxy: true });
  return new SecaggError(isBusyStatus(status) ? 'unavailable' : 'malformed', message, details);
}

const MAX_LOCATION_LENGTH = 200;

/** Names only the origin, because the rest of a login page's URL can contain a token. */
function describeRedirect(location: string | string[] | undefined): string {
  const isAbsolute = typeof location === 'string' && /^https?:\/\//i.test(location) && URL.canParse(location);
  return isAbsolute ? ` and a redirect to ${new URL(location).origin.slice(0, MAX_LOCATION_LENGTH)}` : '';
}

function parseObject(body: Uint8Array): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(Buffer.from(body).toString('utf8'));
    return typeof value === 'object' && value !== null && !Array.isArray(value)
      ? (value as Record<string, unknown>)
      : undefined;
  } catch {
    return undefined;
  }
}

const REACHABILITY_ADVICE = 'check that the service is running, and that the proxy can reach it';

/** Returns the likely fix for a status that the service did not send. */
function suggestFix(status: number, requestBytes: number): string {
  if (status === 413)
    return `raise the proxy's request body limit (client_max_body_size in nginx) above ${requestBytes} bytes`;
  if (status === 401) return "put the proxy's user name and password in the URL";
  if (status === 407) return PROXY_CREDENTIALS_ADVICE;
  if ([403, 406, 415].includes(status))
    return 'allow this client, and bodies of type application/cbor, in the proxy or web application firewall';
  if (status === 429) return "raise the proxy's rate limit";
  if ([408, 504, 524].includes(status))
    return 'check that the service is running, and that the proxy lets requests stay open for 60 s';
  // Without a free connection to the service, nginx responds with status 500, and Envoy and HAProxy with 503.
  if (status === 500) return `${CONNECTION_LIMIT_ADVICE}, and read the proxy's error log`;
  if (status === 503) return `${REACHABILITY_ADVICE}, and then ${CONNECTION_LIMIT_ADVICE}`;
  if (status >= 500) return REACHABILITY_ADVICE;
  if (status >= 400) return 'check the URL, and that the proxy forwards every path and method';
  if (status >= 300) return 'use the final URL and bypass any login page, because redirects are not followed';
  return 'check the URL, and bypass any login or maintenance page';
}
