/** Checks that a PostgreSQL database can store any name of a model or a task. */
import { ConfigError } from '@secagg/host';
import { type Kysely, sql } from 'kysely';
import { type Logger } from 'pino';
import { type Tables } from '../store/tables';

/** SQL_ASCII stores the bytes that it receives without converting them. */
const SUITABLE_ENCODINGS: readonly string[] = ['UTF8', 'SQL_ASCII'];
const CREATE_DATABASE = "CREATE DATABASE secagg ENCODING 'UTF8' LOCALE 'C' TEMPLATE template0";

/**
 * Warns about an existing database with another encoding, because earlier releases accepted it.
 * @throws ConfigError if such a database has no journal yet
 */
export async function checkEncoding(db: Kysely<Tables>, logger: Pick<Logger, 'warn'>): Promise<void> {
  const { rows } = await sql<{ encoding: string; isNew: boolean }>`
    SELECT current_setting('server_encoding') AS encoding, to_regclass('journal') IS NULL AS "isNew"`.execute(db);
  const [{ encoding, isNew }] = rows;
  if (SUITABLE_ENCODINGS.includes(encoding)) return;
  const problem = `the database's encoding is ${encoding}, expected UTF8`;
  if (isNew)
    throw new ConfigError(`databaseUrl (DATABASE_URL): ${problem}; create the database with: ${CREATE_DATABASE}`);
  logger.warn(
    { action: `run secagg backup --postgres, and restore the backup into a new database (${CREATE_DATABASE})` },
    `${problem}, so it cannot store the result of a round that has a name outside that encoding`,
  );
}
