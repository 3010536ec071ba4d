/** Declares the conditions of the daily backups, which a coordinator and `secagg doctor` report. */
import { defineCondition } from '@secagg/conditions';
import { type BackupReason } from '@secagg/schema/internal';
import { BACKUP_DIRECTORY } from './backup-timer';

const defineBackupCondition = (reason: BackupReason, summary: string) =>
  defineCondition<{ readonly detail: string; readonly isCompose?: boolean }, BackupReason>({
    reason,
    summary,
    severity: 'due',
    detail: ({ detail }) => detail,
    remedies: ({ isCompose }) => [
      {
        actor: 'operator',
        text: isCompose
          ? 'correct any error that `docker compose logs backup` shows on the server, and run `docker compose restart backup`'
          : 'correct any error that `journalctl -u secagg-backup` shows on the server, and run ' +
            '`systemctl start secagg-backup.timer secagg-backup.service` as root',
      },
    ],
  });

export const backupFailed = defineBackupCondition(
  'backup_failed',
  "The coordinator's [daily backup](services.md#daily-backups) has failed, or its timer has stopped.",
);

export const backupOverdue = defineBackupCondition(
  'backup_overdue',
  "The coordinator's timer has made no backup for 27 hours.",
);

export const databaseReplaced = defineCondition({
  reason: 'database_replaced',
  summary:
    'The coordinator has started on an empty database, but [the previous one has a backup](../guide/recover.md#choose-the-backup).',
  severity: 'due',
  detail: ({ sinceMs, names }: { sinceMs: number; names: readonly string[] }) =>
    `the coordinator started on an empty database at ${new Date(sinceMs).toISOString()}, and later backups lack the ` +
    `earlier data; ${BACKUP_DIRECTORY} retains ${names.join(', ')} from before that time`,
  remedies: ({ names }) => [
    {
      actor: 'operator',
      text:
        `restore ${names.length === 1 ? 'that file' : 'one of those files'} (docs/guide/recover.md, "Choose the backup"), ` +
        "or correct the coordinator's settings if they select the wrong database",
    },
    {
      actor: 'operator',
      // If only the named file were moved, the one before it would become its database's last backup.
      text: 'if the earlier data is not needed, move all backups from before that time to another directory',
    },
  ],
});
