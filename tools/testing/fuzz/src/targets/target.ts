/** A function under test that processes messages from a peer. */
import { type Bytes } from '@secagg/schema';
import { type UnsafeDraw } from '@secagg/sandbox/random';

export interface Target {
  readonly name: string;
  /** The target's relative share of the inputs. */
  readonly weight: number;
  make(draw: UnsafeDraw): Bytes;
  /** Processes one input. Throwing a `SecaggError` rejects the input, and any other exception is a finding. */
  run(input: Bytes): void;
  /**
   * Returns state that no input may change, even an accepted one. Roles only return events, and the caller applies
   * them.
   */
  readonly state?: () => unknown;
}

/** Returns a factory for targets that share a role's state. */
export const createTargetFactory =
  (state: () => unknown, usual: number) =>
  (name: string, make: Target['make'], run: Target['run'], weight = usual): Target => ({
    name,
    weight,
    make,
    run,
    state,
  });

/** Thrown when an input violates an expected property. */
export class Violation extends Error {
  override readonly name = 'Violation';
}
