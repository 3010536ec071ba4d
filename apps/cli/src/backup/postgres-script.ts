/**
 * Restores a dump through an SQL script. From version 17, `pg_restore` always sets `transaction_timeout`, which an
 * earlier server rejects. The server's own `pg_restore` is no alternative, because it cannot read a newer tool's dump.
 */
import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CommandError } from '../base/output';
import { runPostgres } from './postgres-tools';
import { type PostgresUrl } from './postgres-url';

const FIRST_WITH_TRANSACTION_TIMEOUT = 17;
const UNSUPPORTED_STATEMENT = 'SET transaction_timeout = 0;';
const MAX_HEADER_BYTES = 4096;
/** Only fixed text may precede `\restrict`, because any text from the dump could contain a command for psql. */
const RESTRICTED_START = /^--\s+-- PostgreSQL database dump\s+--\s+\\restrict \w+\r?\n/;

/** Returns true if this major version of `pg_restore` cannot restore directly into this major version of the server. */
export const needsScript = (tool: number, server: number): boolean =>
  tool >= FIRST_WITH_TRANSACTION_TIMEOUT && server < FIRST_WITH_TRANSACTION_TIMEOUT;

/**
 * Writes the whole script, and then runs it in one transaction.
 * @param args the arguments of `pg_restore` that select the dump and its objects
 * @throws CommandError if a tool fails
 */
export async function restoreThroughScript(args: readonly string[], database: PostgresUrl): Promise<void> {
  const { writer, reader } = openPrivateFile();
  try {
    // The script has its own BEGIN and COMMIT. With psql's --single-transaction, a truncated script would commit.
    await runPostgres('pg_restore', ['--file=-', '--single-transaction', ...args], database, { output: writer });
    // pg_restore has put its descriptor in append mode, in which a write ignores its position.
    adaptHeader(reader);
    const options = ['--no-psqlrc', '--no-password', '--quiet', '--set=ON_ERROR_STOP=1', '--file=-'];
    await runPostgres('psql', options, database, { input: reader });
  } finally {
    closeSync(writer);
    closeSync(reader);
  }
}

/** Opens a temporary file and deletes its name, so that a killed command leaves no copy of the database behind. */
function openPrivateFile(): { writer: number; reader: number } {
  const path = join(tmpdir(), `secagg-restore-${randomUUID()}.sql`);
  try {
    const descriptors = { writer: openSync(path, 'wx', 0o600), reader: openSync(path, 'r+') };
    unlinkSync(path);
    return descriptors;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new CommandError(`cannot write the SQL script to ${tmpdir()} (${code}); set TMPDIR to a writable directory`);
  }
}

/** Overwrites the unsupported statement in place, because a script can have several gigabytes. */
function adaptHeader(script: number): void {
  const bytes = Buffer.alloc(MAX_HEADER_BYTES);
  const [header] = bytes.toString('latin1', 0, readSync(script, bytes, { position: 0 })).split('\n-- Name: ');
  if (!RESTRICTED_START.test(header))
    throw new CommandError(
      "pg_restore wrote a script without \\restrict, which is unsafe to run; install version 17.6 or later of PostgreSQL's client programs",
    );
  const position = header.indexOf(`\n${UNSUPPORTED_STATEMENT}`);
  if (position >= 0) writeSync(script, ' '.repeat(UNSUPPORTED_STATEMENT.length), position + 1);
}
