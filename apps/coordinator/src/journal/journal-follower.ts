/**
 * Holds this process's copy of the state, and makes it follow the journal in the database. It applies the entries that
 * other replicas append, and replays the whole journal if the copy is stale.
 *
 * Every query also verifies that a shared database still has the commits that this process knows. If a failover has
 * lost them, the journal is recovered before any step runs.
 */
import { type CoordinatorEvent, type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import {
  advancePosition,
  type Checkpoint,
  type ContributionKey,
  type JournalPosition,
  RolledBack,
} from '../store/checkpoint';
import { type JournalEntry, type JournalLog, type JournalTransaction, type Newer } from '../store/journal-log';
import { type CoordinatorRole, JournalBatch, type Memory } from './journal-batch';
import { decodeEntry } from '../store/journal-entries';
import { recoverFromRollback, replayUnderLock } from './journal-recovery';
import { type ReplayedJournal, replayJournal } from './journal-replay';

export interface JournalOptions {
  readonly role: CoordinatorRole;
  readonly log: JournalLog;
  /** Called for every database failure, and for entries that cannot be applied. */
  readonly onStoreError: (error: unknown) => void;
  /** Called with the database's time whenever a query returns it. */
  readonly onClock?: (nowMs: number) => void;
  /** Called after the state has been rebuilt from the journal. */
  readonly onRestored?: () => void;
  /** Called after the database has lost commits, with the events that this process has appended to recover. */
  readonly onRolledBack?: (events: readonly CoordinatorEvent[]) => void;
}

/** Retention has deleted entries before this process saw them, so the state must be rebuilt. */
export class EntriesMissed extends Error {}

/** Polls, transactions and rebuilds must not overlap. The queue in journal.ts runs them one at a time. */
export class JournalFollower {
  private memory: Memory;
  /** The latest entry that is known to be committed. */
  private latest: JournalPosition;
  /** The batch whose events are in memory, but are not known to be committed. */
  private uncommitted: JournalBatch | undefined;
  /** This process's acknowledged contributions that the next query verifies, in the order of their commits. */
  private contributions: ContributionKey[] = [];
  /** When this process last had every entry, on the monotonic clock. */
  private followedAtMs = performance.now();
  private stale = false;
  private generations = 0;

  constructor(
    private readonly options: JournalOptions,
    { memory, position }: ReplayedJournal,
    /** Called for another replica's events, and for those of this process whose commit only a rebuild has confirmed. */
    private readonly onApplied: (event: CoordinatorEvent, elsewhere: boolean) => void,
  ) {
    this.memory = memory;
    this.latest = position;
  }

  get state(): CoordinatorState {
    return this.memory.state;
  }

  /** The id of the latest entry applied to the state, whether or not it is committed. */
  get position(): number {
    return this.latest.id + (this.uncommitted?.entries.length ?? 0);
  }

  /**
   * True if memory may contain uncommitted events, or has missed entries that were since deleted. Stale state must be
   * rebuilt before use.
   */
  get isStale(): boolean {
    return this.stale;
  }

  /** Increases when the state is discarded and when it is replaced, so that a read of stale state never looks valid. */
  get generation(): number {
    return this.generations;
  }

  /** The commits that the next query must verify. */
  get checkpoint(): Checkpoint {
    return { ...this.latest, contributions: [...this.contributions] };
  }

  watchContribution(contribution: ContributionKey): void {
    this.contributions.push(contribution);
  }

  /**
   * Applies the entries that other replicas have appended. Does nothing unless the database is shared.
   * @throws EntriesMissed or RolledBack if the state must be rebuilt
   */
  async poll(): Promise<void> {
    const { log } = this.options;
    if (!log.newer) return;
    let page: Newer;
    do {
      const { checkpoint } = this;
      page = await log.newer(checkpoint.id, checkpoint);
      this.forgetVerified(checkpoint);
    } while (this.applyNewer(page));
  }

  /** Like {@link poll}, but in a transaction that has already verified a checkpoint and read the first page. */
  async catchUp(transaction: JournalTransaction, firstPage: Newer, verified: Checkpoint): Promise<void> {
    this.forgetVerified(verified);
    // The later pages come from the same session, so they need no verification.
    let page = firstPage;
    while (this.applyNewer(page)) page = await transaction.newer(this.position);
  }

  /** Begins a batch of this process's own events. Afterwards, call {@link confirmBatch} or {@link invalidate}. */
  beginBatch(transaction: JournalTransaction): JournalBatch {
    this.uncommitted = new JournalBatch(this.options.role, this.memory, transaction, this.position);
    return this.uncommitted;
  }

  /** Records that the batch's transaction has committed. */
  confirmBatch({ entries }: JournalBatch): void {
    this.latest = entries.reduce(advancePosition, this.latest);
    this.uncommitted = undefined;
  }

  /** Flags the state as stale and invalidates any reads in progress. */
  invalidate(): void {
    this.stale = true;
    this.generations += 1;
  }

  /** Replaces the state by replaying the journal. Recovers the journal if it has lost commits. */
  async rebuild(): Promise<void> {
    const { log, role, onRestored } = this.options;
    const batch = this.uncommitted;
    const unseen = new Map(batch?.entries.map((entry) => [entry.id, entry]));
    const { memory, position } = await log
      .everything((entries, snapshot) => replayJournal(role, markSeen(entries, unseen), snapshot), this.checkpoint)
      .catch((error: unknown) => {
        if (error instanceof RolledBack) return replayUnderLock(log, role, this.checkpoint);
        throw error;
      })
      .catch((error: unknown) => {
        if (error instanceof RolledBack) return this.recover();
        throw error;
      });
    this.memory = memory;
    this.latest = position;
    this.uncommitted = undefined;
    this.stale = false;
    this.generations += 1;
    onRestored?.();
    // A commit can succeed although its confirmation is lost. The listeners must then still act on its events.
    if (batch && unseen.size === 0) for (const event of batch.events) this.onApplied(event, false);
  }

  /** Applies a page of other replicas' entries. Returns false if the page is empty. */
  private applyNewer({ entries, nowMs }: Newer): boolean {
    this.options.onClock?.(nowMs);
    for (const entry of entries) {
      // The missing entries belong to an expired round and were deleted before this process saw them. Their effects now
      // exist only in the snapshot.
      if (entry.id !== this.position + 1) throw new EntriesMissed();
      const event = decodeEntry(entry);
      if (event) this.applyOther(event);
      this.latest = advancePosition(this.latest, entry);
      // If a listener throws, the position must already include the entry, or the next poll would apply it again.
      if (event) this.onApplied(event, true);
    }
    if (entries.length === 0) this.followedAtMs = performance.now();
    return entries.length > 0;
  }

  /**
   * A rollback that loses a contribution also loses the later ones, so each round needs only its last. Once a round has
   * closed, the entries that list its contributions take over.
   */
  private forgetVerified({ contributions: verified }: Checkpoint): void {
    const lastByRound = new Map(verified.map((contribution) => [contribution.roundKey, contribution]));
    const needed = [...lastByRound.values()].filter(
      ({ roundKey }) => this.state.rounds.get(roundKey)?.phase === 'collecting',
    );
    this.contributions.splice(0, verified.length, ...needed);
  }

  private applyOther(event: CoordinatorEvent): void {
    try {
      this.memory.append([event]);
    } catch (error) {
      this.invalidate();
      throw error;
    }
  }

  /** If this fails, the checkpoint and the old state remain, so the next rebuild detects the rollback again. */
  private async recover(): Promise<ReplayedJournal> {
    const { log, role, onRolledBack } = this.options;
    const recovery = await recoverFromRollback(log, role, this.state, performance.now() - this.followedAtMs);
    this.contributions = [];
    onRolledBack?.(recovery.events);
    return recovery;
  }
}

/** Yields the stored entries, and removes each from `unseen` if it is identical to the one with its id there. */
async function* markSeen(
  entries: AsyncIterable<JournalEntry>,
  unseen: Map<number, JournalEntry>,
): AsyncIterable<JournalEntry> {
  for await (const entry of entries) {
    const own = unseen.get(entry.id);
    if (own?.type === entry.type && Buffer.compare(own.body, entry.body) === 0) unseen.delete(entry.id);
    yield entry;
  }
}
