/**
 * Notifies the observation store of ended rounds, so that it deletes or requeues the data that they claimed. The two
 * databases cannot share a transaction. Each outcome is therefore stored in `router.db` first, and is removed only
 * after the observation store has settled the claim.
 */
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { type Database } from '@secagg/journal/sqlite';
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { TASKS } from '../../tasks';
import { type PublishedSums } from '../observations/claims/carried-totals';
import { type ClaimOutcome } from '../observations/claims/claims';
import { type RoundHistory } from './round-history';

export class ClaimSettler {
  /** Called as soon as an outcome is recorded, so the time of a call does not depend on the store. */
  readonly onSettled: ((roundKey: string, outcome: ClaimOutcome) => void)[] = [];

  constructor(
    private readonly table: ClaimOutcomeTable,
    private readonly history: Pick<RoundHistory, 'getUnlessDamaged'>,
    private readonly observations: { settleClaim(ended: EndedClaim & { published?: PublishedSums }): Promise<void> },
    private readonly tasks: BackgroundTasks,
  ) {}

  /** Records an outcome, in the transaction that settles the round or on its own. The store is notified afterwards. */
  settle(roundKey: string, outcome: ClaimOutcome): void {
    this.table.put(roundKey, outcome);
    for (const notify of this.onSettled) notify(roundKey, outcome);
    // The task starts after the caller's transaction. If the node stops first, its next start settles the claim.
    void this.tasks.runUntilDone(TASKS.claims, () => this.settlePending());
  }

  async settlePending(): Promise<void> {
    for (let [next] = this.table.all(); next; [next] = this.table.all()) {
      await this.observations.settleClaim({ ...next, published: this.findPublished(next) });
      this.table.remove(next.roundKey);
    }
  }

  /** The transaction that records the outcome also stores the result. */
  private findPublished({ roundKey, outcome }: EndedClaim): PublishedSums | undefined {
    if (outcome !== 'published') return undefined;
    const { cluster, round } = ofRoundKey(roundKey);
    const known = this.history.getUnlessDamaged(cluster, round);
    return known !== 'damaged' && known?.source.kind === 'sums' ? known.source : undefined;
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
