/**
 * The coordinator's journal (docs/design/adr/0035). The state is held in memory and changed by steps. All queued steps
 * share one database transaction. It first applies what other replicas have appended, so that `decide` always sees the
 * latest state. Replies are sent only after the transaction commits.
 *
 * Between a transaction's first event and its commit, memory is ahead of the database. If the commit fails or its
 * outcome is unknown, the state is discarded and rebuilt from the journal. No client has seen the discarded state,
 * because the pending replies fail with `unavailable`.
 *
 * journal-follower.ts holds the state, applies other replicas' entries and rebuilds the state.
 */
import { type CoordinatorEvent, type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type Step } from '@secagg/protocol/internal/core/role';
import { SecaggError } from '@secagg/schema';
import { failpoint } from '../failpoint';
import { type Decide, type JournalBatch } from './journal-batch';
import { EntriesMissed, JournalFollower, type JournalOptions } from './journal-follower';
import { type ReplayedJournal } from './journal-replay';
import { type ContributionKey, RolledBack } from '../store/checkpoint';
import { type UsedNonce } from '../store/journal-log';
import { createUnavailableError } from '../store/store-failures';

/** @param elsewhere Whether the event came from another replica. */
export type EventListener = (event: CoordinatorEvent, elsewhere: boolean) => void;

type EventSource = (state: CoordinatorState) => readonly CoordinatorEvent[];
const toStep =
  (events: EventSource): Decide<undefined> =>
  (state) => ({ events: events(state), reply: undefined });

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
  private readonly follower: JournalFollower;
  /** Set while memory is ahead of the database. Resolves when that transaction commits or fails. */
  private pendingCommit: Promise<void> | undefined;
  private readonly listeners: EventListener[] = [];
  private steps: QueuedStep[] = [];
  private readers: WaitingReader[] = [];
  private running: Promise<void> | undefined;
  private isClosed = false;

  constructor(
    readonly options: JournalOptions,
    replayed: ReplayedJournal,
  ) {
    this.follower = new JournalFollower(options, replayed, (event, elsewhere) => this.emit(event, elsewhere));
  }

  /** The state as this process knows it. Do not cache the result, because a rebuild replaces the object. */
  get state(): CoordinatorState {
    return this.follower.state;
  }

  /** The id of the latest entry applied to the state. */
  get position(): number {
    return this.follower.position;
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
    if (this.follower.isStale) await this.fresh();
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
    this.follower.watchContribution(contribution);
  }

  /** Resolves when the state contains only committed events. That remains true until this process writes again. */
  async committed(): Promise<void> {
    while (this.follower.isStale || this.pendingCommit) {
      if (this.follower.isStale) await this.fresh();
      await this.pendingCommit;
    }
  }

  /** Resolves when the state includes everything acknowledged by any replica before this call. Throws `unavailable`. */
  async fresh(): Promise<void> {
    if (!this.options.log.newer && !this.follower.isStale) return;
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
    const { generation } = this.follower;
    return async () => {
      await this.pendingCommit;
      if (this.follower.isStale || generation !== this.follower.generation) throw unavailable();
    };
  }

  /**
   * Registers a listener for all events, in order. This process's own events are delivered once they are known to be
   * durable, which is after the rebuild if the database did not confirm their commit.
   */
  onEvent(listener: EventListener): void {
    this.listeners.push(listener);
  }

  /** Waits for the steps in progress. Later steps fail with `unavailable`. */
  async close(): Promise<void> {
    this.isClosed = true;
    while (this.running) await this.running;
  }

  private get version(): string {
    return `${this.follower.generation}/${this.position}`;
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
        if (this.follower.isStale) await this.follower.rebuild();
        if (steps.length > 0) await this.commitSteps(steps, readers);
        else {
          await this.follower.poll();
          for (const reader of readers) reader.resolve();
        }
      } catch (error) {
        if (error instanceof EntriesMissed || error instanceof RolledBack) {
          this.follower.invalidate();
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

  private async commitSteps(steps: QueuedStep[], readers: readonly WaitingReader[]): Promise<void> {
    const { log } = this.options;
    const { checkpoint } = this.follower;
    const commit = Promise.withResolvers<void>();
    const settle: (() => void)[] = [];
    let written: JournalBatch;
    try {
      written = await log.runTransaction(
        checkpoint.id,
        async (transaction, newer) => {
          await this.follower.catchUp(transaction, newer, checkpoint);
          const nonces = steps.flatMap(({ nonce }) => nonce ?? []);
          const used = nonces.length > 0 ? await transaction.used(nonces) : [];
          this.pendingCommit = commit.promise;
          const batch = this.follower.beginBatch(transaction);
          await this.decideAll(batch, steps, used, settle);
          await batch.write(newer.nowMs);
          return batch;
        },
        checkpoint,
      );
      this.follower.confirmBatch(written);
    } catch (error) {
      // Memory may contain uncommitted events.
      if (this.pendingCommit) this.discardState();
      throw error;
    } finally {
      this.pendingCommit = undefined;
      commit.resolve();
    }
    for (const { type } of written.events) failpoint(`after-durable:${type}`);
    for (const event of written.events) this.emit(event, false);
    for (const sendReply of settle) sendReply();
    for (const reader of readers) reader.resolve();
  }

  /** Queues the rebuild immediately, because timers read the state without requesting one. */
  private discardState(): void {
    this.follower.invalidate();
    // The queue reports a failure, and the next step or request tries again.
    this.fresh().catch(() => undefined);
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

  private emit(event: CoordinatorEvent, elsewhere: boolean): void {
    for (const listener of this.listeners) listener(event, elsewhere);
  }
}

const unavailable = (cause?: unknown): SecaggError =>
  createUnavailableError('the database is unavailable or did not confirm the request; try again', cause);

const sameNonce = (a: UsedNonce, b: UsedNonce): boolean =>
  a.operator === b.operator && Buffer.compare(a.nonce, b.nonce) === 0;
