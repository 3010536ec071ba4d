/** Round parameters for the crash tests. */
import { suiteUnderTest } from '@secagg/fixtures/suite';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type PairMinimum } from '@secagg/schema/internal/layout/signed-pairs';

/**
 * The kinds of test fleet:
 * - `recommended-noisy` is the default. It has signed pairs, proofs, a minimum per pair, periods and noise, and only
 *   members can read results. Batches can still be identified, because their sizes are many standard errors apart.
 * - `recommended` adds no noise, so every value must match the truth to within its resolution.
 * - `undecided` is like the default, but gives up on rounds after a few seconds.
 * - `exact` and `noisy` have the basic policy: signed pairs without proofs, quotas, a minimum per pair or periods.
 *   `exact` adds no noise, and signs the input `signals`, so that rounds also use uploaded signals.
 * - `verified` and `verified-noisy` add proofs to the basic policy.
 */
export type FleetKind =
  | 'exact'
  | 'noisy'
  | 'undecided'
  | 'verified'
  | 'verified-noisy'
  | 'recommended'
  | 'recommended-noisy';

export const DEFAULT_KIND: FleetKind = 'recommended-noisy';

export const DURATION_MS = 3000;
export const SEND_DELAY_MS = 100;
/** Exceeds the size of every batch. A higher limit would only lengthen the rounds. */
export const MAX_REQUESTS_PER_PAIR = 64;
export const PERIOD_MS = 1000;
export const LATENCY_BOUND_S = 4;
const SCORE_MARGIN = 4;

const isNoisy = (kind: FleetKind): boolean => kind.endsWith('noisy') || kind === 'undecided';
export const isRecommended = (kind: FleetKind): boolean => kind.startsWith('recommended') || kind === 'undecided';
export const isVerified = (kind: FleetKind): boolean => kind === 'verified' || kind === 'verified-noisy';
export const hasProofs = (kind: FleetKind): boolean =>
  (isVerified(kind) || isRecommended(kind)) && suiteUnderTest() === 'pad';
export const acceptsSignals = (kind: FleetKind): boolean => kind === 'exact';

export const fleetTerms = (kind: FleetKind) => ({
  noise: isNoisy(kind),
  minParticipants: 3,
  /** At this minimum, the last node declines to contribute and only observes the round. */
  leastParticipants: 2,
  /** Noisy rounds must assume one colluder, because the committee member that may be corrupt is also a router. */
  assumedColluders: isNoisy(kind) ? 1 : 0,
  /**
   * The privacy cost of a round. At this cost, a count is accurate to about 1.5 requests, and every batch is more than
   * twenty times larger than that error.
   */
  rho: 3,
  // A round with a lower minimum size adds more noise per router, so its cost stays the same.
  maxRoundRho: 3.15,
  budgetRho: 4000,
  /** The minimum and maximum number of observations in a batch. */
  batch: (isNoisy(kind) ? [40, 60] : [1, 20]) as readonly [number, number],
  /** A period needs almost every node, so its round leaves time for a restart. */
  durationMs: isRecommended(kind) ? 2 * DURATION_MS : DURATION_MS,
  undecidedTimeoutMs: kind === 'undecided' ? 6000 : 120_000,
});

/**
 * Returns whether a count matches a batch size. Batch sizes are many standard errors apart, so noise cannot confuse
 * them.
 */
export function isCount(kind: FleetKind, count: number, size: number): boolean {
  const { noise, batch } = fleetTerms(kind);
  return noise ? Math.abs(count - size) < batch[0] / 2 : count === size;
}

/**
 * Returns the fleet's minimum of routers per pair, if it has one. The cap is the size of the largest batch, so the
 * presence of a slot's closed pair equals the size of its batch.
 */
export function getPairMinimum(kind: FleetKind): PairMinimum | undefined {
  if (!isRecommended(kind) || !hasProofs(kind)) return undefined;
  const [, requests] = fleetTerms(kind).batch;
  return { routers: 3, requests, measures: { quality: requests + SCORE_MARGIN }, hides_counts: true };
}

/** With a minimum, every node also reports this pair, so that it opens. A further model would lengthen the proofs. */
export const SHARED_PAIR = { model: 'router-0', task: GENERAL_TASK };

/** The score of the first requests that a scored batch has for the shared pair. */
export const SHARED_SCORE = 0.75;
/** Returns their number. One batch stays below the cap of quality, and two exceed its threshold by many standard errors. */
export const countScores = (sharedRequests: number): number => sharedRequests - SCORE_MARGIN;
/** The second router scores only every other batch, so that quality is open in some rounds and closed in others. */
export const isScored = (router: string, slot: number): boolean =>
  router === 'router-0' || (router === 'router-1' && slot % 2 === 0);

/** Slots per node. Each slot has its own model–task pair, so that batches can be identified in a result. */
export const SLOTS = 4;
export const FIRST_SLOTS: readonly number[] = Array.from({ length: SLOTS }, (_, slot) => slot);
export const getSlotKey = (router: string, slot: number): { model: string; task: string } => ({
  model: router,
  task: `s${slot}`,
});
