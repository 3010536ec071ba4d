/** Reports the problems of the daily backups, if the coordinator runs under the shipped unit and has its timer. */
import { type Condition } from '@secagg/conditions';
import {
  backupFailed,
  backupOverdue,
  type BackupTimer,
  type DatabaseIdentity,
  databaseReplaced,
  getErrorMessage,
  hasBackupFailed,
  listLostBackups,
  readBackupTimer,
} from '@secagg/host';
import { type BackupReason } from '@secagg/schema/internal';
import { type RuntimeState } from '../state/runtime-state';

export interface BackupHealth {
  readonly conditions: readonly Condition<BackupReason>[];
  /** Absent if the backups cannot be read. */
  readonly ageSeconds?: number;
}

export class DailyBackups {
  /** @param root the root of the machine's file system, or undefined if the coordinator has no unit */
  constructor(
    private readonly root: string | undefined,
    private identity: DatabaseIdentity,
    private readonly runtime: Pick<RuntimeState, 'store' | 'now'>,
  ) {}

  /** Returns undefined if the coordinator has no timer. */
  check(): BackupHealth | undefined {
    const { root } = this;
    if (root === undefined) return undefined;
    try {
      const timer = readBackupTimer(root, this.runtime.now());
      if (!timer) return undefined;
      const conditions = [...this.checkDatabase(timer), ...checkLatestRun(timer, hasBackupFailed(root))];
      return { conditions, ageSeconds: timer.ageMs / 1000 };
    } catch (error) {
      return { conditions: [backupFailed({ detail: `cannot read the daily backups: ${getErrorMessage(error)}` })] };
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
}

function checkLatestRun({ isOverdue, summary }: BackupTimer, hasFailed: boolean): Condition<BackupReason>[] {
  if (hasFailed) return [backupFailed({ detail: `the daily backup has failed; ${summary}` })];
  return isOverdue ? [backupOverdue({ detail: summary })] : [];
}
