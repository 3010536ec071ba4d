/** Derives from a seed which fleet it runs, and whether it ends with a scene. */
import { UnsafeDraw } from '@secagg/test-support/random';
import { DEFAULT_KIND, type FleetKind } from '@secagg/testbed/crashes/terms';

/** Every seventh seed runs a scene, in rotation, so that 100 seeds cover all scenes. */
export const SCENE_EVERY = 7;
/** Every fifth ordinary seed, starting with seed 2, has proofs without periods. */
const VERIFIED = { every: 5, first: 2 };

export interface FleetChoice {
  /** Whether this is a soak test, in which the fleet changes in every round and old data expires. */
  readonly isLong: boolean;
  /** A key of `scenes`, or `dead-node`. By default, the seed determines whether a scene runs, and which one. */
  readonly scene?: string | undefined;
  /** Whether the fleet has proofs without periods, so that two forgers can attack it. By default, the seed determines this. */
  readonly verified?: boolean | undefined;
  /** The policy of a fleet that is not `verified`. Scenes, soak tests and odd seeds default to `recommended`. */
  readonly policy?: 'recommended' | 'basic' | undefined;
}

export function selectKind(seed: number, { isLong, scene, verified, policy }: FleetChoice): FleetKind {
  const kind = new UnsafeDraw(`${seed}/kind`).pick(['exact', 'exact', 'noisy'] as const);
  const isOrdinary = !isLong && scene === undefined && seed % SCENE_EVERY !== 0;
  if (verified ?? (isOrdinary && seed % VERIFIED.every === VERIFIED.first))
    return kind === 'noisy' ? 'verified-noisy' : 'verified';
  if (policy === 'basic' || (policy === undefined && isOrdinary && seed % 2 === 0)) return kind;
  // Most ordinary seeds check exact sums.
  return isOrdinary && kind === 'exact' ? 'recommended' : DEFAULT_KIND;
}
