/** PostgreSQL connections: timeouts, type conversion and startup errors. */
import { exitCodes, HostFault, isTlsCode, getErrorMessage, readCertificates, readPublicFile } from '@secagg/host';
import { SecaggError } from '@secagg/schema';
import { Kysely, PostgresDialect, type PostgresPool, type PostgresPoolClient } from 'kysely';
import pg from 'pg';
import { type Tables } from '../store/tables';

const INT8 = 20;
const BYTEA = 17;

/** Parses a bigint column. Throws `internal` beyond 2^53, which no counter should reach. */
function safeInteger(text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value))
    throw new SecaggError('internal', 'the database returned an integer larger than 2^53');
  return value;
}

/** Parses a bytea column with the driver's parser, and returns a plain Uint8Array view instead of a Buffer. */
const parseBytea = (text: string): Uint8Array => {
  const parse = pg.types.getTypeParser(BYTEA) as (text: string) => Buffer;
  const buffer = parse(text);
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.byteLength);
};

const getTypeParser = ((oid: number, format?: 'text') => {
  if (oid === INT8) return safeInteger;
  return oid === BYTEA ? parseBytea : (pg.types.getTypeParser(oid, format) as unknown);
}) as typeof pg.types.getTypeParser;

/** Timeouts in milliseconds. A server that exceeds them is treated as unavailable, and clients retry. */
const CONNECT_TIMEOUT_MS = 3000;
const STATEMENT_TIMEOUT_MS = 20_000;
const SESSION_LIMITS = {
  statement_timeout: STATEMENT_TIMEOUT_MS,
  lock_timeout: 5000,
  /** A process that stalls inside a transaction blocks all replicas, so the server terminates its session. */
  idle_in_transaction_session_timeout: 10_000,
};

type SessionLimits = typeof SESSION_LIMITS;
/** Disables all timeouts, for operations that may run for a long time or wait for other replicas. */
export const NO_LIMITS: SessionLimits = {
  statement_timeout: 0,
  lock_timeout: 0,
  idle_in_transaction_session_timeout: 0,
};

export const clientOptions = (url: string): pg.ClientConfig => ({
  connectionString: url,
  application_name: 'secagg-coordinator',
  connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
  query_timeout: STATEMENT_TIMEOUT_MS + 1000,
  keepAlive: true,
  types: { getTypeParser },
});

/**
 * Configures a new session. Timeouts are set by a query because PgBouncer rejects or drops them as connection
 * parameters. Timeouts given in the URL take precedence. If the server acknowledges commits before they reach the disk,
 * this enables `synchronous_commit` for the session; stricter settings such as `remote_apply` are preserved.
 */
export async function beginSession(
  client: { query(text: string): Promise<unknown> },
  url: string,
  others: Partial<SessionLimits> = {},
): Promise<void> {
  const named = new URL(url).searchParams;
  const limits = Object.entries({ ...SESSION_LIMITS, ...others }).filter(([name]) => !named.has(name));
  await client.query(
    `${limits.map(([name, ms]) => `SET ${name} = ${ms};`).join(' ')}
    SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') IN ('off', 'local')`,
  );
}

/** @param limits Overrides for the default timeouts. */
export function openPool(url: string, connections: number, limits: Partial<SessionLimits> = {}): pg.Pool {
  const pool = new pg.Pool({
    ...clientOptions(url),
    ...(limits.statement_timeout === 0 ? { query_timeout: 0 } : {}),
    max: connections,
    // pg-pool awaits this callback, although its type declarations do not show that.
    // oxlint-disable-next-line typescript/no-misused-promises
    onConnect: (client) => beginSession(client, url, limits),
    Client: Session,
  });
  // Connection errors need no handling here. The pool replaces an idle connection on demand. If a connection is lost in
  // the middle of a transaction, the next query fails and the caller handles that error.
  pool.on('error', () => undefined);
  pool.on('connect', (client) => client.on('error', () => undefined));
  // End unusable clients, because the pool discards an ending client no matter how it was released.
  pool.on('release', (_error, client) => {
    if (client instanceof Session && !client.isUsable) void client.end().catch(() => undefined);
  });
  return pool;
}

/** A connection that detects when it has become unusable, for example after a server failover. */
class Session extends pg.Client {
  isUsable = true;

  override query(...args: unknown[]): never {
    const result = (super.query as (...args: unknown[]) => unknown)(...args);
    if (result instanceof Promise)
      result.catch((error: unknown) => {
        if (endsSession(error)) this.isUsable = false;
      });
    return result as never;
  }
}

/**
 * Returns whether an error makes the session unusable, although a new session might work. This covers a read-only
 * server (SQLSTATE 25006), a shutdown, crash or terminated session (57P01 to 57P05), and connection failures (class
 * 08); see the PostgreSQL documentation, Appendix A. It also covers the driver's own timeout, which has no code,
 * because the server may never respond on that connection.
 */
function endsSession(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return (
    /^(25006|57P0[1-5]|08.{3})$/.test(String((error as { code?: unknown }).code)) || /read timeout/.test(error.message)
  );
}

export const kyselyOn = (pool: PostgresPool): Kysely<Tables> =>
  new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) });

/** Returns a Kysely instance bound to one connection, so that its queries join that connection's transaction. */
export const kyselyOnClient = (client: PostgresPoolClient): Kysely<Tables> => {
  const query: PostgresPoolClient['query'] = client.query.bind(client);
  const lent: PostgresPoolClient = { query, release: () => undefined };
  return kyselyOn({ connect: () => Promise.resolve(lent), end: () => Promise.resolve() });
};

/**
 * Throws a HostFault if the URL is unusable. The message never quotes it, because a typo can put the password anywhere.
 */
export function checkDatabaseUrl(setting: string, url: string): void {
  const reject = (why: string): never => {
    throw new HostFault(exitCodes.config, `${setting}: ${why}`);
  };
  if (!URL.canParse(url)) reject('invalid URL; in a password, percent-encode / ? # % and @ as %2F %3F %23 %25 and %40');
  const parameters = new URL(url).searchParams;
  for (const name of ['sslrootcert', 'sslcert', 'sslkey']) {
    const path = parameters.get(name);
    if (!path) continue;
    if (path === 'system')
      reject(`${name}=system is not supported; omit it to use the Node.js root certificates and NODE_EXTRA_CA_CERTS`);
    if (name === 'sslkey') readPublicFile(`${setting}, ${name}`, path);
    else readCertificates(`${setting}, ${name}`, path);
  }
  try {
    new pg.Client({ connectionString: url });
  } catch {
    // Discard the driver's message, because it may contain parts of the URL.
    reject('invalid URL; check that it is percent-encoded and has only PostgreSQL connection parameters');
  }
}

const SETTING = 'databaseUrl (DATABASE_URL)';

/** SQLSTATE codes that need an operator's attention (PostgreSQL documentation, Appendix A). */
const PERMANENT_ERRORS: readonly (readonly [code: RegExp, text: string])[] = [
  [/^3D000$/, 'the database does not exist'],
  [/^28.{3}$/, 'authentication failed; check the user, the password and that the server accepts this host'],
  [/^42501$/, 'permission denied; the user must own the database or have CREATE on the public schema'],
  [/^3F000$/, 'the database has no schema to create tables in; run CREATE SCHEMA public'],
];

/**
 * Converts a permanent connection error into a HostFault. Returns undefined for transient errors and bugs. The driver's
 * messages may name hosts and users, but never a password.
 */
export function toPermanentFault(error: unknown): HostFault | undefined {
  const code = typeof error === 'object' && error !== null && 'code' in error ? String(error.code) : undefined;
  const text = getErrorMessage(error);
  const createFault = (why: string) =>
    new HostFault(exitCodes.config, `${SETTING}: ${why} (${text})`, { cause: error });
  const known = PERMANENT_ERRORS.find(([pattern]) => code !== undefined && pattern.test(code));
  if (known) return createFault(known[1]);
  if (isTlsCode(code)) return createFault("the server's TLS certificate is not trusted; check sslrootcert");
  if (/does not support SSL/i.test(text))
    return createFault('the URL requires TLS, but the server does not support it');
  return undefined;
}

/** The error for a database that is still unreachable after the startup timeout. */
export const toUnreachableFault = (error: unknown): HostFault =>
  new HostFault(exitCodes.away, `${SETTING}: the database is unreachable (${getErrorMessage(error)})`, {
    cause: error,
  });
