/** Converts a failure without a response, such as a timeout or an untrusted certificate, to a coded error. */
import { SecaggError } from '@secagg/schema';
import { ConnectionError } from '../connection/connection-error';

/** OpenSSL error codes for a certificate that does not chain to a trusted CA. */
const UNKNOWN_AUTHORITY = /^(SELF_SIGNED_CERT_IN_CHAIN|DEPTH_ZERO_SELF_SIGNED_CERT|UNABLE_TO_(GET|VERIFY)_.*)$/;

const TRUST_ADVICE =
  'to trust a private CA, or that of a proxy that inspects TLS, set NODE_EXTRA_CA_CERTS to its certificate file; ' +
  "Node.js ignores the system's store";
const OWN_CA_ADVICE =
  'to trust another CA, such as that of a proxy that inspects TLS, append its certificate to coordinatorCaFile or ' +
  'the option ca, which replaces all other CAs';

/**
 * Returns an `unavailable` error with `details.unreachable`. If they are known, `details.network` is the code of the
 * system, TLS or the HTTP parser, such as ECONNREFUSED, and `details.advice` is the likely fix for
 * `details.problem`.
 * @param service the service's name, and whether the client trusts only its own CA certificates
 */
export function toUnreachableError(cause: unknown, service: { name: string; hasOwnCa: boolean }): SecaggError {
  // The errors of Node.js come from another realm in a sandbox, so `instanceof Error` can be false.
  const { code, message } = (cause ?? {}) as { code?: unknown; message?: unknown };
  const network = typeof code === 'string' ? code : undefined;
  const description = (typeof message === 'string' && message.trim()) || (network ?? 'unknown error');
  const trustAdvice = service.hasOwnCa ? OWN_CA_ADVICE : TRUST_ADVICE;
  const connectionAdvice = cause instanceof ConnectionError ? cause.advice : undefined;
  const advice = UNKNOWN_AUTHORITY.test(network ?? '') ? trustAdvice : connectionAdvice;
  const problem = `cannot reach the ${service.name}: ${description}`;
  const details = { unreachable: true, ...(network !== undefined && { network }) };
  if (advice === undefined) return new SecaggError('unavailable', problem, details);
  return new SecaggError('unavailable', `${problem}; ${advice}`, { ...details, problem, advice });
}
