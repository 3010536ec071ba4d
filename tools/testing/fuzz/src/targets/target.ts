/** A function under test that processes messages from a peer. */
import { type Bytes } from '@secagg/schema';
import { type UnsafeDraw } from '@secagg/test-support/random';

export type Make = (draw: UnsafeDraw) => Bytes;

export interface Target {
  readonly name: string;
  /** The target's relative share of the inputs. */
  readonly weight: number;
  readonly make: Make;
  /** Processes one input. Throwing a `SecaggError` rejects the input, and any other exception is a finding. */
  run(input: Bytes): void;
  /**
   * Returns state that no input may change, even an accepted one. Roles only return events, and the caller applies
   * them.
   */
  readonly state?: () => unknown;
}

export interface Inputs<T> {
  readonly make: Make;
  readonly decode: (input: Bytes) => T;
}

/** Returns a factory for targets that share a default weight and a role's state. */
export function createTargetFactory(usual: number, state?: () => unknown) {
  return <T>(name: string, { make, decode }: Inputs<T>, run: (input: T) => unknown, weight = usual): Target => ({
    name,
    weight,
    make,
    run: (input) => void run(decode(input)),
    state,
  });
}

export const asBytes = (make: Make): Inputs<Bytes> => ({ make, decode: (input) => input });

/** Thrown when an input violates an expected property. */
export class Violation extends Error {
  override readonly name = 'Violation';
}
