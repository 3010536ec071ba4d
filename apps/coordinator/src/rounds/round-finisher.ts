/**
 * Stores the outcome of each finished round outside the journal, from which retention soon removes the round.
 *
 * Every finished round gets a record. A decided round also gets a transcript, and a published round gets a signal and a
 * summary for regressions. The write follows the round's last event in a separate transaction. It
 * is due whenever the round's phase is final and differs from the phase in the stored record. That rule also covers a
 * crash between the two transactions, and an undecided round that a late vote decides.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { countPublished } from '@secagg/coordinator-api/published-signal';
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { type PublishedResult } from '@secagg/protocol';
import { type CoordinatorState, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { headerHash, type VerifiedDecision } from '@secagg/protocol/internal/core/round/decision';
import { roundCost } from '@secagg/protocol/internal/core/round/privacy';
import { SecaggError } from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { omitWatchKeys } from '@secagg/schema/internal/layout/omit-watch-keys';
import { addBounds } from '@secagg/schema/internal/layout/result-bounds';
import { decisionMessage } from '@secagg/schema/internal/messages/round';
import { addAbsences, addRound, explainAbsences, type PollRecords } from '../fleet/round-attendance';
import { encodeSummary } from '../results/round-summaries';
import { type RuntimeState } from '../state/runtime-state';
import { type AttendanceHistory } from '../store/attendance-store';
import { type FinishedRound, type RoundOutput } from '../store/round-store';
import { encodeOutline } from '../store/transcript-parts';
import { TASKS } from '../tasks';

/** The maximum wait for a transcript that is being written, and the polling interval during that wait. */
const MAX_WAIT_MS = 8000;
const POLL_MS = 50;

export class RoundFinisher {
  /** The background writes, by round key. */
  private readonly writesInProgress = new Map<string, Promise<void>>();
  /** The keys of the rounds whose outcome a request has waited for in vain. */
  private readonly stalled = new Set<string>();

  constructor(
    private readonly runtime: RuntimeState,
    private readonly polls: PollRecords,
    private readonly onFinished: (round: FinishedRound, state: RoundState, result?: PublishedResult) => void,
  ) {}

  /**
   * Starts writing records as rounds finish, and writes any record that a crash left missing. Replicas do not call
   * this, because their task queue calls {@link finishRound} instead.
   */
  start(): void {
    const { journal } = this.runtime;
    journal.onEvent((event) => {
      // Later attestations are not part of the record.
      if ('key' in event && event.type !== 'outcome-attested') this.finishInBackground(event.key);
    });
    for (const key of journal.state.rounds.keys()) this.finishInBackground(key);
  }

  /** Waits for writes in progress. */
  async stop(): Promise<void> {
    while (this.writesInProgress.size > 0) await Promise.all(this.writesInProgress.values());
  }

  /**
   * Waits until the outcome of a published or aborted round is stored. Does not wait for a round in any other phase.
   * @throws SecaggError `unavailable` if the wait times out
   */
  async waitUntilWritten(key: string): Promise<void> {
    const deadlineMs = performance.now() + MAX_WAIT_MS;
    for (;;) {
      const round = await this.findUnwrittenRound(key);
      if (!round || round.phase === 'undecided') return;
      if (performance.now() > deadlineMs) {
        this.stalled.add(key);
        throw new SecaggError('unavailable', "the round's outcome is still being written; try again");
      }
      // Check again when this process completes its write, and also poll, because another replica may be the writer.
      await Promise.race([this.writesInProgress.get(key) ?? pause(POLL_MS), pause(POLL_MS)]);
    }
  }

  /** Like {@link waitUntilWritten}, for a reader that can use earlier rounds if this round's write keeps failing. */
  async waitUnlessStalled(key: string): Promise<void> {
    if (!(await this.findStalledRounds()).has(key)) await this.waitUntilWritten(key);
  }

  /** Returns the keys of the rounds that are still unwritten, although a request has already waited for them in vain. */
  async findStalledRounds(): Promise<ReadonlySet<string>> {
    // Query the store, because another replica may have written the round.
    for (const key of this.stalled) if (!(await this.findUnwrittenRound(key))) this.stalled.delete(key);
    return this.stalled;
  }

  /** Writes a round's record and output, if the round has finished and they have not been written yet. */
  async finishRound(key: string): Promise<void> {
    // The final phase may be in memory before it is committed, and a record must never outlive a rollback.
    const waitUntilDurable = this.runtime.journal.reading();
    const round = await this.findUnwrittenRound(key);
    if (!round) return;
    await waitUntilDurable();
    await this.write(key, round);
  }

  /** Returns the round if it has finished but its stored record is missing or out of date. */
  private async findUnwrittenRound(key: string): Promise<RoundState | undefined> {
    const round = this.runtime.journal.state.rounds.get(key);
    if (!round || !isFinalPhase(round.phase)) return undefined;
    const record = await this.runtime.store.finishedRound(key);
    return record?.phase === round.phase ? undefined : round;
  }

  private finishInBackground(key: string): void {
    const round = this.runtime.journal.state.rounds.get(key);
    if (!round || !isFinalPhase(round.phase)) return;
    // If a late vote decides the round during a write, its event makes the task run again.
    void this.runtime.tasks.runUntilDone(TASKS.roundRecord, () => this.finishOnce(key), key);
  }

  private finishOnce(key: string): Promise<void> {
    const writing = this.finishRound(key).finally(() => this.writesInProgress.delete(key));
    this.writesInProgress.set(
      key,
      writing.catch(() => undefined),
    );
    return writing;
  }

  private async write(key: string, round: RoundState): Promise<void> {
    const { journal, store, now } = this.runtime;
    const record = createRecord(key, round, now());
    const { output, result } = deriveOutcome(journal.state, key, round);
    const addAttendance = (before: AttendanceHistory): AttendanceHistory =>
      addAbsences(
        result ? addRound(before, round, this.polls, now()) : before,
        explainAbsences(round, this.polls, now()),
      );
    await store.finishRound(record, output && { ...output, addAttendance });
    // Wake the committee members, who can now attest the round.
    if (this.stalled.delete(key)) this.runtime.changes.notify('record');
    this.onFinished(record, round, result);
  }
}

function createRecord(key: string, round: RoundState, finishedAtMs: number): FinishedRound {
  const { phase, decision, accepted } = round;
  const { config } = round.verified;
  const record = {
    key,
    cluster: config.cluster,
    round: config.round,
    phase,
    contributions: accepted.size,
    finishedAtMs,
  };
  if (phase !== 'aborted' || !decision) return record;
  return { ...record, decision: decisionMessage.encode(decision.decision) };
}

/** The data that a finished round yields in addition to its record. */
interface Outcome {
  /** Present if the round was published or aborted. */
  readonly output?: RoundOutput;
  /** Present if the round was published. */
  readonly result?: PublishedResult;
}

function deriveOutcome(state: CoordinatorState, key: string, round: RoundState): Outcome {
  if (round.phase === 'undecided') return {};
  const transcriptOutline = encodeOutline(state, key);
  if (round.phase !== 'published') return { output: transcriptOutline };

  const opened = toOpenedRound(state.view, round);
  const result = publishedResult(opened);
  const signal = addBounds(omitWatchKeys(result), opened.round.config.layout);
  const output: RoundOutput = {
    ...transcriptOutline,
    signal: JSON.stringify(signal),
    summary: encodeSummary(opened, result),
    isEmpty: countPublished(signal) === 0,
  };
  return { output, result };
}

/** Builds the result that an auditor would compute, reusing the data that was verified during the round. */
function toOpenedRound(view: OpenedRound['view'], state: RoundState): OpenedRound {
  const { verified: round, proposal, decision, result } = state;
  if (!proposal || !decision || !result) throw new SecaggError('no_decision', 'the round has not been opened');
  const sums = result.map(({ group, words }) => {
    const sum = new WordSum(round.dimension, round.config.layout.word_bits);
    sum.addPacked(words);
    const size = proposal.set.groups.find((entry) => entry.group === group)?.members.length ?? 0;
    return { group, size, values: sum.toSigned() };
  });
  const groupSizes = sums.map(({ size }) => size);
  return {
    kind: 'opened',
    view,
    round,
    decision: decision satisfies VerifiedDecision,
    set: proposal.set,
    sums,
    cost: roundCost(round.config, groupSizes),
    hashOf: headerHash,
  };
}
