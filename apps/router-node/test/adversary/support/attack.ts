/**
 * Describes attacks and their layers of defence. Each attack fails at a named check, possibly with more checks behind
 * it, and succeeds once all of them are disabled.
 */
import { suiteUnderTest } from '@secagg/fixtures/suite';
import { RejectedError, type AttackHarness } from './attack-harness';

/** A check that stops an attack. With `quietly`, the attack fails without any party logging a rejection. */
export type Layer = string | { readonly quietly: string };

export const quietly = (check: string): Layer => ({ quietly: check });

export interface Attack {
  /** The checks that stop the attack, in the order in which it meets them. */
  readonly layers: readonly Layer[];
  /**
   * Set if a lattice suite stops the attack even without checks, by binding elements to one round
   * (docs/design/rlwe.md).
   */
  readonly failsInLattice?: true;
  /** Returns true if the attack succeeded. Throws {@link RejectedError} if a party rejected it. */
  readonly run: (harness: AttackHarness) => Promise<boolean>;
}

interface Outcome {
  readonly succeeded: boolean;
  /** The check that caused the rejection. */
  readonly refusedAt?: string;
  /** The check that made a member report a box as unusable. */
  readonly leftOutAt?: string;
}

const getCheckName = (layer: Layer): string => (typeof layer === 'string' ? layer : layer.quietly);

/**
 * Runs the attack with all checks enabled, and then disables one more check at a time. Expects the attack to fail at
 * each check in turn, and to succeed once all are disabled.
 */
export async function expectLayers(harness: AttackHarness, { layers, failsInLattice, run }: Attack): Promise<void> {
  for (let taken = 0; taken <= layers.length; taken++) {
    harness.switchOff(layers.slice(0, taken).map(getCheckName));
    const layer = layers.at(taken);
    const outcome = await attempt(harness, run);
    const seen = {
      taken,
      succeeded: outcome.succeeded,
      at: typeof layer === 'object' ? outcome.refusedAt : (outcome.refusedAt ?? outcome.leftOutAt),
    };
    expect(seen).toEqual({
      taken,
      succeeded: layer === undefined && !(failsInLattice && suiteUnderTest() !== 'pad'),
      at: typeof layer === 'string' ? layer : undefined,
    });
  }
  harness.switchOff([]);
}

async function attempt(harness: AttackHarness, run: Attack['run']): Promise<Outcome> {
  const from = new Map([...harness.nodes].map(([id, node]) => [id, node.log.length]));
  try {
    if (await run(harness)) return { succeeded: true };
  } catch (error) {
    if (!(error instanceof RejectedError)) throw error;
    return { succeeded: false, refusedAt: error.line.check as string };
  } finally {
    harness.giveUpRounds();
  }
  // If a contribution was excluded without a rejection, the log has the reason.
  const logged = [...harness.nodes]
    .flatMap(([id, node]) => node.log.slice(from.get(id) ?? 0))
    .find(({ msg }) => msg === 'unusable box');
  return { succeeded: false, ...(logged ? { leftOutAt: logged.check as string } : {}) };
}
