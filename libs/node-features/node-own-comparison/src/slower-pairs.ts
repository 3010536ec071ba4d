/** Finds the model–task pairs whose latency is clearly higher at this gateway than at the other members. */
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { compareTaskLatencies, type TaskResult } from './compare-with-others';
import { listBusiestModels, MIN_ERRORS } from './lower-models';

/** Members are always at different distances from a host, so enough traffic would otherwise label half of them. */
const MIN_RATIO = 1.5;

export type SlowerPair = {
  readonly model: string;
  readonly task: string;
};

/**
 * Checks each task of the gateway's busiest models, because the median of all tasks can hide a slow task.
 * @param rounds compatible rounds, latest first
 * @param readPart returns the gateway's vector, or undefined if the round's sums have none
 */
export function listSlowerPairs<Round extends PoolableRound>(
  rounds: readonly Round[],
  readPart: (round: Round) => Float64Array | undefined,
): SlowerPair[] {
  const parts = new Map(rounds.map((round) => [round, readPart(round)]));
  return listBusiestModels(parts).flatMap((model) =>
    compareTaskLatencies(model, rounds, (round) => parts.get(round))
      .filter(isSlower)
      .map(({ comparison: { task } }) => ({ model, task })),
  );
}

/** The difference must also be clear, so that the comparison of the same rounds highlights it too. */
const isSlower = ({ comparison, measured }: TaskResult): boolean =>
  [...measured].some(([quantity, { value, randomError }]) => {
    const { own, others } = comparison.common_mix[quantity];
    const isSignificant = comparison.differences[quantity].is_clear && value > MIN_ERRORS * randomError;
    return isSignificant && own.value >= MIN_RATIO * others.value;
  });
