/**
 * The comparison with other members, on the observation store's thread: it subtracts the node's part from the sums of
 * verified rounds. It stores nothing.
 */
import { type KnownRound } from '@secagg/node-feature/core-types';
import { type WorkerFeature, type WorkerHost } from '@secagg/node-feature/worker';
import { type PoolableRound, selectCompatible } from '@secagg/schema/internal/layout/pool-rounds';
import { type OwnComparison, type OwnSuccess } from '@secagg/schema/internal/own-values';
import { compareWithOthers } from './compare-with-others';
import { type LowerModel } from './conditions';
import { COMPARED_ROUNDS, listLowerModels } from './lower-models';
import { computeOwnSuccess } from './own-success';
import { cachePerRound } from './round-cache';
import { listSlowerPairs, type SlowerPair } from './slower-pairs';

/** Returns the node's sums before noise in one round, or undefined if they are not stored. */
type ReadPart = WorkerHost['readContribution'];
type RecentRound = PoolableRound & KnownRound;

export interface OwnComparisonJobs {
  compareWithOthers(request: { model: string; rounds: number }): OwnComparison;
  listLowerModels(): LowerModel[];
  listSlowerPairs(): SlowerPair[];
  readOwnSuccess(rounds: number): OwnSuccess;
}

/**
 * @param readRetainedPart reads another feature's copy of the node's parts, which can cover more rounds than the core's
 *   copy. If it lacks a round, the comparison uses the core's copy.
 */
export function openOwnComparison(
  host: Pick<WorkerHost, 'listRounds' | 'readContribution'>,
  readRetainedPart?: ReadPart,
): WorkerFeature & { readonly jobs: OwnComparisonJobs } {
  const listKnown = (): readonly KnownRound[] => host.listRounds().rounds;
  const listRecent = (count: number): RecentRound[] => selectCompatible(listKnown().slice(0, count)) as RecentRound[];
  const readPart: ReadPart = (round) =>
    round.isOurs ? (readRetainedPart?.(round) ?? host.readContribution(round)) : undefined;
  const ownSuccess = cachePerRound(listKnown, (count) => computeOwnSuccess(listRecent(count), readPart));
  const lowerModels = cachePerRound(listKnown, (count) => listLowerModels(listRecent(count), readPart));
  const slowerPairs = cachePerRound(listKnown, (count) => listSlowerPairs(listRecent(count), readPart));
  return {
    jobs: {
      compareWithOthers: ({ model, rounds }) => compareWithOthers(model, listRecent(rounds), readPart),
      listLowerModels: () => lowerModels.read(COMPARED_ROUNDS),
      listSlowerPairs: () => slowerPairs.read(COMPARED_ROUNDS),
      readOwnSuccess: ownSuccess.read,
    },
    deleteExpiredChunk() {
      // If no further round arrives, the cached values must still expire with the node's parts.
      for (const cache of [ownSuccess, lowerModels, slowerPairs]) cache.clear();
      return true;
    },
  };
}
