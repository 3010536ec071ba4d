/**
 * Tracks the rounds whose outcome is known but not stored. Their cluster starts no further round, because its routers
 * would pay for another result that the coordinator may be unable to serve (docs/design/adr/0266).
 *
 * A round counts as unstored until this process has read its record from the database. A restarted coordinator and
 * every replica therefore pause too, although they have not seen the write fail.
 */
import { isOpenable } from '@secagg/protocol/internal/core/coordinator/open-sums';
import { type CoordinatorState, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { type RoundPhase, SecaggError } from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { type Logger } from 'pino';
import { type RuntimeState } from '../state/runtime-state';

/** Decrypting and storing a large round takes many seconds, so a shorter wait is not reported. */
const OVERDUE_MS = 60_000;

export interface UnstoredRound {
  readonly key: string;
  readonly cluster: string;
  readonly round: number;
  /** False if the round has all of its answers, but has not been decrypted and published yet. */
  readonly isFinished: boolean;
}

/** Rejects the start of a round. */
export class UnstoredRoundError extends SecaggError {
  constructor({ round }: UnstoredRound) {
    super(
      'unavailable',
      `cannot start a round until the coordinator has stored the outcome of round ${round}; try again, and if this ` +
        'persists, run secagg status to find the cause',
      { round },
    );
  }
}

export class UnstoredRounds {
  /** The phase in each round's stored record. A rollback of the database replaces the rounds, and so empties this. */
  private readonly storedPhases = new WeakMap<RoundState, RoundPhase>();
  /** When each round was first found to be unstored, on the monotonic clock, by round key. */
  private foundAtMs: ReadonlyMap<string, number> = new Map();
  private overdue: readonly UnstoredRound[] = [];

  constructor(
    private readonly runtime: Pick<RuntimeState, 'journal' | 'store'>,
    private readonly logger: Pick<Logger, 'info' | 'warn'>,
  ) {}

  /** Returns a round that prevents the cluster from starting another. */
  find(state: CoordinatorState, cluster: string): UnstoredRound | undefined {
    return this.list(state).find((unstored) => unstored.cluster === cluster);
  }

  /** Returns the rounds that have been unstored for longer than a normal write takes. */
  listOverdue(): readonly UnstoredRound[] {
    return this.overdue;
  }

  findOverdue(cluster: string): UnstoredRound | undefined {
    return this.overdue.find((unstored) => unstored.cluster === cluster);
  }

  /** Reads the records that this process has not seen yet, and logs each cluster that pauses or resumes. */
  async refresh(): Promise<void> {
    const { journal, store } = this.runtime;
    try {
      for (const { key, isFinished } of this.list(journal.state)) {
        const round = journal.state.rounds.get(key);
        const record = isFinished ? await store.finishedRound(key) : undefined;
        if (round && record) this.storedPhases.set(round, record.phase);
      }
    } finally {
      this.updateOverdue(this.list(journal.state));
    }
  }

  private list({ rounds }: CoordinatorState): UnstoredRound[] {
    return [...rounds].flatMap(([key, state]) => {
      const { cluster, round } = state.verified.config;
      const isFinished = isFinalPhase(state.phase);
      // A late vote can decide an undecided round, which then needs a new record.
      const isUnstored = isFinished ? this.storedPhases.get(state) !== state.phase : isOpenable(state);
      return isUnstored ? [{ key, cluster, round, isFinished }] : [];
    });
  }

  private updateOverdue(unstored: readonly UnstoredRound[]): void {
    const nowMs = performance.now();
    const getFoundAtMs = (key: string): number => this.foundAtMs.get(key) ?? nowMs;
    this.foundAtMs = new Map(unstored.map(({ key }) => [key, getFoundAtMs(key)]));
    const before = this.overdue;
    this.overdue = unstored.filter(({ key }) => nowMs - getFoundAtMs(key) >= OVERDUE_MS);
    for (const { key, cluster, round } of this.overdue)
      if (!before.some((known) => known.key === key))
        this.logger.warn({ cluster, round }, "rounds are paused until this round's outcome is stored");
    for (const cluster of new Set(before.map((known) => known.cluster)))
      if (!this.findOverdue(cluster)) this.logger.info({ cluster }, 'rounds are no longer paused');
  }
}
