/** The store's service for retention, recovery, health checks and shutdown. */
import { wipe } from '@secagg/crypto';
import { deleteAllData, deleteExpiredChunk, releaseExpiredRows } from '../store/observations/expiry';
import { type StoreParts } from './store-parts';

export class MaintenanceJobs {
  constructor(private readonly parts: StoreParts) {}

  /** Deletes everything that is past its retention period at `nowMs`. Other jobs run between the steps. */
  async deleteExpired(nowMs: number = this.parts.now()): Promise<void> {
    const { jobs, tables, options } = this.parts;
    let isDone = await jobs.once('maintenance', () => {
      releaseExpiredRows(tables, options.config, nowMs);
      return expireNextChunk(this.parts, nowMs);
    });
    while (!isDone) isDone = await jobs.once('maintenance', () => expireNextChunk(this.parts, nowMs));
  }

  /** Deletes all data after a restore, because a backup cannot know which data has since been published. */
  clear(): Promise<void> {
    const { jobs, tables, sample, now } = this.parts;
    return jobs.once('maintenance', () => {
      deleteAllData(tables, now());
      sample.reset();
    });
  }

  /** Records that this store replaces one that was lost. */
  recordLostStore(): Promise<void> {
    const { jobs, tables, now } = this.parts;
    return jobs.once('routine', () =>
      tables.transaction(() => {
        tables.account.setStoreLost(true);
        tables.exports.rejectEarlierCalls(now());
      }),
    );
  }

  check(): Promise<void> {
    const { jobs, tables } = this.parts;
    return jobs.once('routine', () => tables.check());
  }

  close(): Promise<void> {
    const { jobs, tables, options } = this.parts;
    return jobs.once('maintenance', () => {
      try {
        tables.trial.save();
      } catch {
        // The disk may be the reason for closing. Only the count of the requests in progress is lost.
      }
      tables.close();
      wipe(options.storeKey);
    });
  }
}

/** Returns true if nothing else has expired. */
function expireNextChunk(parts: StoreParts, nowMs: number): boolean {
  const { tables, options, account, waitingNames, sample, expired } = parts;
  const step = deleteExpiredChunk(tables, options.config, nowMs, (requests) => account.stored.divide(requests));
  if (step.observations > 0) {
    expired.all += step.observations;
    expired.unlisted += waitingNames.countUnlisted(step.waiting);
    sample.reset();
  }
  if (step.isDone) {
    account.storeEncryptedCounts();
    account.storeRenaming();
    tables.checkpoint();
  }
  return step.isDone;
}
