/**
 * Backs up and restores a coordinator's PostgreSQL database with `pg_dump` and `pg_restore`, and moves a backup of the
 * embedded database to PostgreSQL.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type pg from 'pg';
import { getErrorMessage, shellQuote } from '@secagg/host';
import { CREATE_DATABASE, describeUnsuitableEncoding, PostgresClient } from '@secagg/postgres';
import { makeDurably } from '../files';
import { CommandError } from '../output';
import { requireProgram } from '../programs';
import { cliSettings } from '../settings';
import {
  type RestoreAssumptions,
  checkAssumed,
  detectBackupFormat,
  CREATE_BACKUP_MARK_TABLE,
  identifyBackup,
} from './data-directory';
import { type PostgresUrl, postgresUrl } from './postgres-url';

const getConfiguredDatabase = (): PostgresUrl =>
  postgresUrl({ ...process.env, DATABASE_URL: cliSettings(process.env).databaseUrl });

/** Longer than a replica's longest transaction, but bounded so that a backup cannot block a migration indefinitely. */
const LOCK_WAIT_MS = 60_000;
const COMMON_ARGS = ['--no-owner', '--no-privileges', '--no-password'];

/**
 * Writes a consistent snapshot of the database to a new file, even while coordinators are running. `pg_dump` uses a
 * single read-only, repeatable-read transaction, so the snapshot includes everything acknowledged before it started.
 */
export async function backUpPostgres(file: string) {
  const database = getConfiguredDatabase();
  if (existsSync(file)) throw new CommandError(`${file} already exists`);
  const { server, schema } = await inspectDatabase(database);
  if (schema === null) throw new CommandError('the database in DATABASE_URL has no coordinator tables');
  requireClientTool('pg_dump', server, database);
  makeDurably(file, (draft) => {
    // Select tables by schema, so that tables added by later releases are included. The restoring user becomes their
    // owner.
    const tables = `--table="${schema.replaceAll('"', '""')}".*`;
    const format = ['--format=custom', '--compress=1', `--lock-wait-timeout=${LOCK_WAIT_MS}`];
    runPostgres('pg_dump', [...format, ...COMMON_ARGS, tables, `--file=${draft}`], database);
  });
  return { service: 'coordinator', store: 'postgres', file, bytes: statSync(file).size };
}

/**
 * Restores a backup into an empty database in a single transaction. The coordinator detects the restore automatically.
 * This function also records the backup time and the operator's assumptions, which the coordinator uses during
 * recovery.
 */
export async function restorePostgres(backup: string, assumed: RestoreAssumptions) {
  checkAssumed('coordinator', assumed);
  const database = getConfiguredDatabase();
  const isEmbedded = detectBackupFormat(backup) === 'sqlite';
  if (isEmbedded && identifyBackup(backup).service !== 'coordinator')
    throw new CommandError(
      `${backup} is a backup of a router-node; run secagg restore ${shellQuote(backup)} <dataDir>, without --postgres`,
    );
  const content = await inspectDatabase(database);
  if (content.objects > 0)
    throw new CommandError('the database in DATABASE_URL is not empty; restore into an empty database');
  const problem = describeUnsuitableEncoding(content.encoding);
  if (problem) throw new CommandError(`DATABASE_URL: ${problem}; create the database with: ${CREATE_DATABASE}`);
  const tables = await (isEmbedded
    ? moveEmbedded(backup, database, assumed)
    : restoreDump(backup, database, content, assumed));
  return { service: 'coordinator', store: 'postgres', tables };
}

/** The exports of apps/coordinator/src/import-backup.ts. */
interface Importer {
  importBackup(url: string, file: string, assumedRounds?: number): Promise<number>;
}

/** Copies a backup of the embedded database, and returns the number of tables. */
async function moveEmbedded(backup: string, database: PostgresUrl, { rounds }: RestoreAssumptions): Promise<number> {
  const script = join(dirname(requireProgram('coordinator')), 'import-backup.js');
  const importer = (await import(pathToFileURL(script).href)) as Importer;
  try {
    return await importer.importBackup(database.url, backup, rounds);
  } catch (error) {
    throw new CommandError(`cannot restore ${backup}: ${database.withoutPassword(formatConnectionError(error))}`);
  }
}

/** Restores the output of `pg_dump`, and returns the number of tables. */
async function restoreDump(
  backup: string,
  database: PostgresUrl,
  { server, currentSchema, acknowledgesEarly }: Content,
  assumed: RestoreAssumptions,
): Promise<number> {
  requireClientTool('pg_restore', server, database);
  const { tables, madeAtMs } = listBackupContents(backup, database);
  const schema = tables.get('journal');
  if (schema === undefined || !tables.has('schema_migrations'))
    throw new CommandError('the file is not a backup of a coordinator on PostgreSQL');
  if (schema !== currentSchema)
    throw new CommandError(
      `the backup uses the schema ${schema}, but the database user's current schema is ${currentSchema ?? 'none'}`,
    );
  // Force synchronous commits, so that success means the data is on disk. The empty URL makes pg_restore take all
  // connection settings from the environment.
  const options = acknowledgesEarly ? '-c synchronous_commit=on' : '';
  const args = ['--single-transaction', ...COMMON_ARGS, '--dbname=postgresql://', '--', backup];
  runPostgres('pg_restore', args, database, options);
  const values = `1, ${madeAtMs ?? 'NULL'}, ${assumed.rounds ?? 'NULL'}`;
  // A dump of a restored database that no coordinator has started has a marker, whose earlier time still applies.
  const statements = `${CREATE_BACKUP_MARK_TABLE};
    INSERT INTO backup_mark (id, made_at_ms, assumed_numbers) VALUES (${values})
    ON CONFLICT (id) DO UPDATE SET assumed_numbers = excluded.assumed_numbers`;
  await withConnection(database, (client) =>
    client.query(`BEGIN; SET LOCAL synchronous_commit = on; ${statements}; COMMIT`),
  );
  return tables.size;
}

/**
 * Lists the tables in a backup, with their schemas.
 * @throws CommandError if the file was not written by `pg_dump`
 */
function listBackupContents(backup: string, database: PostgresUrl) {
  const lines = runPostgres('pg_restore', ['--list', '--', backup], database).split('\n');
  const tables = new Map(
    lines.flatMap((line) => {
      const [, schema, name] = /^\d+; \d+ \d+ TABLE (?!DATA )(\S+) (\S+)/.exec(line) ?? [];
      return name === undefined ? [] : [[name, schema] as const];
    }),
  );
  const created = lines.flatMap((line) => /^; Archive created at (\S+) (\S+)/.exec(line)?.slice(1).join('T') ?? []);
  const madeAtMs = Date.parse(`${created[0]}Z`);
  // Backups without a `home` table recorded their time in an unknown local time zone.
  const known = tables.has('home') && Number.isFinite(madeAtMs);
  return { tables, madeAtMs: known ? madeAtMs : undefined };
}

type Program = 'pg_dump' | 'pg_restore';

const MAX_OUTPUT_BYTES = 16 * 1024 * 1024;

/**
 * Runs a PostgreSQL client tool and returns its output.
 * @param options additional session settings
 * @throws CommandError if the tool is missing or fails
 */
function runPostgres(program: Program, args: readonly string[], database: PostgresUrl, options = ''): string {
  const environment = { ...database.environment, PGOPTIONS: `${database.environment.PGOPTIONS ?? ''} ${options}` };
  const ended = spawnSync(program, args, {
    env: environment,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    maxBuffer: MAX_OUTPUT_BYTES,
  });
  if (ended.error && (ended.error as NodeJS.ErrnoException).code === 'ENOENT')
    throw new CommandError(`${program} is not on PATH: install PostgreSQL's client programs`);
  if (ended.status === 0) return ended.stdout;
  const reason = ended.error?.message ?? (ended.stderr.trim() || `no error output (signal: ${ended.signal ?? 'none'})`);
  throw new CommandError(`${program} failed: ${database.withoutPassword(reason)}`);
}

/**
 * Checks that a client tool is at least as new as the server, because an older tool may not support all its features.
 * @throws CommandError if the tool is missing or too old
 */
function requireClientTool(program: Program, server: number, database: PostgresUrl): void {
  const versionText = runPostgres(program, ['--version'], database).trim();
  const version = Number(/\) (\d+)/.exec(versionText)?.[1]);
  if (!(version >= server))
    throw new CommandError(`${program} is older than the server (PostgreSQL ${server}): ${versionText}`);
}

const CONNECT_TIMEOUT_MS = 10_000;
const QUERY_TIMEOUT_MS = 30_000;

/**
 * @param which a filter that excludes indexes, row types and array types, because their parent object may belong to an
 * extension
 */
const selectUserObjects = (catalog: string, namespace: string, which = 'true'): string => `
  SELECT 1 FROM ${catalog} AS object JOIN pg_namespace AS space ON space.oid = object.${namespace}
  WHERE space.nspname NOT IN ('pg_catalog', 'information_schema') AND space.nspname !~ '^pg_(toast|temp)' AND ${which}
    AND NOT EXISTS (SELECT 1 FROM pg_depend WHERE classid = '${catalog}'::regclass AND objid = object.oid AND deptype = 'e')`;

interface Content {
  /** The server's major version. */
  readonly server: number;
  readonly encoding: string;
  /** The schema that contains the coordinator's tables, or null if there are none. */
  readonly schema: string | null;
  /** The schema in which tables with unqualified names are created. */
  readonly currentSchema: string | null;
  /**
   * The number of tables, views, sequences, functions, enums, domains and ranges that do not belong to PostgreSQL or to
   * an extension.
   */
  readonly objects: number;
  /** Whether the server acknowledges commits before they are on disk. */
  readonly acknowledgesEarly: boolean;
}

const INSPECT_QUERY = `
  SELECT
    current_setting('server_version_num')::int / 10000 AS server,
    current_setting('server_encoding') AS encoding,
    (SELECT space.nspname::text FROM pg_class AS journal JOIN pg_namespace AS space ON space.oid = journal.relnamespace
      WHERE journal.oid = to_regclass('journal') AND to_regclass('schema_migrations') IS NOT NULL) AS schema,
    current_schema()::text AS "currentSchema",
    (SELECT count(*)::int FROM (${selectUserObjects('pg_class', 'relnamespace', "relkind NOT IN ('i', 'I')")}
      UNION ALL ${selectUserObjects('pg_proc', 'pronamespace')}
      UNION ALL ${selectUserObjects('pg_type', 'typnamespace', "typtype IN ('e', 'd', 'r')")}) AS objects) AS objects,
    current_setting('synchronous_commit') IN ('off', 'local') AS "acknowledgesEarly"`;

/**
 * Inspects the database without modifying it.
 * @throws CommandError if the database is unreachable
 */
const inspectDatabase = (database: PostgresUrl): Promise<Content> =>
  withConnection(database, async (client) => (await client.query<Content>(INSPECT_QUERY)).rows[0]);

async function withConnection<T>(
  { options, withoutPassword }: PostgresUrl,
  use: (client: pg.Client) => Promise<T>,
): Promise<T> {
  try {
    const client = new PostgresClient({
      application_name: 'secagg-backup',
      connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
      query_timeout: QUERY_TIMEOUT_MS,
      ...options,
    });
    // Losing an idle connection emits an error event, which would otherwise crash the process.
    client.on('error', () => undefined);
    try {
      await client.connect();
      return await use(client);
    } finally {
      await client.end().catch(() => undefined);
    }
  } catch (error) {
    throw new CommandError(`cannot use the database in DATABASE_URL: ${withoutPassword(formatConnectionError(error))}`);
  }
}

/** Formats a connection error. A host with several addresses produces one error per address. */
const formatConnectionError = (error: unknown): string =>
  error instanceof AggregateError ? error.errors.map(formatConnectionError).join('; ') : getErrorMessage(error);
