/** The service `backup` of deploy/compose/coordinator.yml, which repeats the daily job because Compose has no timer. */
import { existsSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { listBackups } from '@secagg/host/backups/backup-files';
import { readServiceState, writeServiceState } from '@secagg/host/backups/backup-service';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { ignoreHangup } from '../base/hangup';
import { CommandError } from '../base/output';
import { backUpDatabase, printFailure } from './daily-backup';

const CHECK_INTERVAL_MS = 60_000;

/** Never returns, unless the backups' directory is unusable at the start. */
export async function runBackupService(dataDir: string, backupDirectory: string): Promise<void> {
  ignoreHangup((text) => process.stderr.write(`${text}\n`));
  try {
    const service = new BackupService(resolve(dataDir), resolve(backupDirectory));
    for (;;) await pause(service.runIfDue());
  } catch (error) {
    process.exitCode = printFailure(error);
  }
}

/** The schedule follows the latest file, so a restart neither delays a backup nor displaces an older one. */
export class BackupService {
  private failures = 0;

  /** @throws Error if the backups' directory is not writable */
  constructor(
    private readonly dataDir: string,
    private readonly directory: string,
    private readonly backUp: typeof backUpSqlite = backUpSqlite,
  ) {
    this.record(hasLastRunFailed(directory));
  }

  /** Returns the time until the next call, which doubles after each failure, up to an hour. */
  runIfDue(): number {
    try {
      if (this.isDue()) this.backUp(this.dataDir, this.directory);
      this.record(false);
      this.failures = 0;
      return CHECK_INTERVAL_MS;
    } catch (error) {
      printFailure(error);
      this.recordFailure();
      return Math.min(CHECK_INTERVAL_MS * 2 ** this.failures++, HOUR_MS);
    }
  }

  /** A file from the future must not suspend the backups. */
  private isDue(): boolean {
    const latest = listBackups(this.directory).at(0);
    return !latest || Math.abs(Date.now() - statSync(join(this.directory, latest.name)).mtimeMs) >= DAY_MS;
  }

  /** If a full disk prevents this, the coordinator still reports the backup as overdue. */
  private recordFailure(): void {
    try {
      this.record(true);
    } catch (error) {
      printFailure(error);
    }
  }

  private record(hasFailed: boolean): void {
    writeServiceState(this.directory, { dataDir: this.dataDir, hasFailed });
  }
}

/** Checks for the database first, because `secagg backup` would advise an option that this service lacks. */
function backUpSqlite(dataDir: string, directory: string): void {
  if (!existsSync(join(dataDir, 'coordinator.db')))
    throw new CommandError(
      `cannot find coordinator.db in ${dataDir}; this service backs up only SQLite, so if the coordinator uses ` +
        'PostgreSQL, see docs/reference/deploy.md, "Daily backups with Compose"',
    );
  backUpDatabase({ dataDir, variables: {}, workingDirectory: directory }, directory);
}

/** A damaged state file must not prevent backups, so it counts as a failure until the next check. */
function hasLastRunFailed(directory: string): boolean {
  try {
    return readServiceState(directory)?.hasFailed ?? false;
  } catch (error) {
    if (error instanceof SyntaxError) return true;
    throw error;
  }
}
