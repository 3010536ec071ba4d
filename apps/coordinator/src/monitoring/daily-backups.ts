/** Reports the problems of the daily backups, if the coordinator has the shipped timer or the Compose service. */
import { type Condition } from '@secagg/conditions/condition';
import { backupFailed, backupOverdue, databaseReplaced } from '@secagg/host/backups/backup-conditions';
import { type DatabaseIdentity, listLostBackups } from '@secagg/host/backups/backup-files';
import { readServiceState } from '@secagg/host/backups/backup-service';
import {
  BACKUP_DIRECTORY,
  type BackupTimer,
  hasBackupFailed,
  readBackupTimer,
} from '@secagg/host/backups/backup-timer';
import { getErrorMessage } from '@secagg/host/faults';
import { type BackupReason } from '@secagg/schema/internal/backup-reasons';
import { type RuntimeState } from '../state/runtime-state';

export interface BackupHealth {
  readonly conditions: readonly Condition<BackupReason>[];
  /** Absent if the backups cannot be read. */
  readonly ageSeconds?: number;
}

export class DailyBackups {
  /**
   * @param root the root of the machine's file system, or undefined if the coordinator has no unit
   * @param dataDir the directory of the database, or undefined for PostgreSQL
   */
  constructor(
    private readonly root: string | undefined,
    private identity: DatabaseIdentity,
    private readonly runtime: Pick<RuntimeState, 'store' | 'now'>,
    private readonly dataDir?: string,
  ) {}

  /** Returns undefined if the coordinator has no timer. */
  check(): BackupHealth | undefined {
    const { root = '/' } = this;
    try {
      // Without its unit, a coordinator is unrelated to any timer on its machine.
      if (this.root === undefined && !readServiceState(BACKUP_DIRECTORY)) return undefined;
      const timer = readBackupTimer(root, this.runtime.now());
      if (!timer) return undefined;
      const conditions = [...this.checkDatabase(timer), ...this.checkLatestRun(timer, root)];
      return { conditions, ageSeconds: timer.ageMs / 1000 };
    } catch (error) {
      const detail = `cannot read the daily backups: ${getErrorMessage(error)}`;
      return { conditions: [backupFailed({ detail, setup: this.root === undefined ? 'compose' : 'timer' })] };
    }
  }

  private checkDatabase({ backups }: BackupTimer): Condition<BackupReason>[] {
    const { identity, runtime } = this;
    // PostgreSQL's database can be replaced while this process runs. If this read fails, the next check repeats it.
    if (backups.length > 0 && backups[0].databaseId !== identity.id)
      runtime.store.identity.ensure(runtime.now()).then(
        (stored) => (this.identity = stored),
        () => undefined,
      );
    const names = listLostBackups(backups, identity).map(({ name }) => name);
    return names.length > 0 ? [databaseReplaced({ sinceMs: identity.sinceMs, names })] : [];
  }

  private checkLatestRun({ isOverdue, summary, service }: BackupTimer, root: string): Condition<BackupReason>[] {
    if (service && service.dataDir !== this.dataDir) {
      const detail = `the service backs up ${service.dataDir}, but the coordinator uses ${this.dataDir ?? 'PostgreSQL'}`;
      return [backupFailed({ detail, setup: this.dataDir ? 'composeWithOtherDirectory' : 'composeWithPostgres' })];
    }
    const setup = service ? 'compose' : 'timer';
    if (service?.hasFailed ?? hasBackupFailed(root))
      return [backupFailed({ detail: `the daily backup has failed; ${summary}`, setup })];
    return isOverdue ? [backupOverdue({ detail: summary, setup })] : [];
  }
}
