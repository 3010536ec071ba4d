/** Converts a failure without a response, such as a timeout or an untrusted certificate, to a coded error. */
import { SecaggError } from '@secagg/schema';
import { OutboundProxyError } from '../connection/connection-error';
import { isDropped, isUnknownAuthority } from '../connection/error-codes';
import { CONNECTION_LIMIT_ADVICE } from './connection-limit';

const TRUST_ADVICE =
  'to trust a private CA, or that of a proxy that inspects TLS, set NODE_EXTRA_CA_CERTS to its certificate file; ' +
  "Node.js ignores the system's store";
const OWN_CA_ADVICE =
  'to trust another CA, such as that of a proxy that inspects TLS, append its certificate to coordinatorCaFile or ' +
  'the option ca, which replaces all other CAs';

/**
 * Returns an `unavailable` error with `details.unreachable`. If they are known, `details.network` is the code of the
 * system, TLS or the HTTP parser, such as ECONNREFUSED, and `details.advice` is the likely fix for
 * `details.problem`. `details.outboundProxy` is set if the client's own proxy failed, and `details.dropped` if the
 * service or its reverse proxy closed the connection.
 * @param service the service's name, and whether the client trusts only its own CA certificates
 */
export function toUnreachableError(cause: unknown, service: { name: string; hasOwnCa: boolean }): SecaggError {
  // The errors of Node.js come from another realm in a sandbox, so `instanceof Error` can be false.
  const { code, message } = (cause ?? {}) as { code?: unknown; message?: unknown };
  const network = typeof code === 'string' ? code : undefined;
  const description = (typeof message === 'string' && message.trim()) || (network ?? 'unknown error');
  const diagnosis = diagnose(cause, network, service.hasOwnCa);
  const problem = `cannot reach the ${service.name}: ${description}`;
  const details = { unreachable: true, ...(network !== undefined && { network }) };
  if (diagnosis === undefined) return new SecaggError('unavailable', problem, details);
  return new SecaggError('unavailable', `${problem}; ${diagnosis.advice}`, { ...details, problem, ...diagnosis });
}

interface Diagnosis {
  readonly advice: string;
  readonly outboundProxy?: true;
  readonly dropped?: true;
}

function diagnose(cause: unknown, code: string | undefined, hasOwnCa: boolean): Diagnosis | undefined {
  if (cause instanceof OutboundProxyError) return { advice: cause.advice, outboundProxy: true };
  if (isUnknownAuthority(code)) return { advice: hasOwnCa ? OWN_CA_ADVICE : TRUST_ADVICE };
  if (isDropped(code))
    return { advice: `${CONNECTION_LIMIT_ADVICE}, and whether the service is running`, dropped: true };
  return undefined;
}
