/** Runs the steps that share one journal transaction, and writes their events and side effects. */
import { type Journal } from '@secagg/journal';
import { type CoordinatorEvent, type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type Role, type Step } from '@secagg/protocol/internal/core/role';
import { SecaggError } from '@secagg/schema';
import { encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { failpoint } from '../failpoint';
import { encodeEntry, getRoundKey, listDeletedKeys, roundsClosedBy } from '../store/journal-entries';
import { type JournalEntry, type JournalTransaction, type TaskChange, type UsedNonce } from '../store/journal-log';

export type CoordinatorRole = Role<CoordinatorState, CoordinatorEvent>;
export type Memory = Journal<CoordinatorState, CoordinatorEvent>;
export type Decide<Reply> = (state: CoordinatorState) => Step<CoordinatorEvent, Reply>;

/** Events change the state as soon as they are added. The caller must discard that state if the transaction fails. */
export class JournalBatch {
  readonly events: CoordinatorEvent[] = [];
  readonly entries: JournalEntry[] = [];
  readonly nonces: UsedNonce[] = [];
  bytes = 0;
  private readonly tasks: TaskChange[] = [];

  /** @param afterId The id of the journal's latest entry. */
  constructor(
    private readonly role: CoordinatorRole,
    private readonly memory: Memory,
    private readonly transaction: JournalTransaction,
    private readonly afterId: number,
  ) {}

  /**
   * Adds a step's events, and returns its reply. If contributions are stored outside the journal, they are listed in
   * the journal before their round closes, and `decide` then replaces the step.
   */
  async addStep<Reply>(decided: Step<CoordinatorEvent, Reply>, decide: Decide<Reply>): Promise<Reply> {
    const { shared } = this.transaction;
    const { state } = this.memory;
    const closing = this.listClosing(decided.events);
    for (const key of closing)
      for (const headers of (await shared?.closeRound(key)) ?? [])
        this.add([{ type: 'contributions-listed', key, headers }]);
    const step = closing.length > 0 ? decide(state) : decided;
    if (roundsClosedBy(step.events, state).length < closing.length)
      throw new SecaggError('internal', 'a round failed to close after its contributions were listed');
    this.add(step.events);
    for (const event of step.events) if (event.type === 'round-announced') await this.openRound(getRoundKey(event));
    return step.reply;
  }

  /** Returns the rounds that these events close, if their contributions are stored outside the journal. */
  listClosing(events: readonly CoordinatorEvent[]): string[] {
    return this.transaction.shared ? roundsClosedBy(events, this.memory.state) : [];
  }

  add(events: readonly CoordinatorEvent[]): void {
    for (const event of events) {
      this.memory.append([event]);
      const entry = encodeEntry(event, this.afterId + this.entries.length + 1);
      this.events.push(event);
      this.entries.push(entry);
      this.tasks.push(...(this.transaction.shared?.tasksAfter(event, this.memory.state) ?? []));
      this.bytes += entry.body.length + (entry.contribution?.bytes.length ?? 0);
    }
  }

  /** Lets a collecting round accept contributions outside the journal. Has no effect on other rounds. */
  async openRound(key: string | undefined): Promise<void> {
    const round = key === undefined ? undefined : this.memory.state.rounds.get(key);
    if (key === undefined || round?.phase !== 'collecting') return;
    await this.transaction.shared?.openRound(key, round.verified.config.max_participants - round.accepted.size);
  }

  async write(nowMs: number): Promise<void> {
    const { transaction, events, entries, nonces } = this;
    const { state } = this.memory;
    for (const { type } of events) failpoint(`before-durable:${type}`);
    if (entries.length > 0) await transaction.append(entries);
    const deletedKeys = events.flatMap(listDeletedKeys);
    if (deletedKeys.length > 0) {
      await transaction.removeEntries(deletedKeys);
      await transaction.putSnapshot(encodeCanonical(this.role.snapshot(state)));
    }
    if (deletedKeys.length > 0 || events.some(({ type }) => type === 'fleet-updated')) {
      const waiting = [...state.enrolments.values()];
      await transaction.removeReplaced(
        waiting.map(({ request, atMs }) => encodeEntry({ type: 'enrolment-asked', request, atMs }, 0).body),
      );
    }
    if (nonces.length > 0) await transaction.useNonces(nonces, nowMs);
    await transaction.shared?.changeTasks(this.tasks);
    for (const { type } of events) failpoint(`in-durable:${type}`);
  }
}
