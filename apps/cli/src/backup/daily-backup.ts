/** The job of secagg-backup.service, which runs `secagg backup` on the database of the running coordinator. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { type DatabaseRecord, readDatabaseRecord } from '@secagg/host/database-record';
import * as z from 'zod';
import { describeFailure } from '../base/failure';
import { CommandError } from '../base/output';
import { readBackupIdentity } from './backup-identity';
import { addBackup } from './backup-series';

/** After a boot, the timer can elapse while the coordinator is still opening its database. */
const START_TIMEOUT_MS = 300_000;
const POLL_MS = 500;
const SPACE_CODES: readonly (string | undefined)[] = ['EFBIG', 'ENOSPC'];
/**
 * The words of SQLite and pg_dump, and the signal that kills pg_dump, because these errors have no code of their own.
 * SQLite reports the size limit in the same way as a failing disk.
 */
const FOREIGN_SPACE_ERROR = /disk I\/O error|file too large|no space left|SIGXFSZ/i;

const failureSchema = z.object({ code: z.string(), message: z.string() });

interface BackupFailure {
  /** Absent if the command did not start, or crashed. */
  readonly code?: string;
  readonly message: string;
}

/** @param runtimeDirectory the directory in which the coordinator records its database */
export async function runDailyBackup(runtimeDirectory: string, backupDirectory: string): Promise<void> {
  try {
    backUpDatabase(await waitForDatabase(runtimeDirectory), backupDirectory);
  } catch (error) {
    process.exitCode = printFailure(error);
  }
}

/** Adds one backup to the series, and prints the result. */
export function backUpDatabase(database: DatabaseRecord, backupDirectory: string): void {
  const { file, retained } = addBackup(backupDirectory, (path, maxBytes) => {
    writeBackup(database, path, maxBytes);
    return readBackupIdentity(path);
  });
  process.stdout.write(`backed up ${database.dataDir ?? 'PostgreSQL'} to ${file}; copy it to another machine\n`);
  for (const name of retained)
    process.stdout.write(`retained ${name}, which may be the last backup of another database\n`);
}

/** Returns the exit status of the error. */
export function printFailure(error: unknown): number {
  const { code, message, status } = describeFailure(error);
  process.stderr.write(`secagg: ${code}: ${message}\n`);
  return status;
}

async function waitForDatabase(directory: string): Promise<DatabaseRecord> {
  const deadline = performance.now() + START_TIMEOUT_MS;
  for (; existsSync(directory) && performance.now() < deadline; await pause(POLL_MS)) {
    const record = readDatabaseRecord(directory);
    if (record) return record;
  }
  throw new CommandError(
    'no running coordinator has reported its database; run systemctl restart secagg-coordinator, and then ' +
      'systemctl start secagg-backup',
  );
}

/** The kernel enforces the size limit, because the size of a dump cannot be predicted. */
function writeBackup({ dataDir, variables, workingDirectory }: DatabaseRecord, file: string, maxBytes: number): void {
  const backup = [process.execPath, process.argv[1], 'backup', dataDir ?? '--postgres', file, '--json'];
  const { status, stderr, error } = spawnSync('prlimit', [`--fsize=${maxBytes}`, '--core=0', ...backup], {
    cwd: workingDirectory,
    env: { PATH: process.env.PATH, ...variables },
    encoding: 'utf8',
  });
  if (status === 0) return;
  const { code, message: cause }: BackupFailure = error ? { message: error.message } : readFailure(stderr);
  if (!SPACE_CODES.includes(code) && !FOREIGN_SPACE_ERROR.test(cause))
    throw new CommandError(`the backup failed: ${cause}`);
  throw new CommandError(
    `the backup probably exceeds the ${Math.floor(maxBytes / 1e6)} MB that it may use in ${dirname(file)}, because a ` +
      `part of that disk must stay free; free up space, or enlarge the volume (${cause})`,
  );
}

/** With `--json`, a command prints its error as the last line, after any warnings of Node.js. */
function readFailure(stderr: string): BackupFailure {
  const text = stderr.trim();
  try {
    return failureSchema.parse(JSON.parse(text.slice(text.lastIndexOf('\n') + 1)));
  } catch {
    return { message: text || 'its process was killed' };
  }
}
