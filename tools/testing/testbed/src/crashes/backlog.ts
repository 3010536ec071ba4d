/**
 * Tracks the batches given to each node and the round that published them. Each batch must appear in exactly one round,
 * unless the node abandoned the round that held it, or missed the batch's period.
 */
import { sum } from '@secagg/sandbox/statistics';
import { type RewardObservation } from '@secagg/schema';
import { type UnsafeDraw } from '@secagg/test-support/random';
import {
  countScores,
  getSlotKey,
  isScored,
  LATENCY_BOUND_S,
  MAX_REQUESTS_PER_PAIR,
  SHARED_PAIR,
  SHARED_SCORE,
  SLOTS,
} from './terms';

export interface Batch {
  readonly id: string;
  readonly router: string;
  readonly slot: number;
  readonly observations: readonly RewardObservation[];
  /** The number of observations in the slot's pair. The others are in the shared pair. */
  readonly size: number;
  /** Whether the batch is an uploaded signal, which is contributed on its own and before any observations. */
  readonly isSignal: boolean;
  /** Whether the node may have contributed the batch to an earlier round that it has not settled yet. */
  mayBeHeld: boolean;
  publishedIn?: number;
  /** Undecided rounds that may contain the batch. */
  readonly undecidedIn: number[];
  /** Whether the node abandoned the round that contained the batch. Such a batch must never appear in another round. */
  isGivenUp: boolean;
  /** The node received the batch between these times, by the test's clock. */
  readonly createdAtMs: number;
  acknowledgedAtMs?: number;
  /** Whether the batch missed its period. The node must count it as expired, and no round may contain it. */
  isExpired: boolean;
}

export const countShared = (batches: readonly Batch[]): number =>
  sum(batches.map(({ observations, size }) => observations.length - size));

export class Backlog {
  readonly batches: Batch[] = [];
  /** Describes each part of a batch that has had its second attempt. */
  readonly carriedParts = new Set<string>();
  /** The lowest slot used for new batches. It increases as models are replaced. */
  private first = 0;
  private readonly nextSlot = new Map<string, number>();

  /**
   * Generates a batch for a node, or returns undefined if the node's next slot is still in use.
   * @param shared the number of further observations in the shared pair, as far as the node's limit per pair allows
   */
  draw(
    draw: UnsafeDraw,
    router: string,
    [fewest, most]: readonly [number, number],
    { isSignal = false, shared = 0 } = {},
  ): Batch | undefined {
    const slot = Math.max(this.first, this.nextSlot.get(router) ?? 0);
    if (this.waitingIn(router, slot)) return undefined;
    this.nextSlot.set(router, slot + 1 < this.first + SLOTS ? slot + 1 : this.first);
    const size = fewest + draw.below(most - fewest + 1);
    const capacity = MAX_REQUESTS_PER_PAIR - countShared(this.waiting(router));
    const observations = Array.from({ length: size + Math.min(shared, capacity) }, (_, i) => ({
      ...(i < size ? getSlotKey(router, slot) : SHARED_PAIR),
      success: draw.chance(0.6),
      latency_s: draw.below(LATENCY_BOUND_S * 1000) / 1000,
      ...(i >= size && i < size + countScores(shared) && isScored(router, slot) && { quality: SHARED_SCORE }),
    }));
    const batch: Batch = {
      id: `${router}-${this.batches.length}`,
      router,
      slot,
      observations,
      size,
      isSignal,
      mayBeHeld: false,
      undecidedIn: [],
      isGivenUp: false,
      createdAtMs: Date.now(),
      isExpired: false,
    };
    this.batches.push(batch);
    return batch;
  }

  /**
   * Starts replacing one slot of every node.
   * @returns the slots that each node uses before or after the change, and a function that completes the change
   */
  replaceSlot(routers: readonly string[]): { readonly slots: ReadonlyMap<string, readonly number[]>; done(): void } {
    const current = Array.from({ length: SLOTS + 1 }, (_, i) => this.first + i);
    const getSlots = (router: string) => [...new Set([...this.waiting(router).map(({ slot }) => slot), ...current])];
    return {
      slots: new Map(routers.map((router) => [router, getSlots(router)])),
      done: () => void (this.first += 1),
    };
  }

  /** The number of slots that have ever been used. */
  get slots(): number {
    return this.first + SLOTS;
  }

  /** Returns the batches that are waiting to be published, for one node or for all nodes. */
  waiting(router?: string): Batch[] {
    return this.batches.filter(
      (batch) =>
        (router ?? batch.router) === batch.router &&
        batch.publishedIn === undefined &&
        !batch.isGivenUp &&
        !batch.isExpired,
    );
  }

  /** Counts the waiting observations of one node or of all nodes, excluding those in signals. */
  countObservations(router?: string): number {
    return this.waiting(router).reduce((sum, batch) => sum + (batch.isSignal ? 0 : batch.observations.length), 0);
  }

  /**
   * Records that a node has settled all its rounds.
   * @param states the participation state that the node reports for each round
   */
  settled(router: string, states: ReadonlyMap<number, string>): void {
    for (const batch of this.waiting(router))
      batch.isGivenUp = batch.undecidedIn.some((round) => states.get(round) === 'undecided');
  }

  /** Returns the batch waiting in a slot. There is at most one, because a slot is reused only when it is free. */
  waitingIn(router: string, slot: number): Batch | undefined {
    return this.waiting(router).find((batch) => batch.slot === slot);
  }
}
