/** The problems of the daily backups. Each has a series in `federation_backup_problem`. */
export const BACKUP_REASONS = ['backup_failed', 'backup_overdue', 'database_replaced'] as const;

export type BackupReason = (typeof BACKUP_REASONS)[number];
