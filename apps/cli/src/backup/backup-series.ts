/**
 * The files of the daily backups. A name starts with its time, so that copies from successive servers sort correctly.
 * Retention follows a serial number instead, so that a wrong clock cannot delete a recent backup.
 */
import { readdirSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';

const RETAINED_BACKUPS = 7;
const BACKUP = /^coordinator-\d{8}T\d{6}Z-(\d+)\.backup$/;
const DRAFT_SUFFIX = /\.new(-wal|-shm|-journal)?$/;
/** A backup leaves a tenth of the disk free, or this much on a large disk. */
const MAX_RESERVE_BYTES = 2e9;

const getSerial = (name: string | undefined): number => Number(BACKUP.exec(name ?? '')?.[1] ?? 0);

/** Returns the names of the daily backups, with the latest first. Other files are never touched. */
export const listBackups = (directory: string): string[] =>
  readdirSync(directory)
    .filter((name) => BACKUP.test(name))
    .sort((a, b) => getSerial(b) - getSerial(a));

/**
 * Adds a backup, and only then deletes the oldest ones. Returns the new file's path.
 * @param write must create the file atomically within the size limit, or throw
 */
export function addBackup(directory: string, write: (file: string, maxBytes: number) => void): string {
  removeDrafts(directory);
  const serial = String(getSerial(listBackups(directory).at(0)) + 1).padStart(5, '0');
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const file = join(directory, `coordinator-${time}-${serial}.backup`);
  const { blocks, bavail: available, bsize: blockBytes } = statfsSync(directory);
  const reserve = Math.min(Math.ceil((blocks * blockBytes) / 10), MAX_RESERVE_BYTES);
  try {
    write(file, Math.max(0, available * blockBytes - reserve));
  } finally {
    removeDrafts(directory);
  }
  for (const name of listBackups(directory).slice(RETAINED_BACKUPS)) rmSync(join(directory, name));
  return file;
}

/** A killed backup leaves a partial file. */
function removeDrafts(directory: string): void {
  for (const name of readdirSync(directory))
    if (DRAFT_SUFFIX.test(name) && BACKUP.test(name.replace(DRAFT_SUFFIX, ''))) rmSync(join(directory, name));
}
