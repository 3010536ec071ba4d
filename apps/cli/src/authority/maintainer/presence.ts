/**
 * Lets `status` see whether a maintainer is running in a fleet directory. Each maintainer holds a shared lock on an
 * empty file. Unlike a process id or a heartbeat, the lock is visible from another container, needs no clock, and ends
 * when the process is killed.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { getErrorMessage } from '@secagg/host/faults';
import { openSqlite } from '@secagg/journal/sqlite';
import { createLockFile, isLocked } from '../../base/files';
import { type Output } from '../../base/output';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';

export const PRESENCE_FILE = '.maintainer.lock';
/** A check by `status` holds the lock for a moment. */
const LOCK_TIMEOUT_MS = 10_000;

/** Holds the lock while `maintain` runs. If the lock fails, this only warns, because maintenance matters more. */
export async function withPresence(
  directory: FleetDirectory,
  output: Output,
  maintain: () => Promise<void>,
): Promise<void> {
  const file = directory.at(PRESENCE_FILE);
  using resources = new DisposableStack();
  try {
    createLockFile(file);
    const lock = resources.use(openSqlite(file, { timeout: LOCK_TIMEOUT_MS }));
    lock.exec('BEGIN; SELECT count(*) FROM sqlite_master');
  } catch (error) {
    output.err(`cannot lock ${file}, so secagg status cannot see this maintainer: ${getErrorMessage(error)}`);
  }
  await maintain();
}

/** Returns true if a maintainer has run in this directory, and none is running now. */
export function hasMaintainerStopped(directory: string): boolean {
  const file = join(directory, PRESENCE_FILE);
  // No maintainer can run in a copy without the key.
  if (!existsSync(file) || !existsSync(join(directory, 'authority.key'))) return false;
  try {
    return !isLocked(file);
  } catch {
    // Only a user who can write to the file can test its lock.
    return false;
  }
}
