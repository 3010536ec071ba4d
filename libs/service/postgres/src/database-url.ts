/**
 * Prepares a PostgreSQL URL for the driver, which parses it. The driver misreads a few forms that psql accepts, so these
 * are rewritten as parameters that it understands. No error quotes the URL or the driver's message, because a typo can
 * put the password anywhere.
 */
import { isLoopbackHost } from '@secagg/host/loopback';
import { readCertificates, readPublicFile } from '@secagg/host/public-files';
import { ConfigError, type Environment } from '@secagg/host/settings/read-settings';
import pg from 'pg';
import { type ClientOptions } from './client';
import { convertTimeouts, type Reject, SERVER_TIMEOUTS, splitOptions } from './timeouts';

export interface DatabaseUrl {
  /** The options for a `PostgresClient` or a pool. They omit the server's timeouts, which the caller must `SET`. */
  readonly options: ClientOptions;
  /** The URL's parameters. `connect_timeout` is in seconds, and all other timeouts are in milliseconds. */
  readonly parameters: ReadonlyMap<string, string>;
  /** The server's timeouts in the parameter `options`, or else in PGOPTIONS, in milliseconds. */
  readonly optionTimeouts: ReadonlyMap<string, string>;
  /** True if an unencoded delimiter may have turned pieces of the password into the host, port or database. */
  readonly mayExposePassword: boolean;
}

export const ENCODING_ADVICE = 'in a password, percent-encode / ? # % and @ as %2F %3F %23 %25 and %40';

/** Splits a URL at the same delimiters as the driver, without decoding it. */
const URL_PARTS = /^(postgres(?:ql)?:\/\/(?:[^/?#]*@)?)([^/?#]*)([^?#]*)(?:\?([^#]*))?(#.*)?$/s;
/** Parameters whose values can legitimately contain an @. */
const FREE_TEXT = /(?<=^|&)(user|password|host|dbname|options|application_name|ssl(rootcert|cert|key))=[^&]*/g;
/** The driver would send these parameters to the server at the start of a connection. */
const WITHHELD = [...SERVER_TIMEOUTS, 'options'];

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
  if (given.get('ssl') === 'false') changed.set('ssl', '0');
  const hasOnlyPort = /^:\d*$/.test(address);
  if (hasOnlyPort && !given.get('port')) changed.set('port', address.slice(1));
  const hostaddr = given.get('hostaddr');
  if (hostaddr && (hasOnlyPort || address === '') && !given.get('host')) changed.set('host', hostaddr);
  // Unlike in psql, the path takes precedence, because earlier releases ignored dbname.
  const database = path.length > 1 ? path : `/${encodeURI(given.get('dbname') ?? '')}`;

  // The driver uses the last value of a repeated parameter.
  const search = [...query.split('&'), ...new URLSearchParams([...changed]).toString().split('&')]
    .filter((pair) => pair !== '' && !WITHHELD.some((name) => new URLSearchParams(pair).has(name)))
    .join('&');
  const parameters = new Map([...given, ...changed]);
  const connectTimeout = parameters.get('connect_timeout');
  const { PGOPTIONS } = process.env;
  const allOptions = given.get('options') || PGOPTIONS || '';
  const { timeouts: optionTimeouts, others } = splitOptions(allOptions, reject);
  // If the driver receives no options, it sends PGOPTIONS, which the URL must still override.
  const startupOptions = others || (PGOPTIONS && allOptions);
  const options: ClientOptions = {
    connectionString: `${start}${hasOnlyPort ? '' : address}${database}${search && `?${search}`}`,
    ...(startupOptions ? { options: startupOptions } : {}),
    ...(connectTimeout ? { connectionTimeoutMillis: 1000 * Number(connectTimeout) } : {}),
    ...readChannelBinding(parameters.get('channel_binding'), reject),
  };
  return { options, parameters, optionTimeouts, mayExposePassword };
}

function readChannelBinding(mode: string | undefined, reject: Reject): ClientOptions {
  if (!mode || mode === 'disable') return {};
  if (mode !== 'prefer' && mode !== 'require') reject('invalid channel_binding: expected disable, prefer or require');
  return { enableChannelBinding: true, requiresChannelBinding: mode === 'require' };
}

/** Returns whether the operator has switched TLS off, as opposed to leaving the default. */
export const disablesTls = ({ parameters }: DatabaseUrl, environment: Environment): boolean =>
  (parameters.get('sslmode') || (parameters.get('ssl') === '0' ? 'disable' : environment.PGSSLMODE)) === 'disable';

/**
 * Like {@link parseDatabaseUrl}, but also checks the files that the URL names, that the driver accepts it, and that a
 * connection to another machine is unencrypted only by the operator's choice.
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
  // The driver also applies the parameter `host`, and this process's PGHOST and PGSSLMODE.
  let host: string;
  let ssl: unknown;
  try {
    ({ host, ssl } = new pg.Client(options));
  } catch {
    const advice = 'check its host, port and parameters, and that it is percent-encoded';
    return reject(`invalid URL; ${mayExposePassword ? ENCODING_ADVICE : advice}`);
  }
  // The driver leaves an unknown value as a string, and then crashes during the handshake.
  if (typeof ssl === 'string') reject('invalid ssl: expected true, false or no-verify; use sslmode for other modes');
  if (!ssl && !host.startsWith('/') && !isLoopbackHost(host) && !disablesTls(parsed, process.env))
    reject(
      'the database is on another machine, but the URL has no sslmode; add the parameter sslmode=verify-full, or ' +
        `sslmode=disable if you trust the network${mayExposePassword ? `; ${ENCODING_ADVICE}` : ''}`,
    );
  return parsed;
}
