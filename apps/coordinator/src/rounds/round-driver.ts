/**
 * Advances rounds after every event and on a timer (for deadlines, grace periods and timeouts), and writes each round's
 * record when it finishes.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { countPublished } from '@secagg/client';
import { type CiphertextSum, WordSum } from '@secagg/crypto';
import { getErrorMessage, type Traces, PeriodicTask } from '@secagg/host';
import {
  answerTurn,
  type CoordinatorEvent,
  headerHash,
  isOpenable,
  leftOut,
  type OpenedRound,
  type PublishedResult,
  publishedResult,
  publishRound,
  roundCost,
  type RoundState,
  type StoredContributions,
  suspicionEvent,
  type SuspicionEvent,
  tickRound,
  type VerifiedDecision,
} from '@secagg/protocol';
import { type Bytes, decisionMessage, type PartyId, SecaggError } from '@secagg/schema';
import { addBounds, omitWatchKeys } from '@secagg/schema/internal';
import { encodeSummary } from '../regressions/round-summaries';
import { type RuntimeState } from '../runtime-state';
import { getRoundKey } from '../journal-entries';
import { type FinishedRound, type RoundOutput, type RoundStore } from '../store/round-store';
import { encodeOutline } from '../store/transcript-parts';
import { isFinal } from './live-rounds';
import { countRound } from '../fleet/scores';

/** How often live rounds are checked for timeouts, in milliseconds. */
const TICK_MS = 50;
export class RoundDriver extends PeriodicTask {
  /** The current answer turn of each round, which determines the members that are asked for pieces. */
  private readonly turns = new Map<string, number>();
  private readonly failures = new Map<string, string>();
  /** The rounds with a journal write in progress, and whether each must be checked again afterwards. */
  private readonly moving = new Map<string, { again: boolean }>();

  /** @param onFailure Called when a round fails with a new error, but not when later ticks repeat that error. */
  constructor(
    private readonly runtime: RuntimeState,
    private readonly onFailure: (error: unknown, key: string) => void,
  ) {
    super(TICK_MS);
    runtime.journal.onEvent((event) => this.after(event));
  }

  private after(event: CoordinatorEvent): void {
    const key = getRoundKey(event);
    if (key !== undefined) queueMicrotask(() => this.tick(key));
  }

  check(): void {
    for (const [key, round] of this.runtime.journal.state.rounds) if (!isFinal(round.phase)) this.tick(key);
  }

  private tick(key: string): void {
    const round = this.runtime.journal.state.rounds.get(key);
    if (!round || isFinal(round.phase)) {
      this.turns.delete(key);
      this.failures.delete(key);
      return;
    }
    if (round.phase === 'answering') this.notifyTurnChange(key, round);
    const under = this.moving.get(key);
    if (under) {
      under.again = true;
      return;
    }
    const step = { again: false };
    this.moving.set(key, step);
    this.advanceRound(key)
      .catch((error: unknown) => this.failed(key, error))
      .finally(() => {
        this.moving.delete(key);
        if (step.again) this.tick(key);
      });
  }

  private async advanceRound(key: string): Promise<void> {
    const { journal, contributionStore, context, now } = this.runtime;
    await journal.recordIfDue((state) => {
      const round = state.rounds.get(key);
      return round ? tickRound(state, context, key, now(), contributionStore.known(key, round)) : [];
    });
    const round = journal.state.rounds.get(key);
    // On replicas the state has no sums, and background tasks aggregate and publish instead (replicas/tasks.ts).
    if (round?.sums && isOpenable(round)) await publish(this.runtime, key, round);
  }

  private failed(key: string, error: unknown): void {
    // The database layer logs its own outages, and the next tick retries.
    if (error instanceof SecaggError && error.code === 'unavailable') return;
    const what = getErrorMessage(error);
    if (this.failures.get(key) !== what) this.onFailure(error, key);
    this.failures.set(key, what);
  }

  /** Wakes polling members when the grace period expires and missing pieces are requested from the next holder. */
  private notifyTurnChange(key: string, round: RoundState): void {
    const turn = answerTurn(round, this.runtime.context, this.runtime.now());
    if (turn !== (this.turns.get(key) ?? turn)) this.runtime.changes.notify('turn');
    this.turns.set(key, turn);
  }
}

export async function storedContributions(
  store: Pick<RoundStore, 'contributions'>,
  key: string,
  routers: readonly PartyId[],
): Promise<StoredContributions> {
  const stored = new Map<PartyId, Bytes>();
  for await (const { router, bytes } of store.contributions(key, routers)) stored.set(router, bytes);
  return stored;
}

/**
 * Opens and publishes a round for which all pieces have arrived.
 * @param sums The sums of the round's ciphertexts. Required if the state does not contain them.
 */
export async function publish(
  { journal, store, now }: Pick<RuntimeState, 'journal' | 'store' | 'now'>,
  key: string,
  round: RoundState,
  sums?: readonly CiphertextSum[],
): Promise<void> {
  const stored = await storedContributions(store, key, leftOut(round));
  await journal.record((state) =>
    state.rounds.has(key) ? publishRound(state, key, stored, sums).map((event) => ({ ...event, atMs: now() })) : [],
  );
}

/** Emits a trace span for each round and each of its phases when it ends. */
export function traceRounds({ journal, now }: Pick<RuntimeState, 'journal' | 'now'>, traces: Traces): void {
  const begun = new Map<string, { readonly phase: RoundState['phase']; readonly atMs: number }>();
  // If a phase began before this process started, trace only the remainder.
  for (const [key, { phase }] of journal.state.rounds) if (!isFinal(phase)) begun.set(key, { phase, atMs: now() });
  journal.onEvent((event, elsewhere) => {
    const key = getRoundKey(event);
    const round = key === undefined ? undefined : journal.state.rounds.get(key);
    if (key === undefined || !round) return;
    const announcedMs = round.verified.config.round_time_ms;
    const before = begun.get(key);
    if (!before) {
      const atMs = event.type === 'round-announced' ? announcedMs : now();
      if (!isFinal(round.phase)) begun.set(key, { phase: round.phase, atMs });
      return;
    }
    if (before.phase === round.phase) return;
    const nowMs = now();
    // Only the replica that performed the step emits the span.
    if (!elsewhere) traces.step(key, before.phase, before.atMs, nowMs);
    if (!isFinal(round.phase)) {
      begun.set(key, { phase: round.phase, atMs: nowMs });
      return;
    }
    begun.delete(key);
    if (!elsewhere) traces.round(key, round.phase, announcedMs, nowMs);
  });
}

/** The maximum wait for a transcript that is being written, and the polling interval during that wait. */
const MAX_WAIT_MS = 8000;
const POLL_MS = 50;
/** The initial and maximum delays for retrying a failed record write. The delay doubles after each attempt. */
const RETRY_MS = 200;
const MAX_RETRY_MS = 30_000;

/** Writes a finished round's record and, if the round was decided, its transcript and signal. */
export class RoundFinisher {
  private readonly running = new Map<string, Promise<void>>();
  private readonly ended = new AbortController();

  constructor(
    private readonly runtime: RuntimeState,
    private readonly onFinished: (round: FinishedRound, state: RoundState, result?: PublishedResult) => Promise<void>,
    private readonly onError: (error: unknown, key: string) => void,
  ) {}

  /**
   * Starts writing records as rounds finish. Also writes any record that is missing because of a crash after the
   * round's last event.
   */
  watch(): void {
    const { journal } = this.runtime;
    journal.onEvent((event) => {
      // Later attestations are not part of the record.
      if ('key' in event && event.type !== 'outcome-attested') this.finish(event.key);
    });
    for (const key of journal.state.rounds.keys()) this.finish(key);
  }

  /** Waits until a finished round's record and output are stored. Throws `unavailable` if the wait times out. */
  async written(key: string): Promise<void> {
    for (const until = performance.now() + MAX_WAIT_MS; ;) {
      const round = await this.unwritten(key);
      if (!round || round.phase === 'undecided') return;
      if (performance.now() > until)
        throw new SecaggError('unavailable', "the round's outcome is still being written; try again");
      await Promise.race([this.running.get(key) ?? pause(POLL_MS), pause(POLL_MS)]);
    }
  }

  /** Writes a round's record and output, if the round has finished and they have not been written yet. */
  async finishRound(key: string): Promise<void> {
    const round = await this.unwritten(key);
    if (round) await this.write(key, round);
  }

  /** Waits for writes in progress, and cancels retries. */
  async stop(): Promise<void> {
    this.ended.abort();
    await Promise.all(this.running.values());
  }

  /** Returns the round if it has finished but its stored record is missing or out of date. */
  private async unwritten(key: string): Promise<RoundState | undefined> {
    const round = this.runtime.journal.state.rounds.get(key);
    if (!round || !isFinal(round.phase)) return undefined;
    return (await this.runtime.store.finishedRound(key))?.phase === round.phase ? undefined : round;
  }

  private finish(key: string): void {
    const phase = this.runtime.journal.state.rounds.get(key)?.phase;
    if (phase === undefined || !isFinal(phase) || this.running.has(key)) return;
    const finishing = this.finishWithRetry(key).finally(() => this.running.delete(key));
    this.running.set(key, finishing);
  }

  /** Retries until the round leaves memory or the service stops, because nothing else would trigger the write again. */
  private async finishWithRetry(key: string): Promise<void> {
    for (let waitMs = RETRY_MS; ; waitMs = Math.min(2 * waitMs, MAX_RETRY_MS)) {
      try {
        await this.finishRound(key);
        // Check again, because an undecided round may have been decided during the write.
        if (!(await this.unwritten(key))) return;
      } catch (error) {
        this.onError(error, key);
      }
      await pause(waitMs, undefined, { signal: this.ended.signal }).catch(() => undefined);
      if (this.ended.signal.aborted || !this.runtime.journal.state.rounds.has(key)) return;
    }
  }

  private async write(key: string, round: RoundState): Promise<void> {
    const { journal, store, now } = this.runtime;
    await journal.reading()();
    const { cluster, round: number } = round.verified.config;
    const { phase, decision } = round;
    const record: FinishedRound = {
      key,
      cluster,
      round: number,
      phase,
      contributions: round.accepted.size,
      finishedAtMs: now(),
      ...(phase === 'aborted' && decision ? { decision: decisionMessage.encode(decision.decision) } : {}),
    };
    const { output, scored, result } = phase === 'undecided' ? {} : this.output(key, round);
    await store.finishRound(record, output, scored && countRound(journal.state.view, cluster, scored));
    await this.onFinished(record, round, result);
  }

  private output(
    key: string,
    round: RoundState,
  ): { output: RoundOutput; scored?: SuspicionEvent; result?: PublishedResult } {
    const { journal } = this.runtime;
    const outline = encodeOutline(journal.state, key);
    if (round.phase !== 'published') return { output: outline };
    const opened = openedRound(journal.state.view, round);
    const result = publishedResult(opened);
    const served = addBounds(omitWatchKeys(result), opened.round.config.layout);
    // Skip scoring if there is only one group, because there is nothing to compare and scoring would scan every key.
    return {
      output: {
        ...outline,
        signal: JSON.stringify(served),
        summary: encodeSummary(opened, result),
        isEmpty: countPublished(served) === 0,
      },
      scored: suspicionEvent(opened, opened.set.groups.length > 1 ? result.robust?.scores : []),
      result,
    };
  }
}

/** Builds the result that an auditor would compute, reusing the data that was verified during the round. */
function openedRound(view: OpenedRound['view'], state: RoundState): OpenedRound {
  const { verified: round, proposal, decision, result } = state;
  if (!proposal || !decision || !result) throw new SecaggError('no_decision', 'the round has not been opened');
  const sums = result.map(({ group, words }) => {
    const sum = new WordSum(round.dimension, round.config.layout.word_bits);
    sum.addPacked(words);
    const size = proposal.set.groups.find((entry) => entry.group === group)?.members.length ?? 0;
    return { group, size, values: sum.toSigned() };
  });
  return {
    kind: 'opened',
    view,
    round,
    decision: decision satisfies VerifiedDecision,
    set: proposal.set,
    sums,
    cost: roundCost(
      round.config,
      sums.map(({ size }) => size),
    ),
    hashOf: headerHash,
  };
}
