/**
 * A single event queue, ordered by virtual time and then by insertion order, drives the whole simulation. After each
 * entry, all resulting promise callbacks run to completion. Nothing else may resume simulated code.
 */

import { Party } from './party';

export interface Entry {
  readonly atMs: number;
  /** The entry is skipped if its owner has exited. */
  readonly owner: Party;
  /** Undefined if the entry was cancelled. */
  act: (() => void) | undefined;
}

/** Running more entries than this without advancing the clock indicates a busy loop. */
const MAX_STEPS_PER_INSTANT = 200_000;

const SHORT = 256;

/** Yields to the real event loop. Simulated services use the simulated `setImmediate` instead. */
const yieldToEventLoop = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export class Scheduler {
  nowMs = 0;
  /** Owns the events that belong to no service: the network, supervisors and faults. */
  readonly outside = new Party('outside');
  /** The party whose code is currently running. */
  current: Party | undefined;
  /** The next entry to run is the last. */
  private queue: Entry[] = [];
  /** Queue length at which obsolete entries are purged. They may hold the last references to exited parties. */
  private purgeAt = SHORT;

  /** Like `current`, but throws if no party is running. */
  get running(): Party {
    if (!this.current) throw new Error('no simulated process is currently running');
    return this.current;
  }

  /** Clears the queue and resets the clock for a new simulation. */
  reset(): void {
    this.queue = [];
    this.purgeAt = SHORT;
    this.nowMs = 0;
  }

  after(delayMs: number, owner: Party, act: () => void): Entry {
    const entry = { atMs: this.nowMs + Math.max(0, delayMs), owner, act };
    const position = this.queue.findIndex(({ atMs }) => atMs <= entry.atMs);
    this.queue.splice(position < 0 ? this.queue.length : position, 0, entry);
    if (this.queue.length > this.purgeAt) this.purge();
    return entry;
  }

  /** Advances the clock as if every machine had been suspended. Entries that became due run late, in order. */
  skip(ms: number): void {
    this.nowMs += ms;
  }

  /** Executes entries until `isOver` returns true. Throws on a deadlock or a busy loop. */
  async run(isOver: () => boolean): Promise<void> {
    for (let stepsAtInstant = 0; !isOver();) {
      const entry = this.queue.pop();
      if (!entry) throw new Error('deadlock: every party is waiting and the event queue is empty');
      if (!entry.act || !entry.owner.isAlive) continue;
      stepsAtInstant = entry.atMs > this.nowMs ? 0 : stepsAtInstant + 1;
      if (stepsAtInstant > MAX_STEPS_PER_INSTANT)
        throw new Error(`busy loop: ${entry.owner.name} keeps running without virtual time advancing`);
      this.nowMs = Math.max(this.nowMs, entry.atMs);
      this.current = entry.owner;
      entry.act();
      await yieldToEventLoop();
      this.current = undefined;
    }
  }

  /** Runs the pending cleanup, such as closing files, after all parties have exited. */
  async finish(): Promise<void> {
    for (let entry = this.queue.pop(); entry && entry.atMs <= this.nowMs; entry = this.queue.pop())
      if (entry.owner.isAlive) entry.act?.();
    this.queue = [];
    await yieldToEventLoop();
  }

  private purge(): void {
    this.queue = this.queue.filter(({ act, owner }) => act && owner.isAlive);
    this.purgeAt = 2 * this.queue.length + SHORT;
  }
}
