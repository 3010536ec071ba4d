/** Reads the identity of a coordinator's database from a backup, because the database can change at any moment. */
import { spawnSync } from 'node:child_process';
import { type DatabaseIdentity, IDENTITY_ROW } from '@secagg/host/backups/backup-files';
import { selectColumn } from '@secagg/journal/sqlite';
import { CommandError } from '../base/output';
import { detectBackupFormat, withDatabase } from './data-directory';

const MAX_TABLE_BYTES = 2 ** 28;
/** The text format of `COPY` separates columns with tabs, and doubles the backslash that starts a binary value. */
const DUMPED_ROW = new RegExp(`^${IDENTITY_ROW}\\t\\\\\\\\x([0-9a-f]+)$`, 'm');

/**
 * Returns undefined if the database has no identity.
 * @throws CommandError if `pg_restore` cannot read a backup of PostgreSQL
 */
export function readBackupIdentity(file: string): DatabaseIdentity | undefined {
  const hex = detectBackupFormat(file) === 'postgres' ? readFromDump(file) : readFromEmbedded(file);
  return hex === undefined ? undefined : (JSON.parse(Buffer.from(hex, 'hex').toString()) as DatabaseIdentity);
}

const readFromEmbedded = (file: string): string | undefined =>
  withDatabase(file, (backup) =>
    selectColumn(backup, `SELECT hex(body) FROM snapshots WHERE name = '${IDENTITY_ROW}'`).at(0),
  );

function readFromDump(file: string): string | undefined {
  const args = ['--data-only', '--table=snapshots', '--file=-', '--', file];
  const { status, stdout, stderr, error } = spawnSync('pg_restore', args, {
    encoding: 'latin1',
    maxBuffer: MAX_TABLE_BYTES,
  });
  if (status !== 0) throw new CommandError(`pg_restore cannot read the new backup: ${error?.message ?? stderr.trim()}`);
  return DUMPED_ROW.exec(stdout)?.[1];
}
