/** The PostgreSQL connection settings from `DATABASE_URL`, for this process and for PostgreSQL's client tools. */
import { ConfigError } from '@secagg/host/settings/read-settings';
import {
  adviseOnPassword,
  checkDatabaseUrl,
  type ClientOptions,
  ENCODING_ADVICE,
  listIgnoredVariables,
  PostgresClient,
} from '@secagg/postgres';
import { type ToolTls, translateTls } from './postgres-tls';

export interface PostgresUrl extends Omit<ToolTls, 'variables'> {
  readonly url: string;
  readonly options: ClientOptions;
  /** The environment for the client tools. Command-line arguments would be visible to all local users. */
  readonly environment: Readonly<Record<string, string>>;
  readonly warnings: readonly string[];
  /** Returns a clause to append to a connection error, or an empty string. */
  advise(error: unknown): string;
  /** Redacts the password from a message of the server, the driver or a tool. */
  withoutPassword(message: string): string;
}

/** Maps the parameters that the driver and libpq read in the same way to libpq's environment variables. */
const VARIABLES: Readonly<Record<string, string>> = {
  sslnegotiation: 'PGSSLNEGOTIATION',
  application_name: 'PGAPPNAME',
  connect_timeout: 'PGCONNECT_TIMEOUT',
  channel_binding: 'PGCHANNELBINDING',
};

/** Variables that are passed on. Those that could select a different database than the driver does are excluded. */
const INHERITED = ['PATH', 'HOME', 'PGPASSFILE', 'PGSSLNEGOTIATION'];

/**
 * The tools receive the address that the driver has parsed, so they always reach the coordinator's database.
 * @throws HostFault if the URL is missing or invalid. The message omits the URL, because any part of a mistyped URL may
 * belong to the password.
 */
export function postgresUrl(environment: Readonly<Record<string, string | undefined>>): PostgresUrl {
  const url = environment.DATABASE_URL;
  if (url === undefined || url === '')
    throw new ConfigError("DATABASE_URL is not set; set it to the URL of the coordinator's database");
  const parsed = checkDatabaseUrl('DATABASE_URL', url);
  const { options, parameters, mayExposePassword } = parsed;
  const { variables: tlsVariables, ...tls } = translateTls(parsed, environment);
  // The tools use the variables that name TLS files, so the command does not ignore those.
  const warnings = listIgnoredVariables(parsed, { PGCHANNELBINDING: environment.PGCHANNELBINDING });
  const { host, port, user, password, database } = new PostgresClient(options);
  const variables: [name: string, value: string | undefined][] = [
    ...INHERITED.map((name): [string, string | undefined] => [name, environment[name]]),
    ...Object.entries(VARIABLES).map(([name, variable]): [string, string | undefined] => [
      variable,
      parameters.get(name),
    ]),
    ...Object.entries({ PGHOST: host, PGPORT: String(port), PGUSER: user, PGPASSWORD: password, PGDATABASE: database }),
    ...Object.entries(tlsVariables),
    ['PGOPTIONS', options.options],
  ];
  const given = Object.fromEntries(variables.flatMap(([name, value]) => (value ? [[name, value]] : [])));
  const passwords = password ? [password, encodeURIComponent(password)] : [];
  return {
    url,
    options,
    environment: { ...given, LC_ALL: 'C', TZ: 'UTC' },
    ...tls,
    warnings,
    advise: (error) => adviseOnPassword(error, parsed),
    withoutPassword: (message) =>
      mayExposePassword
        ? `the URL has an @ after its host, so the details are hidden; ${ENCODING_ADVICE}`
        : passwords.reduce((text, secret) => text.replaceAll(secret, '(password)'), message),
  };
}
