/**
 * The coordinator's journal (docs/design/adr/0035). The state is held in memory and changed by steps. All queued steps
 * share one database transaction. It first applies what other replicas have appended, so that `decide` always sees the
 * latest state. Replies are sent only after the transaction commits.
 *
 * Between a transaction's first event and its commit, memory is ahead of the database. If the commit fails or its
 * outcome is unknown, the state is discarded and rebuilt from the journal. No client has seen the discarded state,
 * because the pending replies fail with `unavailable`.
 *
 * Writing, following other replicas and rebuilding live in one file because they share the journal position and the
 * flag that records whether memory is stale.
 */
import { Journal } from '@secagg/journal';
import { type CoordinatorEvent, type CoordinatorState, type Role, type Step } from '@secagg/protocol';
import { type Bytes, decodeCanonical, encodeCanonical, SecaggError } from '@secagg/schema';
import { encodeEntry, decodeEntry, listDeletedKeys, getRoundKey, roundsClosedBy } from './journal-entries';
import { failpoint } from './failpoint';
import {
  type JournalEntry,
  type JournalLog,
  type Newer,
  type TaskChange,
  type JournalTransaction,
  type UsedNonce,
} from './store/journal-log';
import { createUnavailableError } from './store/store-failures';

/** @param elsewhere Whether the event came from another replica. */
export type EventListener = (event: CoordinatorEvent, elsewhere: boolean) => void;

type Decide<Reply> = (state: CoordinatorState) => Step<CoordinatorEvent, Reply>;
type EventSource = (state: CoordinatorState) => readonly CoordinatorEvent[];
const toStep =
  (events: EventSource): Decide<undefined> =>
  (state) => ({ events: events(state), reply: undefined });

/** The result of replaying a journal. */
interface Restored {
  readonly memory: Journal<CoordinatorState, CoordinatorEvent>;
  /** The id of the latest entry applied to the state, or 0 for an empty journal. */
  readonly position: number;
}

export interface JournalOptions {
  readonly role: Role<CoordinatorState, CoordinatorEvent>;
  readonly log: JournalLog;
  /** Called for every database failure, and for entries that cannot be applied. */
  readonly onStoreError: (error: unknown) => void;
  /** Called with the database's time whenever a query returns it. */
  readonly onClock?: (nowMs: number) => void;
  /** Called after the state has been rebuilt from the journal. */
  readonly onRestored?: () => void;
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

/** The accumulated output of the steps in a transaction. */
interface Batch {
  readonly events: CoordinatorEvent[];
  readonly entries: JournalEntry[];
  readonly nonces: UsedNonce[];
  readonly tasks: TaskChange[];
  bytes: number;
}

/** Limits on the size of one transaction. Steps beyond these limits wait for the next one. */
const STEPS_PER_TRANSACTION = 256;
const BYTES_PER_TRANSACTION = 8 * 1024 * 1024;

export class CoordinatorJournal {
  private memory: Journal<CoordinatorState, CoordinatorEvent>;
  private latestId: number;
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
    { memory, position }: Restored,
  ) {
    this.memory = memory;
    this.latestId = position;
  }

  /** The state as this process knows it. Do not cache the result, because a rebuild replaces the object. */
  get state(): CoordinatorState {
    return this.memory.state;
  }

  /** The id of the latest entry applied to the state. */
  get position(): number {
    return this.latestId;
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
    return `${this.generation}/${this.latestId}`;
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
          const readNewer = this.options.log.newer?.bind(this.options.log);
          if (readNewer) await this.follow(await readNewer(this.position), readNewer);
          for (const reader of readers) reader.resolve();
        }
      } catch (error) {
        if (error instanceof EntriesMissed) {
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
  private async follow(first: Newer, readNewer: (afterId: number) => Promise<Newer>): Promise<void> {
    for (let newer = first; ; newer = await readNewer(this.position)) {
      this.options.onClock?.(newer.nowMs);
      if (newer.entries.length === 0) return;
      for (const entry of newer.entries) {
        if (entry.id !== this.position + 1) {
          // The missing entries belong to an expired round and were deleted before this process saw them. Their effects
          // now exist only in the snapshot.
          this.invalidateState();
          throw new EntriesMissed();
        }
        const event = decodeEntry(entry);
        if (event) this.applyOther(event);
        this.latestId = entry.id;
      }
    }
  }

  private async commitSteps(steps: QueuedStep[], readers: readonly WaitingReader[]): Promise<void> {
    let endCommit = (): void => undefined;
    const settle: (() => void)[] = [];
    let committedEvents: readonly CoordinatorEvent[];
    try {
      committedEvents = await this.options.log.runTransaction(this.position, async (transaction, newer) => {
        await this.follow(newer, (after) => transaction.newer(after));
        const nonces = steps.flatMap(({ nonce }) => nonce ?? []);
        const used = nonces.length > 0 ? await transaction.used(nonces) : [];
        this.pendingCommit = new Promise((resolve) => {
          endCommit = resolve;
        });
        const batch = await this.decideAll(transaction, steps, used, settle);
        await this.write(transaction, batch, newer.nowMs);
        return batch.events;
      });
    } catch (error) {
      // Memory may contain uncommitted events.
      if (this.pendingCommit) this.invalidateState();
      throw error;
    } finally {
      this.pendingCommit = undefined;
      endCommit();
    }
    for (const { type } of committedEvents) failpoint(`after-durable:${type}`);
    for (const event of committedEvents) this.emit(event, false);
    for (const sendReply of settle) sendReply();
    for (const reader of readers) reader.resolve();
  }

  /**
   * Runs the steps in order, each on the state left by the previous one, and defers their replies until the commit. If
   * contributions are stored outside the journal, they are listed in the journal before their round closes.
   */
  private async decideAll(
    transaction: JournalTransaction,
    steps: QueuedStep[],
    used: readonly UsedNonce[],
    settle: (() => void)[],
  ): Promise<Batch> {
    const batch: Batch = { events: [], entries: [], nonces: [], tasks: [], bytes: 0 };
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
        const isReusable =
          early?.version === this.version &&
          !(transaction.shared && roundsClosedBy(early.step.events, this.state).length > 0);
        step = isReusable ? early.step : pending.decide(this.state);
      } catch (error) {
        settle.push(() => pending.reject(error));
        continue;
      }
      const closing = transaction.shared ? roundsClosedBy(step.events, this.state) : [];
      for (const key of closing)
        for (const headers of (await transaction.shared?.closeRound(key)) ?? [])
          this.apply(transaction, batch, [{ type: 'contributions-listed', key, headers }]);
      if (closing.length > 0) {
        // Run the step again, now that the state includes the contributions. An error here rolls back every step.
        step = pending.decide(this.state);
        if (roundsClosedBy(step.events, this.state).length < closing.length)
          throw new SecaggError('internal', 'a round failed to close after its contributions were listed');
      }
      if (nonce) batch.nonces.push(nonce);
      this.apply(transaction, batch, step.events);
      for (const event of step.events)
        if (event.type === 'round-announced') await this.open(transaction, getRoundKey(event));
      await this.open(transaction, opens);
      settle.push(() => pending.resolve(step.reply));
    }
    return batch;
  }

  private apply({ shared }: JournalTransaction, batch: Batch, events: readonly CoordinatorEvent[]): void {
    for (const event of events) {
      this.memory.append([event]);
      this.latestId += 1;
      const entry = encodeEntry(event, this.latestId);
      batch.events.push(event);
      batch.entries.push(entry);
      batch.tasks.push(...(shared?.tasksAfter(event, this.state) ?? []));
      batch.bytes += entry.body.length + (entry.contribution?.bytes.length ?? 0);
    }
  }

  private async open({ shared }: JournalTransaction, key: string | undefined): Promise<void> {
    const round = key === undefined ? undefined : this.state.rounds.get(key);
    if (key === undefined || round?.phase !== 'collecting') return;
    await shared?.openRound(key, round.verified.config.max_participants - round.accepted.size);
  }

  private async write(
    transaction: JournalTransaction,
    { events, entries, nonces, tasks }: Batch,
    nowMs: number,
  ): Promise<void> {
    for (const { type } of events) failpoint(`before-durable:${type}`);
    if (entries.length > 0) await transaction.append(entries);
    const deletedKeys = events.flatMap(listDeletedKeys);
    if (deletedKeys.length > 0) {
      await transaction.removeEntries(deletedKeys);
      await transaction.putSnapshot(encodeCanonical(this.options.role.snapshot(this.state)));
    }
    if (deletedKeys.length > 0 || events.some(({ type }) => type === 'fleet-updated')) {
      const waiting = [...this.state.enrolments.values()];
      await transaction.removeReplaced(
        waiting.map(({ request, atMs }) => encodeEntry({ type: 'enrolment-asked', request, atMs }, 0).body),
      );
    }
    if (nonces.length > 0) await transaction.useNonces(nonces, nowMs);
    await transaction.shared?.changeTasks(tasks);
    for (const { type } of events) failpoint(`in-durable:${type}`);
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
    const { memory, position } = await log.everything((entries, snapshot) => replayJournal(role, entries, snapshot));
    this.memory = memory;
    this.latestId = position;
    this.stale = false;
    onRestored?.();
  }
}

/** Rebuilds the state by replaying entries on top of the snapshot, which covers the rounds that were deleted. */
export async function replayJournal(
  role: JournalOptions['role'],
  entries: AsyncIterable<JournalEntry>,
  snapshot: Bytes | undefined,
): Promise<Restored> {
  const memory = new Journal(role);
  let position = 0;
  for await (const entry of entries) {
    const event = decodeEntry(entry);
    const isFirst = !memory.hasBegun;
    if (event) memory.append([event]);
    if (event && isFirst && snapshot) role.restore(decodeCanonical(snapshot), memory.state);
    position = entry.id;
  }
  return { memory, position };
}

class EntriesMissed extends Error {}

const unavailable = (cause?: unknown): SecaggError =>
  createUnavailableError('the database is unavailable or did not confirm the request; try again', cause);

const sameNonce = (a: UsedNonce, b: UsedNonce): boolean =>
  a.operator === b.operator && Buffer.compare(a.nonce, b.nonce) === 0;
