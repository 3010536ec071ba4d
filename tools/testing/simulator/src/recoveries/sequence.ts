/** Derives from a seed the losses that a coordinator suffers, and what happens around them. */
import { UnsafeDraw } from '@secagg/test-support/random';

export interface Loss {
  /** `new-key` also starts without a database, as after the loss of the whole server. */
  readonly kind: 'empty-start' | 'new-key' | 'restore';
  /** The index of the backup to restore. Backup 0 precedes the first round, and one more follows each step. */
  readonly backup: number;
  /** The events between the recovery and the next loss. */
  readonly then: 'nothing' | 'round' | 'day';
}

export interface Sequence {
  /** The age of the fleet's documents. It determines how many rounds a coordinator without a database skips. */
  readonly ageDays: number;
  readonly losses: readonly Loss[];
  /** A node that is down, or whose proofs do not arrive, from the first loss until after the last. */
  readonly absent: { readonly node: number; readonly kind: 'offline' | 'late' } | undefined;
}

export const NODES = 5;

export function drawSequence(seed: string): Sequence {
  const draw = new UnsafeDraw(`${seed}/recoveries`);
  const losses = Array.from({ length: draw.pick([1, 2, 2, 3, 3, 3]) }, (_, index): Loss => ({
    kind: draw.pick(['empty-start', 'new-key', 'restore'] as const),
    backup: draw.below(index + 2),
    then: draw.pick(['nothing', 'round', 'day'] as const),
  }));
  const kind = draw.pick([undefined, 'offline', 'late'] as const);
  return { ageDays: draw.pick([0, 20]), losses, absent: kind && { node: draw.below(NODES), kind } };
}
