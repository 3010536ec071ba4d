/**
 * Notifies the observation store of ended rounds, so that it deletes or requeues the data that they claimed. The two
 * databases cannot share a transaction. Each outcome is therefore stored in `router.db` first, and is removed only
 * after the observation store has settled the claim.
 */
import { type Database } from '@secagg/journal/sqlite';
import { type Logger } from 'pino';
import { type ClaimOutcome } from '../observations/claims';

const RETRY_MS = 1000;

export class ClaimSettler {
  private isBusy = false;
  private isStopped = false;
  private retry: NodeJS.Timeout | undefined;

  constructor(
    private readonly table: ClaimOutcomeTable,
    private readonly observations: { settleClaim(ended: EndedClaim): Promise<void> },
    private readonly log: Logger,
  ) {}

  /** Records an outcome, in the transaction that settles the round or on its own. The store is notified afterwards. */
  settle(roundKey: string, outcome: ClaimOutcome): void {
    this.table.put(roundKey, outcome);
    queueMicrotask(() => void this.drain());
  }

  async settlePending(): Promise<void> {
    for (let [next] = this.table.all(); next; [next] = this.table.all()) {
      await this.observations.settleClaim(next);
      this.table.remove(next.roundKey);
    }
  }

  stop(): void {
    clearTimeout(this.retry);
    this.isStopped = true;
  }

  private async drain(): Promise<void> {
    if (this.isBusy || this.isStopped) return;
    this.isBusy = true;
    try {
      await this.settlePending();
      this.isBusy = false;
    } catch (error) {
      // The outcome is stored, so the next start settles the claim.
      if (this.isStopped) return;
      this.log.error({ error }, "failed to release a round's data; retrying");
      this.retry = setTimeout(() => {
        this.isBusy = false;
        void this.drain();
      }, RETRY_MS).unref();
    }
  }
}

export interface EndedClaim {
  readonly roundKey: string;
  readonly outcome: ClaimOutcome;
}

/** Lists the ended rounds whose claims the observation store has yet to settle. */
export class ClaimOutcomeTable {
  constructor(private readonly database: Database) {}

  /** Runs in the caller's transaction. */
  put(roundKey: string, outcome: ClaimOutcome): void {
    this.database.run('INSERT OR REPLACE INTO data_release (round_key, release) VALUES (?, ?)', roundKey, outcome);
  }

  all(): EndedClaim[] {
    return this.database.rows('SELECT round_key AS roundKey, release AS outcome FROM data_release');
  }

  remove(roundKey: string): void {
    this.database.run('DELETE FROM data_release WHERE round_key = ?', roundKey);
  }
}
