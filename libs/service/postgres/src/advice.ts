/** Explains how a connection differs from the one that psql would make. No message quotes any part of the URL. */
import { getErrorMessage } from '@secagg/host/faults';
import { type DatabaseUrl } from './database-url';

type Environment = Readonly<Record<string, string | undefined>>;

/** The variables that psql reads and the driver ignores, each with the parameter that replaces it. */
const IGNORED_VARIABLES = {
  PGSSLROOTCERT: 'sslrootcert',
  PGSSLCERT: 'sslcert',
  PGSSLKEY: 'sslkey',
  PGCHANNELBINDING: 'channel_binding',
};

/** Returns a warning for each variable with which psql would protect the connection, and which the driver ignores. */
export const listIgnoredVariables = ({ parameters }: DatabaseUrl, environment: Environment): string[] =>
  Object.entries(IGNORED_VARIABLES)
    .filter(([variable, parameter]) => environment[variable] && !parameters.get(parameter))
    .map(
      ([variable, parameter]) =>
        `${variable} is set but ignored; use the parameter ${parameter} in the database URL instead`,
    );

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
