/** Checks that a PostgreSQL database can store any name of a model or a task. */
import { ConfigError } from '@secagg/host/settings/read-settings';
import { CREATE_DATABASE, describeUnsuitableEncoding } from '@secagg/postgres';
import { type Kysely, sql } from 'kysely';
import { type Logger } from 'pino';
import { type Tables } from '../store/tables';

/**
 * Warns about an existing database with another encoding, because earlier releases accepted it.
 * @throws ConfigError if such a database has no journal yet
 */
export async function checkEncoding(db: Kysely<Tables>, logger: Pick<Logger, 'warn'>): Promise<void> {
  const { rows } = await sql<{ encoding: string; isNew: boolean }>`
    SELECT current_setting('server_encoding') AS encoding, to_regclass('journal') IS NULL AS "isNew"`.execute(db);
  const [{ encoding, isNew }] = rows;
  const problem = describeUnsuitableEncoding(encoding);
  if (!problem) return;
  if (isNew)
    throw new ConfigError(`databaseUrl (DATABASE_URL): ${problem}; create the database with: ${CREATE_DATABASE}`);
  logger.warn(
    { action: `run secagg backup --postgres, and restore the backup into a new database (${CREATE_DATABASE})` },
    `${problem}, so it cannot store the result of a round that has a name outside that encoding`,
  );
}
