/** Handles the conflicts with another process that has locked a database. */
import { setTimeout as pause } from 'node:timers/promises';
import { exitCodes, toHostFault } from '@secagg/host/faults';
import { SecaggError } from '@secagg/schema';

/** The polling interval and the timeout for a locked database. */
const POLL_MS = 25;
export const LOCK_TIMEOUT_MS = 5000;

export const isLockConflict = (error: unknown): boolean => toHostFault(error).exitCode === exitCodes.inUse;

export class DatabaseLocked extends SecaggError {
  /** @param wasInTransaction Whether a transaction had begun, whose work may have changed the caller's memory. */
  constructor(
    override readonly cause: unknown,
    readonly wasInTransaction = false,
  ) {
    super('unavailable', 'another process has locked the database');
  }
}

/**
 * Retries `act` while another process has the database locked, without blocking the event loop. It never repeats a
 * transaction that has begun, because a rollback does not undo what that transaction has changed in memory.
 * @throws `unavailable` if the lock is held for longer than `patienceMs`, or interrupts a transaction.
 */
export async function whenUnlocked<T>(act: () => T | Promise<T>, patienceMs = LOCK_TIMEOUT_MS): Promise<T> {
  for (const sinceMs = performance.now(); ; await pause(POLL_MS)) {
    try {
      return await act();
    } catch (error) {
      if (!isLockConflict(error) || (error instanceof DatabaseLocked && error.wasInTransaction)) throw error;
      if (performance.now() - sinceMs > patienceMs) throw new DatabaseLocked(error);
    }
  }
}
