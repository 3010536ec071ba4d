/**
 * Erases epoch secrets on the node's own timer (docs/design/protocol.md, "Epochs"). Nothing here waits for the network,
 * because the coordinator decides how long a poll and its work take.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type Part } from '@secagg/host/parts';
import { TASKS } from '../tasks';
import { type EpochManager } from './epochs';
import { type Member, memberState } from './member';
import { type OpenedRounds } from './opened-rounds';

const INTERVAL_MS = 1000;

export class SecretEraser {
  /** Epochs that have lost their seat, but whose secrets may still be in a file or in memory. */
  private unfinished: number[] = [];

  /** @param isInUse whether a step of the round with this key is in progress */
  constructor(
    private readonly member: Member,
    private readonly epochs: EpochManager,
    private readonly rounds: OpenedRounds,
    private readonly isInUse: (key: string) => boolean,
  ) {}

  createTimer(): Part {
    return this.member.tasks.every(TASKS.secretErasure, INTERVAL_MS, () => this.eraseDue());
  }

  private async eraseDue(): Promise<void> {
    const { member } = this;
    if (!member.store.journal.hasBegun) return;
    const mustPurge = this.unfinished.length > 0;
    this.removeDueSeats();
    if (this.unfinished.length === 0) return;
    if (mustPurge) member.store.purge();
    // Yield first, so that background checks of these epochs' rounds have stopped.
    await yieldToEventLoop();
    member.collectGarbage();
    member.log.info({ epochs: this.unfinished }, 'epoch secrets erased');
    this.unfinished = [];
  }

  /** Wipes the seeds of the removed seats even if the disk fails. */
  private removeDueSeats(): void {
    const { seats } = memberState(this.member);
    // Include the epochs of verified rounds, because a new seat can displace an uncertified seat between two runs.
    const before = [...new Set([...seats.keys(), ...this.rounds.deadlines.keys()])];
    try {
      this.epochs.eraseDue(this.rounds.deadlines);
    } finally {
      const removed = before.filter((epoch) => !seats.has(epoch));
      this.unfinished.push(...removed);
      this.rounds.sweep(removed, this.isInUse);
    }
  }
}
