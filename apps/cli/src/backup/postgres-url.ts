/** The PostgreSQL connection settings from `DATABASE_URL`, for this process and for PostgreSQL's client tools. */
import { ConfigError } from '@secagg/host';
import {
  checkDatabaseUrl,
  type ClientOptions,
  type DatabaseUrl,
  ENCODING_ADVICE,
  PostgresClient,
} from '@secagg/postgres';

export interface PostgresUrl {
  readonly url: string;
  readonly options: ClientOptions;
  /** The environment for `pg_dump` and `pg_restore`. Command-line arguments would be visible to all local users. */
  readonly environment: Readonly<Record<string, string>>;
  /** Redacts the password from a message of the server, the driver or a tool. */
  withoutPassword(message: string): string;
}

/** Maps the parameters that the driver and libpq read in the same way to libpq's environment variables. */
const VARIABLES: Readonly<Record<string, string>> = {
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslnegotiation: 'PGSSLNEGOTIATION',
  application_name: 'PGAPPNAME',
  options: 'PGOPTIONS',
  connect_timeout: 'PGCONNECT_TIMEOUT',
  channel_binding: 'PGCHANNELBINDING',
};

/** Variables that are passed on. Those that could select a different database than the driver does are excluded. */
const INHERITED = ['PATH', 'HOME', 'PGPASSFILE', 'PGSSLMODE', 'PGSSLROOTCERT', 'PGSSLCERT', 'PGSSLKEY'];

/**
 * The tools receive the address that the driver has parsed, so they always reach the coordinator's database.
 * @throws HostFault if the URL is missing or invalid. The message omits the URL, because any part of a mistyped URL may
 * belong to the password.
 */
export function postgresUrl(environment: Readonly<Record<string, string | undefined>>): PostgresUrl {
  const url = environment.DATABASE_URL;
  if (url === undefined || url === '')
    throw new ConfigError("DATABASE_URL is not set; set it to the URL of the coordinator's database");
  const { options, parameters, mayExposePassword } = checkDatabaseUrl('DATABASE_URL', url);
  const { host, port, user, password, database } = new PostgresClient(options);
  const variables: [name: string, value: string | undefined][] = [
    ...INHERITED.map((name): [string, string | undefined] => [name, environment[name]]),
    ...Object.entries(VARIABLES).map(([name, variable]): [string, string | undefined] => [
      variable,
      parameters.get(name),
    ]),
    ...Object.entries({ PGHOST: host, PGPORT: String(port), PGUSER: user, PGPASSWORD: password, PGDATABASE: database }),
    ['PGSSLMODE', toLibpqSslMode(parameters)],
  ];
  const given = Object.fromEntries(variables.flatMap(([name, value]) => (value ? [[name, value]] : [])));
  const passwords = password ? [password, encodeURIComponent(password)] : [];
  return {
    url,
    options,
    environment: { ...given, LC_ALL: 'C', TZ: 'UTC' },
    withoutPassword: (message) =>
      mayExposePassword
        ? `the URL has an @ after its host, so the details are hidden; ${ENCODING_ADVICE}`
        : passwords.reduce((text, secret) => text.replaceAll(secret, '(password)'), message),
  };
}

/**
 * For the same sslmode, the coordinator's driver verifies certificates more strictly than libpq. Backups use the
 * stricter behaviour.
 */
function toLibpqSslMode(parameters: DatabaseUrl['parameters']): string | undefined {
  const [mode, ssl] = [parameters.get('sslmode'), parameters.get('ssl')];
  if (!mode) return !ssl ? undefined : ssl === '0' ? 'disable' : ssl === 'no-verify' ? 'require' : 'verify-full';
  if (parameters.get('uselibpqcompat') === 'true' || mode === 'disable') return mode;
  return mode === 'no-verify' ? 'require' : 'verify-full';
}
