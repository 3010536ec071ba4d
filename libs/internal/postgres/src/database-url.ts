/**
 * Prepares a PostgreSQL URL for the driver, which parses it. The driver misreads a few forms that psql accepts, so these
 * are rewritten as parameters that it understands. No error quotes the URL or the driver's message, because a typo can
 * put the password anywhere.
 */
import { ConfigError, readCertificates, readPublicFile } from '@secagg/host';
import pg from 'pg';
import { type ClientOptions } from './client';

export interface DatabaseUrl {
  /** The options for a `PostgresClient` or a pool. */
  readonly options: ClientOptions;
  /** The URL's parameters. `connect_timeout` is in seconds, and all other timeouts are in milliseconds. */
  readonly parameters: ReadonlyMap<string, string>;
  /** True if an unencoded delimiter may have turned pieces of the password into the host, port or database. */
  readonly mayExposePassword: boolean;
}

export const ENCODING_ADVICE = 'in a password, percent-encode / ? # % and @ as %2F %3F %23 %25 and %40';

/** Splits a URL at the same delimiters as the driver, without decoding it. */
const URL_PARTS = /^(postgres(?:ql)?:\/\/(?:[^/?#]*@)?)([^/?#]*)([^?#]*)(?:\?([^#]*))?(#.*)?$/s;
/** Parameters whose values can legitimately contain an @. */
const FREE_TEXT = /(?<=^|&)(user|password|host|dbname|options|application_name|ssl(rootcert|cert|key))=[^&]*/g;
const TIMEOUTS = ['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout', 'query_timeout'];
/** The units of time in PostgreSQL's settings, in milliseconds. */
const UNITS = { us: 0.001, ms: 1, s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000 };
/** The limit of PostgreSQL's timeouts and of Node.js's timers. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;

/**
 * @param setting the name of the setting, for error messages
 * @throws ConfigError if the URL has an unsupported form or an invalid parameter
 */
export function parseDatabaseUrl(setting: string, url: string): DatabaseUrl {
  const parts = URL_PARTS.exec(url.trim());
  if (!parts) throw new ConfigError(`${setting} is not a postgres:// URL`);
  const [, start, address, path, query = '', fragment = ''] = parts;
  const mayExposePassword = `${path}${query.replace(FREE_TEXT, '')}${fragment}`.includes('@');
  const reject = (why: string): never => {
    throw new ConfigError(`${setting}: ${mayExposePassword ? `invalid URL; ${ENCODING_ADVICE}` : why}`);
  };
  const given = new Map(new URLSearchParams(query));
  // Errors quote the database, the user and the paths of files, so these must not contain the password.
  const otherValues = [path, ...[...given].flatMap(([name, value]) => (name === 'password' ? [] : value))];
  if (otherValues.some((text) => /[?&;]password=/i.test(text)))
    reject('password= is not a separate parameter; put ? before the first parameter, and & between parameters');
  if ([address, given.get('host'), given.get('hostaddr'), given.get('port')].some((text) => text?.includes(',')))
    reject('several hosts are not supported; use one address that always leads to the primary server');

  const changed = convertTimeouts(given, reject);
  const hasOnlyPort = /^:\d*$/.test(address);
  if (hasOnlyPort && !given.get('port')) changed.set('port', address.slice(1));
  const hostaddr = given.get('hostaddr');
  if (hostaddr && (hasOnlyPort || address === '') && !given.get('host')) changed.set('host', hostaddr);
  // Unlike in psql, the path takes precedence, because earlier releases ignored dbname.
  const database = path.length > 1 ? path : `/${encodeURI(given.get('dbname') ?? '')}`;

  // The driver uses the last value of a repeated parameter.
  const search = [query, new URLSearchParams([...changed]).toString()].filter((text) => text !== '').join('&');
  const parameters = new Map([...given, ...changed]);
  const connectTimeout = parameters.get('connect_timeout');
  const options: ClientOptions = {
    connectionString: `${start}${hasOnlyPort ? '' : address}${database}${search && `?${search}`}`,
    ...(connectTimeout ? { connectionTimeoutMillis: 1000 * Number(connectTimeout) } : {}),
    ...readChannelBinding(parameters.get('channel_binding'), reject),
  };
  return { options, parameters, mayExposePassword };
}

type Reject = (why: string) => never;

/** The driver ignores units, so it would read `30s` as 30 milliseconds. */
function convertTimeouts(given: ReadonlyMap<string, string>, reject: Reject): Map<string, string> {
  const converted = new Map<string, string>();
  for (const name of [...TIMEOUTS, 'connect_timeout']) {
    const text = given.get(name)?.trim();
    if (!text) continue;
    const baseUnit = name === 'connect_timeout' ? 's' : 'ms';
    const [, amount, unit = baseUnit] = /^(\d+(?:\.\d+)?) *(us|ms|s|min|h|d)?$/.exec(text) ?? [];
    // libpq treats a negative connect_timeout like zero, which disables it.
    const ms = baseUnit === 's' && /^-\d+$/.test(text) ? 0 : Number(amount) * UNITS[unit as keyof typeof UNITS];
    if (!(ms <= MAX_TIMEOUT_MS))
      reject(`invalid ${name}: expected at most 24 days, in ${baseUnit} or with a unit, such as 30s or 2min`);
    // Zero disables a timeout, so a short one must not round to it.
    const rounded = ms === 0 ? 0 : Math.max(1, Math.round(ms / UNITS[baseUnit]));
    // The client's own timer is a second longer, and must not exceed the limit either.
    converted.set(name, String(Math.min(rounded, Math.floor((MAX_TIMEOUT_MS - UNITS.s) / UNITS[baseUnit]))));
  }
  return converted;
}

function readChannelBinding(mode: string | undefined, reject: Reject): ClientOptions {
  if (!mode || mode === 'disable') return {};
  if (mode !== 'prefer' && mode !== 'require') reject('invalid channel_binding: expected disable, prefer or require');
  return { enableChannelBinding: true, requiresChannelBinding: mode === 'require' };
}

/**
 * Like {@link parseDatabaseUrl}, but also checks the files that the URL names, and that the driver accepts it.
 * @throws HostFault if the URL is unusable
 */
export function checkDatabaseUrl(setting: string, url: string): DatabaseUrl {
  const parsed = parseDatabaseUrl(setting, url);
  const { options, parameters, mayExposePassword } = parsed;
  const reject: Reject = (why) => {
    throw new ConfigError(`${setting}: ${why}`);
  };
  for (const name of ['sslrootcert', 'sslcert', 'sslkey']) {
    const path = parameters.get(name);
    if (!path) continue;
    if (path === 'system')
      reject(`${name}=system is not supported; omit it to use the Node.js root certificates and NODE_EXTRA_CA_CERTS`);
    if (name === 'sslkey') readPublicFile(`${setting}, ${name}`, path);
    else readCertificates(`${setting}, ${name}`, path);
  }
  const usesLibpqModes = parameters.get('uselibpqcompat') === 'true';
  if (usesLibpqModes && parameters.get('sslmode') === 'verify-ca' && !parameters.get('sslrootcert'))
    reject("sslmode=verify-ca requires sslrootcert, the file with the certificate of the server's authority");
  try {
    new pg.Client(options);
  } catch {
    const advice = 'check its host, port and parameters, and that it is percent-encoded';
    reject(`invalid URL; ${mayExposePassword ? ENCODING_ADVICE : advice}`);
  }
  return parsed;
}
