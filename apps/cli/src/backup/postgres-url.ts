/** The PostgreSQL connection settings from `DATABASE_URL`, for this process and for PostgreSQL's client tools. */
import { ConfigError, HostFault } from '@secagg/host';

export interface PostgresUrl {
  readonly url: string;
  /** The environment for `pg_dump` and `pg_restore`. Command-line arguments would be visible to all local users. */
  readonly environment: Readonly<Record<string, string>>;
  /** Redacts the password from a server message. */
  withoutPassword(message: string): string;
}

/** Maps URL parameters to libpq's environment variables. */
const parameters: Readonly<Record<string, string>> = {
  host: 'PGHOST',
  port: 'PGPORT',
  sslmode: 'PGSSLMODE',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  application_name: 'PGAPPNAME',
  options: 'PGOPTIONS',
};

/**
 * Variables that are passed on because the coordinator's driver also reads them. Variables that could select a
 * different database than the URL does are excluded.
 */
const inherited = [
  'PATH',
  'HOME',
  'PGHOST',
  'PGPORT',
  'PGUSER',
  'PGPASSWORD',
  'PGPASSFILE',
  'PGDATABASE',
  'PGSSLMODE',
  'PGSSLROOTCERT',
  'PGSSLCERT',
  'PGSSLKEY',
];

/**
 * @throws HostFault if the URL is missing or invalid. The message omits the URL, because any part of a mistyped URL may
 * belong to the password.
 */
export function postgresUrl(environment: Readonly<Record<string, string | undefined>>): PostgresUrl {
  const url = environment.DATABASE_URL;
  if (url === undefined || url === '')
    throw new ConfigError("DATABASE_URL is not set; set it to the URL of the coordinator's database");
  const named = toLibpqEnvironment(url);
  const kept = inherited.flatMap((name) =>
    environment[name] === undefined ? [] : [[name, environment[name]] as const],
  );
  const whole: Record<string, string> = { ...Object.fromEntries(kept), ...named, LC_ALL: 'C', TZ: 'UTC' };
  const passwords = [whole.PGPASSWORD ?? '', parseUrl(url).password].filter((text) => text !== '');
  return {
    url,
    environment: whole,
    withoutPassword: (message) =>
      passwords.reduce((text, password) => text.replaceAll(password, '(password)'), message),
  };
}

function parseUrl(url: string): URL {
  // The error of `new URL` would contain the URL.
  const found = URL.canParse(url) ? new URL(url) : undefined;
  if (found && ['postgres:', 'postgresql:'].includes(found.protocol)) return found;
  throw new ConfigError('DATABASE_URL is not a postgres:// URL');
}

function toLibpqEnvironment(url: string): Record<string, string> {
  const { hostname, port, username, password, pathname, searchParams } = parseUrl(url);
  try {
    const parts = {
      PGHOST: hostname.replace(/^\[(.*)\]$/, '$1'),
      PGPORT: port,
      PGUSER: username,
      PGPASSWORD: password,
      PGDATABASE: pathname.slice(1),
    };
    const given = Object.entries(parts)
      .filter(([, text]) => text !== '')
      .map(([name, text]) => [name, decodeURIComponent(text)]);
    return { ...Object.fromEntries(given), ...settings(searchParams) } as Record<string, string>;
  } catch (error) {
    throw error instanceof HostFault ? error : new ConfigError('DATABASE_URL is not correctly percent-encoded');
  }
}

function settings(searchParams: URLSearchParams): Record<string, string> {
  const { uselibpqcompat, ...given } = Object.fromEntries(searchParams);
  const known = Object.entries(given).map(([name, value]) => {
    if (!Object.hasOwn(parameters, name))
      throw new ConfigError(
        `DATABASE_URL has a parameter other than ${Object.keys(parameters).join(', ')} and uselibpqcompat`,
      );
    return [parameters[name], name === 'sslmode' && uselibpqcompat !== 'true' ? toLibpqSslMode(value) : value];
  });
  return Object.fromEntries(known) as Record<string, string>;
}

/**
 * For the same sslmode, the coordinator's driver verifies certificates more strictly than libpq. Backups use the
 * stricter behaviour.
 */
const toLibpqSslMode = (mode: string): string =>
  mode === 'disable' ? mode : mode === 'no-verify' ? 'require' : 'verify-full';
