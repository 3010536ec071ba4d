/** PostgreSQL connections: session settings and type conversion. */
import { randomUUID } from 'node:crypto';
import { type ClientOptions, type DatabaseUrl, parseDatabaseUrl, PostgresClient } from '@secagg/postgres';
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

export const SETTING = 'databaseUrl (DATABASE_URL)';

export const parseUrl = (url: string): DatabaseUrl => parseDatabaseUrl(SETTING, url);

/**
 * Returns the server's timeouts for a session. A timeout that is a parameter of the URL always applies. One in `options`
 * replaces only the default, because such options are often shared with other clients and must not limit a migration.
 */
function selectLimits({ parameters, optionTimeouts }: DatabaseUrl, overrides: Partial<SessionLimits>): SessionLimits {
  const limits = { ...SESSION_LIMITS };
  for (const name of Object.keys(limits) as (keyof SessionLimits)[])
    limits[name] = Number(
      parameters.get(name)?.trim() || (overrides[name] ?? optionTimeouts.get(name) ?? limits[name]),
    );
  return limits;
}

export function clientOptions(url: string): ClientOptions {
  const parsed = parseUrl(url);
  // The driver must wait longer than the server, or it would cut short a longer timeout in the URL.
  const statementMs = Math.max(STATEMENT_TIMEOUT_MS, selectLimits(parsed, {}).statement_timeout);
  return {
    application_name: 'secagg-coordinator',
    connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
    query_timeout: statementMs + 1000,
    keepAlive: true,
    types: { getTypeParser },
    ...parsed.options,
  };
}

/** A custom setting that identifies a server's session, and its value for each client. */
const SESSION_ID = 'secagg.session_id';
const sessionIds = new WeakMap<object, string>();

/**
 * Configures a new session. Timeouts are set by a query because PgBouncer rejects or drops them as connection
 * parameters. If the server acknowledges commits before they reach the disk, this enables `synchronous_commit` for the
 * session; stricter settings such as `remote_apply` are preserved.
 *
 * The session uses READ COMMITTED whatever the database's default is. Statements that wait for a row's lock rely on
 * then seeing the latest version of that row, and a stricter level would fail them instead.
 */
export async function beginSession(
  client: { query(text: string): Promise<unknown> },
  url: string,
  others: Partial<SessionLimits> = {},
): Promise<void> {
  const limits = Object.entries(selectLimits(parseUrl(url), others));
  const id = randomUUID();
  sessionIds.set(client, id);
  await client.query(
    `${limits.map(([name, ms]) => `SET ${name} = ${ms};`).join(' ')}
    SET ${SESSION_ID} = '${id}';
    SET default_transaction_isolation = 'read committed';
    SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') IN ('off', 'local')`,
  );
}

/** Returns whether the client's statements still run in the session that {@link beginSession} configured for it. */
export async function isOwnSession(client: pg.ClientBase): Promise<boolean> {
  const { rows } = await client.query<{ id: string | null }>(`SELECT current_setting('${SESSION_ID}', true) AS id`);
  return rows[0].id === sessionIds.get(client);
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
  // End unusable clients, because the pool discards an ending client no matter how it was returned.
  pool.on('release', (_error, client) => {
    if (client instanceof Session && !client.isUsable) void client.end().catch(() => undefined);
  });
  return pool;
}

/** A connection that detects when it has become unusable, for example after a server failover. */
class Session extends PostgresClient {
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
  return kyselyOn({ options: {}, connect: () => Promise.resolve(lent), end: () => Promise.resolve() });
};
