/**
 * A single event queue, ordered by virtual time and then by insertion order, drives the whole simulation. After each
 * entry, all resulting promise callbacks run to completion. Nothing else may resume simulated code.
 */

import { Party } from './party';

export interface Entry {
  readonly atMs: number;
  readonly order: number;
  /** The entry is skipped if its owner has exited. */
  readonly owner: Party;
  /** Undefined if the entry was cancelled. */
  act: (() => void) | undefined;
}

/** Running more entries than this without advancing the clock indicates a busy loop. */
const MAX_STEPS_PER_INSTANT = 200_000;

const SHORT = 256;

/** Yields to the real event loop. Simulated services use the simulated `setImmediate` instead. */
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export class Scheduler {
  nowMs = 0;
  /** Owns the events that belong to no service: the network, supervisors and faults. */
  readonly outside = new Party({ name: 'outside', address: '', seed: '' });
  /** The party whose code is currently running. */
  current: Party | undefined;
  /** Number of entries executed. */
  steps = 0;
  private heap: Entry[] = [];
  private nextOrder = 0;
  /** Queue length at which obsolete entries are purged. They may hold the last references to exited parties. */
  private purgeAt = SHORT;

  /** Clears the queue and resets the clock for a new simulation. */
  reset(): void {
    this.heap = [];
    this.purgeAt = SHORT;
    this.nowMs = this.steps = this.nextOrder = 0;
  }

  after(delayMs: number, owner: Party, act: () => void): Entry {
    const entry = { atMs: this.nowMs + Math.max(0, delayMs), order: this.nextOrder++, owner, act };
    this.push(entry);
    if (this.heap.length > this.purgeAt) this.purge();
    return entry;
  }

  /** Executes entries until `isOver` returns true. Throws on a deadlock or a busy loop. */
  async run(isOver: () => boolean): Promise<void> {
    for (let stepsAtInstant = 0; !isOver();) {
      const entry = this.pop();
      if (!entry) throw new Error('deadlock: every party is waiting and the event queue is empty');
      if (!entry.act || !entry.owner.isAlive) continue;
      stepsAtInstant = entry.atMs > this.nowMs ? 0 : stepsAtInstant + 1;
      if (stepsAtInstant > MAX_STEPS_PER_INSTANT)
        throw new Error(`busy loop: ${entry.owner.name} keeps running without virtual time advancing`);
      this.nowMs = Math.max(this.nowMs, entry.atMs);
      this.steps += 1;
      this.current = entry.owner;
      entry.act();
      await turn();
      this.current = undefined;
    }
  }

  /** Runs the pending cleanup, such as closing files, after all parties have exited. */
  async finish(): Promise<void> {
    for (let entry = this.pop(); entry && entry.atMs <= this.nowMs; entry = this.pop()) entry.act?.();
    this.heap = [];
    await turn();
  }

  private purge(): void {
    const before = this.heap;
    this.heap = [];
    for (const entry of before) if (entry.act && entry.owner.isAlive) this.push(entry);
    this.purgeAt = 2 * this.heap.length + SHORT;
  }

  private push(entry: Entry): void {
    const { heap } = this;
    let at = heap.push(entry) - 1;
    for (let parent = (at - 1) >> 1; at > 0 && isBefore(entry, heap[parent]); parent = (at - 1) >> 1) {
      heap[at] = heap[parent];
      at = parent;
    }
    heap[at] = entry;
  }

  private pop(): Entry | undefined {
    const { heap } = this;
    const first = heap[0];
    const last = heap.pop();
    if (!last || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1], heap[child])) child += 1;
      if (!isBefore(heap[child], last)) break;
      heap[at] = heap[child];
      at = child;
    }
    heap[at] = last;
    return first;
  }
}

const isBefore = (a: Entry, b: Entry): boolean => a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
