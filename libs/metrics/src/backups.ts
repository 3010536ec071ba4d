import { BACKUP_REASONS } from '@secagg/schema/internal/backup-reasons';
import { type Instruments } from './instruments';

export interface BackupState {
  readonly conditions: readonly { readonly reason: string }[];
  readonly ageSeconds?: number;
}

/** Returns a function that replaces all series. Without a state, it removes them. */
export function backupMetrics(instruments: Instruments): (state?: BackupState) => void {
  const problem = instruments.gauge(
    'federation_backup_problem',
    '1 for each problem of the daily backups, and 0 otherwise. Absent without secagg-backup.timer or the Compose service backup',
    ['reason'],
  );
  const age = instruments.gauge(
    'federation_backup_age_seconds',
    'Age of the latest daily backup, or of the timer if it has made none. Absent without secagg-backup.timer or the Compose service backup',
  );
  age.remove();
  return (state) => {
    problem.reset();
    age.remove();
    if (!state) return;
    const found = new Set(state.conditions.map(({ reason }) => reason));
    for (const reason of BACKUP_REASONS) problem.set({ reason }, Number(found.has(reason)));
    if (state.ageSeconds !== undefined) age.set(state.ageSeconds);
  };
}
