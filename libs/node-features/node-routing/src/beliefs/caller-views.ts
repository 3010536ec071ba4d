/** Computes separate priors for the callers whose own evidence the shared priors discount. */
import { type KeyEvidence, type OwnBucket, type Prior, priorOf, type PriorOptions } from '@secagg/priors';
import { catalogueOf } from '@secagg/priors/internal/catalogue';
import { splitSignalKey } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { type BoundedStatistics } from './bounded-statistics';

/** Priors that replace the shared ones in the rankings of one caller. */
export interface CallerView {
  /** The keyed hash of the caller. */
  readonly caller: string;
  readonly priors: readonly Prior[];
}

interface SharedEvidence extends Pick<KeyEvidence, 'rounds' | 'nowMs' | 'exploration'> {
  readonly keys: readonly string[];
  readonly listed: ReadonlySet<string>;
  readonly own: (key: string) => readonly OwnBucket[];
}

/** Each view takes time in proportion to the number of pairs, so a larger catalogue allows fewer views. */
const MAX_VIEWED_PAIRS = 10_000;
const MIN_VIEWS = 4;
const MAX_VIEWS = 100;
const KEYS_PER_STEP = 5;

/** Yields each view in small batches, some of them empty, so that the store's thread can do other work in between. */
export function* computeCallerViews(
  statistics: BoundedStatistics,
  evidence: SharedEvidence,
  options: PriorOptions,
): Generator<CallerView> {
  const { keys, own: shared } = evidence;
  const limit = clamp(Math.floor(MAX_VIEWED_PAIRS / keys.length), MIN_VIEWS, MAX_VIEWS);
  for (const { caller, keys: discounted } of statistics.listLosses().slice(0, limit)) {
    const buckets = new Map<string, readonly OwnBucket[]>();
    for (const key of discounted) {
      buckets.set(key, statistics.readFor(key, caller));
      if (buckets.size % KEYS_PER_STEP === 0) yield { caller, priors: [] };
    }
    const own = (key: string): readonly OwnBucket[] => buckets.get(key) ?? shared(key);
    // A ranking compares the models of one task, so they must all come from the same view.
    const tasks = new Set(Array.from(discounted, (key) => splitSignalKey(key).task));
    const affected = keys.filter((key) => tasks.has(splitSignalKey(key).task));
    for (const priors of computeInSteps(affected, { ...evidence, own }, options)) yield { caller, priors };
  }
}

/** Yields the priors of the `wanted` pairs in small batches. */
export function* computeInSteps(
  wanted: readonly string[],
  { keys, listed, own, rounds, nowMs, exploration }: SharedEvidence,
  options: PriorOptions,
): Generator<Prior[]> {
  const catalogue = catalogueOf(keys, { rounds, own, nowMs }, options);
  const computePrior = (key: string): Prior =>
    priorOf(key, { rounds, own: own(key), nowMs, isListed: listed.has(key), catalogue, exploration }, options);
  for (let at = 0; at < wanted.length; at += KEYS_PER_STEP)
    yield wanted.slice(at, at + KEYS_PER_STEP).map(computePrior);
}
