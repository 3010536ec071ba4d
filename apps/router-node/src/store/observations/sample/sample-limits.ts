/**
 * Derives the size of a sample without quotas from the node's settings. No announcement can change it.
 *
 * Draws are random, so an eviction rewrites almost every page of the sample, however few rows it removes. A full store
 * therefore evicts a third of its rows, up to 100,000, over several commits. A round ignores every row that an eviction
 * would remove, so its selection does not depend on the eviction's progress.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { type OwnLimits } from '@secagg/schema/internal/layout/quotas';

export interface SampleLimits {
  readonly maxObservations: number;
  readonly maxRequestsPerRound: number;
}

/** How many rows an eviction frees: a fraction of the store's capacity, up to `maxRows`. */
interface Spare {
  readonly fraction: number;
  readonly maxRows: number;
}

const DEFAULT_REQUESTS_PER_ROUND = 50_000;
const MIN_DEFAULT_CAPACITY = 100_000;
/** An eviction rewrites almost every page of the sample, however few rows it removes, so it removes many. */
const PREFERRED_SPARE: Spare = { fraction: 1 / 3, maxRows: 100_000 };
/** An eviction frees this much even if a round could use every row. Otherwise each report would cause one. */
const MIN_SPARE: Spare = { fraction: 0.05, maxRows: 10_000 };

export function getSampleLimits(config: OwnLimits): SampleLimits {
  const { maxRequestsPerRound = DEFAULT_REQUESTS_PER_ROUND } = config;
  const { maxObservations = Math.max(MIN_DEFAULT_CAPACITY, 2 * maxRequestsPerRound) } = config;
  return { maxObservations, maxRequestsPerRound };
}

/** Returns how many of the lowest draws the store holds, even immediately after an eviction. */
export function countRetainedRows({ maxObservations, maxRequestsPerRound }: SampleLimits): number {
  const preferredRows = maxObservations - countSpareRows(maxObservations, PREFERRED_SPARE);
  const maxRows = maxObservations - countSpareRows(maxObservations, MIN_SPARE);
  // Retain more than the preferred number only if a round could use them.
  return clamp(maxRequestsPerRound, preferredRows, maxRows);
}

const countSpareRows = (capacity: number, { fraction, maxRows }: Spare): number =>
  Math.min(Math.floor(capacity * fraction), maxRows);

/** Returns the maximum number of rows that the node includes in a round. */
export const countRoundRows = (limits: SampleLimits): number =>
  Math.min(limits.maxRequestsPerRound, countRetainedRows(limits));
