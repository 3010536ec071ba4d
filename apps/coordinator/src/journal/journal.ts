/**
 * The coordinator's journal (docs/design/adr/0035). The state is held in memory and changed by steps. All queued steps
 * share one database transaction. It first applies what other replicas have appended, so that `decide` always sees the
 * latest state. Replies are sent only after the transaction commits.
 *
 * Between a transaction's first event and its commit, memory is ahead of the database. If the commit fails or its
 * outcome is unknown, the state is discarded and rebuilt from the journal. No client has seen the discarded state,
 * because the pending replies fail with `unavailable`.
 *
 * Every query also verifies that a shared database still has the commits that this process knows. If a failover has
 * lost them, the journal is recovered before any step runs.
 *
 * Writing, following other replicas and rebuilding live in one file because they share the journal position and the
 * flag that records whether memory is stale.
 */
import { type CoordinatorEvent, type CoordinatorState, type Step } from '@secagg/protocol';
import { SecaggError } from '@secagg/schema';
import { failpoint } from '../failpoint';
import { type CoordinatorRole, type Decide, JournalBatch, type Memory } from './journal-batch';
import { decodeEntry } from './journal-entries';
import { recoverFromRollback } from './journal-recovery';
import { type ReplayedJournal, replayJournal } from './journal-replay';
import {
  advancePosition,
  type Checkpoint,
  type ContributionKey,
  type JournalPosition,
  RolledBack,
} from '../store/checkpoint';
import { type JournalLog, type Newer, type UsedNonce } from '../store/journal-log';
import { createUnavailableError } from '../store/store-failures';

/** @param elsewhere Whether the event came from another replica. */
export type EventListener = (event: CoordinatorEvent, elsewhere: boolean) => void;

type EventSource = (state: CoordinatorState) => readonly CoordinatorEvent[];
const toStep =
  (events: EventSource): Decide<undefined> =>
  (state) => ({ events: events(state), reply: undefined });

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

interface WaitingReader {
  resolve(): void;
  reject(error: unknown): void;
}

interface QueuedStep {
  readonly decide: Decide<unknown>;
  readonly nonce?: UsedNonce | undefined;
  /** A step that was computed in advance. It is reused if the journal is still at `version`. */
  readonly early?: { readonly step: Step<CoordinatorEvent, unknown>; readonly version: string };
  /** A round announced by an earlier release, to be opened for contributions stored outside the journal. */
  readonly opens?: string;
  resolve(reply: unknown): void;
  reject(error: unknown): void;
}

/** Limits on the size of one transaction. Steps beyond these limits wait for the next one. */
const STEPS_PER_TRANSACTION = 256;
const BYTES_PER_TRANSACTION = 8 * 1024 * 1024;

export class CoordinatorJournal {
  private memory: Memory;
  /** The latest entry that is known to be committed. */
  private latest: JournalPosition;
  /** The batch whose events are in memory, but are not known to be committed. */
  private uncommitted: JournalBatch | undefined;
  /** This process's acknowledged contributions that the next query verifies, in the order of their commits. */
  private contributions: ContributionKey[] = [];
  /** When this process last had every entry, on the monotonic clock. */
  private followedAtMs = performance.now();
  /**
   * Set if memory may contain uncommitted events, or has missed entries that were since deleted. Stale state must be
   * rebuilt before use.
   */
  private stale = false;
  /** Incremented each time the state is discarded. */
  private generation = 0;
  /** Set while memory is ahead of the database. Resolves when that transaction commits or fails. */
  private pendingCommit: Promise<void> | undefined;
  private readonly listeners: EventListener[] = [];
  private steps: QueuedStep[] = [];
  private readers: WaitingReader[] = [];
  private running: Promise<void> | undefined;
  private isClosed = false;

  constructor(
    readonly options: JournalOptions,
    { memory, position }: ReplayedJournal,
  ) {
    this.memory = memory;
    this.latest = position;
  }

  /** The state as this process knows it. Do not cache the result, because a rebuild replaces the object. */
  get state(): CoordinatorState {
    return this.memory.state;
  }

  /** The id of the latest entry applied to the state. */
  get position(): number {
    return this.latest.id + (this.uncommitted?.entries.length ?? 0);
  }

  /**
   * Runs `decide` on the latest state, applies its events, and returns its reply once they are durable. If `decide`
   * throws, the error propagates and nothing changes. Throws `unavailable` if the outcome is unknown, in which case the
   * caller may retry.
   * @param nonce An operator's nonce, stored atomically with the events. Throws `duplicate` if it was already used.
   */
  commit<Reply>(decide: Decide<Reply>, nonce?: UsedNonce): Promise<Reply> {
    return this.enqueue({ decide, nonce }) as Promise<Reply>;
  }

  /** Like {@link commit}, but without a reply. */
  async record(events: EventSource): Promise<void> {
    await this.commit(toStep(events));
  }

  /** Like {@link record}, but skips the transaction if the current state yields no events. Intended for timers. */
  async recordIfDue(events: EventSource): Promise<void> {
    if (this.stale) await this.fresh();
    const decide = toStep(events);
    const step = decide(this.state);
    if (step.events.length > 0) await this.enqueue({ decide, early: { step, version: this.version } });
  }

  /**
   * Opens a round announced by an earlier release for contributions stored outside the journal. Has no effect on other
   * rounds.
   */
  async openRound(key: string): Promise<void> {
    await this.enqueue({ decide: toStep(() => []), opens: key });
  }

  /** Registers a contribution that was committed outside the journal, so that its loss counts as a rollback. */
  watchContribution(contribution: ContributionKey): void {
    this.contributions.push(contribution);
  }

  /** Resolves when the state contains only committed events. That remains true until this process writes again. */
  async committed(): Promise<void> {
    while (this.stale || this.pendingCommit) {
      if (this.stale) await this.fresh();
      await this.pendingCommit;
    }
  }

  /** Resolves when the state includes everything acknowledged by any replica before this call. Throws `unavailable`. */
  async fresh(): Promise<void> {
    if (!this.options.log.newer && !this.stale) return;
    if (this.isClosed) throw unavailable();
    await new Promise<void>((resolve, reject) => {
      this.readers.push({ resolve, reject });
      this.run();
    });
  }

  /**
   * Call this before reading the state to build a reply. The returned function resolves once everything that was
   * visible in between is durable, and throws `unavailable` if any of it was rolled back.
   */
  reading(): () => Promise<void> {
    const { generation } = this;
    return async () => {
      await this.pendingCommit;
      if (this.stale || generation !== this.generation) throw unavailable();
    };
  }

  /** Registers a listener for all events, in order. This process's own events are delivered once they are durable. */
  onEvent(listener: EventListener): void {
    this.listeners.push(listener);
  }

  /** Waits for the steps in progress. Later steps fail with `unavailable`. */
  async close(): Promise<void> {
    this.isClosed = true;
    while (this.running) await this.running;
  }

  private get version(): string {
    return `${this.generation}/${this.position}`;
  }

  private get checkpoint(): Checkpoint {
    return { ...this.latest, contributions: [...this.contributions] };
  }

  private enqueue(step: Omit<QueuedStep, 'resolve' | 'reject'>): Promise<unknown> {
    if (this.isClosed) return Promise.reject(unavailable());
    return new Promise((resolve, reject) => {
      this.steps.push({ ...step, resolve, reject });
      this.run();
    });
  }

  private run(): void {
    // Steps that arrive in the same event loop iteration share a transaction.
    this.running ??= new Promise<void>((resolve) => setImmediate(resolve))
      .then(() => this.drain())
      .finally(() => {
        this.running = undefined;
        if (this.steps.length + this.readers.length > 0) this.run();
      });
  }

  private async drain(): Promise<void> {
    while (this.steps.length + this.readers.length > 0) {
      const readers = this.readers;
      this.readers = [];
      const steps = this.steps.splice(0, STEPS_PER_TRANSACTION);
      try {
        if (this.stale) await this.rebuild();
        if (steps.length > 0) await this.commitSteps(steps, readers);
        else {
          const { log } = this.options;
          const poll = log.newer?.bind(log);
          if (poll) await this.follow(poll);
          for (const reader of readers) reader.resolve();
        }
      } catch (error) {
        if (error instanceof EntriesMissed || error instanceof RolledBack) {
          this.invalidateState();
          // No step has run yet, so rebuild the state and retry them all.
          this.steps.unshift(...steps);
          this.readers.unshift(...readers);
          continue;
        }
        this.options.onStoreError(error);
        for (const { reject } of [...steps, ...readers]) reject(unavailable(error));
      }
    }
  }

  /** Flags the state as stale and invalidates any reads in progress. */
  private invalidateState(): void {
    this.stale = true;
    this.generation += 1;
  }

  /** Applies the entries that other replicas have appended. */
  private async follow(poll: NonNullable<JournalLog['newer']>): Promise<void> {
    let page: Newer;
    do {
      const { checkpoint } = this;
      page = await poll(checkpoint.id, checkpoint);
      this.forgetVerified(checkpoint);
    } while (this.applyNewer(page));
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

  private async commitSteps(steps: QueuedStep[], readers: readonly WaitingReader[]): Promise<void> {
    const { log, role } = this.options;
    const { checkpoint } = this;
    let endCommit = (): void => undefined;
    const settle: (() => void)[] = [];
    let written: JournalBatch;
    try {
      written = await log.runTransaction(
        checkpoint.id,
        async (transaction, newer) => {
          this.forgetVerified(checkpoint);
          // The later pages come from the same session, so they need no verification.
          let page = newer;
          while (this.applyNewer(page)) page = await transaction.newer(this.position);
          const nonces = steps.flatMap(({ nonce }) => nonce ?? []);
          const used = nonces.length > 0 ? await transaction.used(nonces) : [];
          this.pendingCommit = new Promise((resolve) => {
            endCommit = resolve;
          });
          const batch = new JournalBatch(role, this.memory, transaction, this.position);
          this.uncommitted = batch;
          await this.decideAll(batch, steps, used, settle);
          await batch.write(newer.nowMs);
          return batch;
        },
        checkpoint,
      );
      this.latest = written.entries.reduce(advancePosition, this.latest);
      this.uncommitted = undefined;
    } catch (error) {
      // Memory may contain uncommitted events.
      if (this.pendingCommit) this.invalidateState();
      throw error;
    } finally {
      this.pendingCommit = undefined;
      endCommit();
    }
    for (const { type } of written.events) failpoint(`after-durable:${type}`);
    for (const event of written.events) this.emit(event, false);
    for (const sendReply of settle) sendReply();
    for (const reader of readers) reader.resolve();
  }

  /** Runs the steps in order, each on the state left by the previous one, and defers their replies until the commit. */
  private async decideAll(
    batch: JournalBatch,
    steps: QueuedStep[],
    used: readonly UsedNonce[],
    settle: (() => void)[],
  ): Promise<void> {
    for (const [index, pending] of steps.entries()) {
      if (batch.bytes > BYTES_PER_TRANSACTION) {
        this.steps.unshift(...steps.splice(index));
        break;
      }
      const { nonce, early, opens } = pending;
      let step: Step<CoordinatorEvent, unknown>;
      try {
        if (nonce && (used.includes(nonce) || batch.nonces.some((other) => sameNonce(other, nonce)))) {
          throw new SecaggError('duplicate', 'this request was already processed', { party: nonce.operator });
        }
        // The estimate of the database's clock may have moved back since, so decide again before closing a round.
        const isReusable = early?.version === this.version && batch.listClosing(early.step.events).length === 0;
        step = isReusable ? early.step : pending.decide(this.state);
      } catch (error) {
        settle.push(() => pending.reject(error));
        continue;
      }
      if (nonce) batch.nonces.push(nonce);
      // An error from here on rolls back every step.
      const reply = await batch.addStep(step, pending.decide);
      await batch.openRound(opens);
      settle.push(() => pending.resolve(reply));
    }
  }

  private applyOther(event: CoordinatorEvent): void {
    try {
      this.memory.append([event]);
    } catch (error) {
      this.invalidateState();
      throw error;
    }
    this.emit(event, true);
  }

  private emit(event: CoordinatorEvent, elsewhere: boolean): void {
    for (const listener of this.listeners) listener(event, elsewhere);
  }

  private async rebuild(): Promise<void> {
    const { log, role, onRestored } = this.options;
    const { memory, position } = await log
      .everything((entries, snapshot) => replayJournal(role, entries, snapshot), this.checkpoint)
      .catch((error: unknown) => {
        if (error instanceof RolledBack) return this.recover();
        throw error;
      });
    this.memory = memory;
    this.latest = position;
    this.uncommitted = undefined;
    this.stale = false;
    onRestored?.();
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

class EntriesMissed extends Error {}

const unavailable = (cause?: unknown): SecaggError =>
  createUnavailableError('the database is unavailable or did not confirm the request; try again', cause);

const sameNonce = (a: UsedNonce, b: UsedNonce): boolean =>
  a.operator === b.operator && Buffer.compare(a.nonce, b.nonce) === 0;
