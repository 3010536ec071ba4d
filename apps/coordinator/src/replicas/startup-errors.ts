/** Explains why the coordinator cannot start on a PostgreSQL database. No message contains any part of a password. */
import { isTlsCode } from '@secagg/host/contact-problem';
import { exitCodes, getErrorMessage, HostFault } from '@secagg/host/faults';
import { adviseOnPassword, type DatabaseUrl, ENCODING_ADVICE, isAuthenticationFailure } from '@secagg/postgres';
import { SecaggError } from '@secagg/schema';
import { parseUrl, SETTING } from './connect';

const getErrorCode = (error: unknown): string =>
  typeof error === 'object' && error !== null && 'code' in error ? String(error.code) : '';

/** The SQLSTATE of a write to a standby, or to a server that was made read-only. */
const READ_ONLY = '25006';
/** The SQLSTATE of a protocol violation, which PgBouncer uses for all its own errors. */
const POOLER_ERROR = '08P01';

/** SQLSTATE codes that need an operator's attention (PostgreSQL documentation, Appendix A). */
const PERMANENT_ERRORS: readonly (readonly [code: RegExp, text: string])[] = [
  [/^3D000$/, 'the database does not exist'],
  [/^42501$/, 'permission denied; the user must own the database or a schema, or have CREATE on the public schema'],
  [/^3F000$/, 'the database has no schema to create tables in; run CREATE SCHEMA public'],
  [/^42P07$/, "the database contains another application's tables; create an empty database"],
];

/**
 * Returns whether an error comes from the network, or from a server that is read-only, starting, stopping or out of
 * resources (SQLSTATE classes 08, 53 and 57). A later attempt can then succeed, for example after a failover.
 */
export function isTransient(error: unknown): boolean {
  const code = getErrorCode(error);
  if (error instanceof HostFault || error instanceof SecaggError || isTlsCode(code)) return false;
  if (explainRejection(error) !== undefined) return false;
  const isSystemError = /^E[A-Z_]+$/.test(code) && !code.startsWith('ERR_');
  const isServerBusy = code === READ_ONLY || /^(08|53|57).{3}$/.test(code);
  return isSystemError || isServerBusy || /timeout|terminated/i.test(getErrorMessage(error));
}

/** Converts an error at startup into a HostFault. Returns undefined if the error has no known cause. */
export function toDatabaseFault(error: unknown, url: string): HostFault | undefined {
  if (error instanceof HostFault) return error;
  if (isTransient(error)) {
    const isReadOnly = getErrorCode(error) === READ_ONLY;
    const why = isReadOnly
      ? "the server is a standby or read-only; use the primary's address, or restart after the failover"
      : 'the database is unreachable';
    return createFault(exitCodes.away, why, error, url);
  }
  const why = explainTlsError(error, url) ?? explainRejection(error);
  return why === undefined
    ? undefined
    : createFault(exitCodes.config, why + adviseOnPassword(error, parseUrl(url)), error, url);
}

/** Converts a failure to connect. Its cause is never a bug, because no query of the coordinator has run yet. */
export const toConnectionFault = (error: unknown, url: string): HostFault =>
  toDatabaseFault(error, url) ??
  createFault(exitCodes.config, "the connection failed; check the URL's port and parameters", error, url);

function explainRejection(error: unknown): string | undefined {
  const code = getErrorCode(error);
  const text = getErrorMessage(error);
  if (code === '28000' && /no encryption|SSL off/.test(text))
    return 'authentication failed without TLS; add sslmode=verify-full, or allow this host and user in pg_hba.conf';
  if (isAuthenticationFailure(error))
    return 'authentication failed; check the user, the password and that the server accepts this host';
  if (code === POOLER_ERROR && text === 'SSL required') return 'the pooler requires TLS; add sslmode=verify-full';
  if (code === POOLER_ERROR && text.startsWith('unsupported startup parameter'))
    return 'the pooler rejects a setting; remove it from options or PGOPTIONS, and apply it with ALTER ROLE ... SET';
  if (/^SASL: .*client password must be/.test(text)) return 'the server requires a password, but the URL has none';
  return PERMANENT_ERRORS.find(([pattern]) => pattern.test(code))?.[1];
}

function explainTlsError(error: unknown, url: string): string | undefined {
  const code = getErrorCode(error);
  if (/does not support SSL/i.test(getErrorMessage(error)))
    return 'the URL requires TLS, but the server does not support it; enable TLS on the server, or set sslmode=disable';
  if (code.startsWith('ERR_OSSL_'))
    return 'the client certificate is unusable; check that sslkey is the unencrypted key of sslcert';
  if (!isTlsCode(code)) return undefined;
  if (code === 'EPROTO' || code.startsWith('ERR_SSL_'))
    return "the TLS handshake failed; check sslcert, sslkey and the server's TLS settings";
  if (code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID')
    return "the server's TLS certificate is not valid now; renew it, or correct this machine's clock";
  const why =
    code === 'ERR_TLS_CERT_ALTNAME_INVALID'
      ? "the server's TLS certificate names another host; use that name in the URL"
      : "the server's TLS certificate is not trusted; check sslrootcert";
  return why + describeStricterMode(parseUrl(url).parameters);
}

/** Explains why psql can connect with the same URL. The driver checks more than libpq in three modes. */
function describeStricterMode(parameters: DatabaseUrl['parameters']): string {
  const mode = parameters.get('sslmode') ?? '';
  if (parameters.get('uselibpqcompat') === 'true' || !['prefer', 'require', 'verify-ca'].includes(mode)) return '';
  return `. The driver treats sslmode=${mode} as verify-full; add uselibpqcompat=true for the weaker checks of psql`;
}

/**
 * The driver's messages name the host, the port and the database. If the URL has an @ after its host, these can be
 * pieces of a password with an unencoded delimiter, so the message and the cause are omitted.
 */
function createFault(exitCode: HostFault['exitCode'], why: string, error: unknown, url: string): HostFault {
  const code = getErrorCode(error);
  if (parseUrl(url).mayExposePassword)
    return new HostFault(exitCode, `${SETTING}: ${why} (${code || 'no error code'}); ${ENCODING_ADVICE}`);
  // If a host has several addresses, Node.js reports an error without a message.
  return new HostFault(exitCode, `${SETTING}: ${why} (${getErrorMessage(error) || code})`, { cause: error });
}
