/** Explains how a connection differs from the one that psql would make. No message quotes any part of the URL. */
import { getErrorMessage } from '@secagg/host';
import { PostgresClient } from './client';
import { type DatabaseUrl } from './database-url';

type Environment = Readonly<Record<string, string | undefined>>;

export interface Notice {
  readonly level: 'info' | 'warn';
  readonly message: string;
}

const LOCAL_HOST = /^(?:localhost\.?|(?:::ffff:)?127(?:\.\d+){3}|::1)$/i;

/** The variables that psql reads and the driver ignores, each with the parameter that replaces it. */
const IGNORED_VARIABLES = {
  PGSSLROOTCERT: 'sslrootcert',
  PGSSLCERT: 'sslcert',
  PGSSLKEY: 'sslkey',
  PGCHANNELBINDING: 'channel_binding',
};

/** Returns whether the operator has switched TLS off, as opposed to leaving the default. */
export const disablesTls = ({ parameters }: DatabaseUrl, environment: Environment): boolean =>
  (parameters.get('sslmode') || (parameters.get('ssl') === '0' ? 'disable' : environment.PGSSLMODE)) === 'disable';

/** Lists the protections that psql would apply with this URL and environment, and that the driver omits. */
export function listNotices(url: DatabaseUrl, environment: Environment): Notice[] {
  const notices: Notice[] = [];
  const { host, ssl } = new PostgresClient(url.options);
  const isSocket = host.startsWith('/');
  if (!ssl && !isSocket && !disablesTls(url, environment))
    notices.push({
      level: LOCAL_HOST.test(host) ? 'info' : 'warn',
      message:
        'the connection to the database is not encrypted, because its URL has no sslmode; ' +
        'add sslmode=verify-full, or sslmode=disable if you trust the network',
    });
  for (const [variable, parameter] of Object.entries(IGNORED_VARIABLES))
    if (environment[variable] && !url.parameters.get(parameter))
      notices.push({
        level: 'warn',
        message: `${variable} is set but ignored; use the parameter ${parameter} in the database URL instead`,
      });
  return notices;
}

/** Returns whether the server or a pooler has rejected the credentials. PgBouncer uses one code for all its errors. */
export function isAuthenticationFailure(error: unknown): boolean {
  const code = String((Object(error) as { code?: unknown }).code);
  return /^28.{3}$/.test(code) || (code === '08P01' && /^\S+ authentication failed/.test(getErrorMessage(error)));
}

/**
 * Returns a clause to append to a connection error, or an empty string. The result never depends on the password's
 * characters, because that would reveal one of them.
 */
export const adviseOnPassword = (error: unknown, { parameters }: DatabaseUrl): string =>
  isAuthenticationFailure(error) && parameters.get('password')
    ? '; in the parameter password, + means a space, so write a plus sign as %2B'
    : '';
