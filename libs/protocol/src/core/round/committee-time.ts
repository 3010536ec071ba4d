/**
 * Scales the waits for the committee with the size of a round.
 *
 * The waits end as soon as the members respond, so a generous estimate costs time only if a member fails.
 */
import { layoutDimension, type RoundConfig } from '@secagg/schema';
import { PREPARATION_MS } from './preparation-time';

/** Like a router's allowances, this is about ten times the cost on an idle machine. */
const PER_CONTRIBUTION_MS = 10;
/** The work that the unscaled waits cover. */
const COVERED_MS = 30_000;
/** With default settings, the votes are then still due before members erase the secrets of a replaced epoch. */
const MAX_FACTOR = 10;

/** Returns the factor, from 1 to 10, by which members get more time to process this many contributions. */
export function getWaitFactor(config: Pick<RoundConfig, 'layout' | 'verified_inputs'>, contributions: number): number {
  // Checking a contribution takes no longer than preparing it.
  const perCoordinate = config.verified_inputs ? PREPARATION_MS.perProvenCoordinate : PREPARATION_MS.perCoordinate;
  const workMs = contributions * (PER_CONTRIBUTION_MS + layoutDimension(config.layout) * perCoordinate);
  return Math.min(MAX_FACTOR, Math.max(1, workMs / COVERED_MS));
}
