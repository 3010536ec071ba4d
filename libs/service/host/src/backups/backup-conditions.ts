/** Declares the conditions of the daily backups, which a coordinator and `secagg doctor` report. */
import { defineCondition } from '@secagg/conditions/condition';
import { type BackupReason } from '@secagg/schema/internal/backup-reasons';
import { BACKUP_DIRECTORY } from './backup-timer';

const REMEDIES = {
  timer:
    'correct any error that `journalctl -u secagg-backup` shows on the server, and run ' +
    '`systemctl start secagg-backup.timer secagg-backup.service` as root',
  compose:
    'correct any error that `docker compose logs backup` shows on the server, and run `docker compose restart backup`',
  composeWithPostgres:
    'schedule `secagg backup --postgres FILE` yourself, because the service supports only SQLite; then remove the ' +
    'service `backup` and the mounts of `backups` from compose.yml, and run `docker compose up --detach --remove-orphans`',
  composeWithOtherDirectory:
    "in compose.yml, change the first path in the `command` of the service `backup` to the coordinator's data " +
    'directory, and run `docker compose up --detach`',
};

const defineBackupCondition = (reason: BackupReason, title: string, summary: string) =>
  defineCondition<{ readonly detail: string; readonly setup?: keyof typeof REMEDIES }, BackupReason>({
    reason,
    title,
    summary,
    severity: 'due',
    detail: ({ detail }) => detail,
    remedies: ({ setup = 'timer' }) => [{ actor: 'operator', text: REMEDIES[setup] }],
  });

export const backupFailed = defineBackupCondition(
  'backup_failed',
  'The daily backup has failed',
  "The coordinator's [daily backup](services.md#daily-backups) has failed, or its timer has stopped.",
);

export const backupOverdue = defineBackupCondition(
  'backup_overdue',
  'The daily backup is overdue',
  "The coordinator's timer has made no backup for 27 hours.",
);

export const databaseReplaced = defineCondition({
  reason: 'database_replaced',
  title: 'The database was replaced',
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
