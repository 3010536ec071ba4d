/**
 * Advances each round from phase to phase, until it is published, aborted or undecided.
 *
 * The routes record what routers and members send. The protocol's `tickRound` decides whether the round can then move
 * on, for example because its deadline has passed. The driver calls it after each of the round's events, and on a timer
 * for deadlines, grace periods and timeouts. Once all pieces have arrived, the driver also publishes the round.
 *
 * A piece is one of the replicated secret shares that together decrypt the round's sum. Several committee members hold
 * each piece, and one of them must supply it.
 *
 * round-finisher.ts stores the outcome afterwards.
 */
import { type CiphertextSum } from '@secagg/crypto/internal/suites/vector-cipher';
import { type Part } from '@secagg/host/parts';
import { tickRound } from '@secagg/protocol/internal/core/coordinator/decide-round';
import { answerTurn, isOpenable, leftOut, publishRound } from '@secagg/protocol/internal/core/coordinator/open-sums';
import { type StoredContributions } from '@secagg/protocol/internal/core/coordinator/round-helpers';
import { type CoordinatorEvent, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { type Bytes, type PartyId } from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { getRoundKey } from '../store/journal-entries';
import { type RuntimeState } from '../state/runtime-state';
import { type RoundStore } from '../store/round-store';
import { TASKS } from '../tasks';
import { abortRemovedMode } from './removed-modes';

/** How often live rounds are checked for timeouts, in milliseconds. */
const TICK_MS = 50;

export class RoundDriver implements Part {
  /** The expired grace periods at the last tick, by round key. Their number selects the holder that must supply a piece. */
  private readonly answerTurns = new Map<string, number>();
  private readonly timer: Part;

  constructor(private readonly runtime: RuntimeState) {
    this.timer = runtime.tasks.every(TASKS.roundProgress, TICK_MS, () => this.tickAll());
    runtime.journal.onEvent((event) => this.advanceAfter(event));
  }

  start(): unknown {
    return this.timer.start?.();
  }

  stop(): unknown {
    return this.timer.stop?.();
  }

  private tickAll(): void {
    const { journal, tasks } = this.runtime;
    for (const key of this.answerTurns.keys())
      if (journal.state.rounds.get(key)?.phase !== 'answering') this.answerTurns.delete(key);
    for (const [key, round] of journal.state.rounds) {
      if (round.phase === 'answering') this.notifyTurnChange(key, round);
      if (!isFinalPhase(round.phase)) tasks.runIfIdle(TASKS.roundProgress, () => this.advanceRound(key), key);
    }
  }

  /** If an attempt is in progress, another follows it, because the first may have read the state before this event. */
  private advanceAfter(event: CoordinatorEvent): void {
    const key = getRoundKey(event);
    if (key !== undefined) void this.runtime.tasks.runUntilDone(TASKS.roundProgress, () => this.advanceRound(key), key);
  }

  /** Records the events that are due, and then publishes the round if it can be decrypted. */
  private async advanceRound(key: string): Promise<void> {
    const { journal, contributionStore, context, now } = this.runtime;
    await journal.recordIfDue((state) => {
      const round = state.rounds.get(key);
      if (!round || isFinalPhase(round.phase)) return [];
      const abort = abortRemovedMode(round, now());
      return abort.length > 0 ? abort : tickRound(state, context, key, now(), contributionStore.known(key, round));
    });
    const round = journal.state.rounds.get(key);
    // On replicas the state has no sums, and background tasks aggregate and publish instead (replicas/tasks.ts).
    if (round?.sums && !isFinalPhase(round.phase) && isOpenable(round)) await publish(this.runtime, key, round);
  }

  /**
   * Wakes polling members when a grace period expires and missing pieces are requested from the next holder. No journal
   * event wakes them, because only the clock has changed.
   */
  private notifyTurnChange(key: string, round: RoundState): void {
    const turn = answerTurn(round, this.runtime.context, this.runtime.now());
    if (turn !== (this.answerTurns.get(key) ?? 0)) this.runtime.changes.notify('turn');
    this.answerTurns.set(key, turn);
  }
}

/** Reads the contributions of the given routers to a round from the database. */
export async function readContributions(
  store: Pick<RoundStore, 'contributions'>,
  key: string,
  routers: readonly PartyId[],
): Promise<StoredContributions> {
  const contributions = new Map<PartyId, Bytes>();
  for await (const { router, bytes } of store.contributions(key, routers)) contributions.set(router, bytes);
  return contributions;
}

/**
 * Decrypts and publishes a round for which all pieces have arrived. The sums include every accepted contribution, so
 * those that the committee's decision excludes are read again and subtracted. With a minimum of routers
 * per pair, the first call decrypts only the counts that decide which pairs may be opened.
 * @param sums The sums of the round's ciphertexts. Required if the state does not contain them.
 */
export async function publish(
  { journal, store, now }: Pick<RuntimeState, 'journal' | 'store' | 'now'>,
  key: string,
  round: RoundState,
  sums?: readonly CiphertextSum[],
): Promise<void> {
  const excluded = await readContributions(store, key, leftOut(round));
  await journal.record((state) => {
    if (!state.rounds.has(key)) return [];
    return publishRound(state, key, excluded, sums).map((event) => ({ ...event, atMs: now() }));
  });
}
