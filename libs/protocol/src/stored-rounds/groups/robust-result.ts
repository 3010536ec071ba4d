/** Recomputes the result of a stored round whose groups were combined by a median or a trimmed mean. */
import { type DecodedSums } from '@secagg/schema';
import { type ImplausibleGroup } from '../../accountability/plausibility';
import { type OpenedSums } from '../../core/result/audited-round';
import { combineGroups, computeMajority, type RobustCombination } from './combine';
import { examineGroups, type GroupScore } from './examine';

/**
 * Reports which groups of a stored round were combined, which were discarded and why. The report is part of the
 * published result, and is the same for every party that recomputes the round.
 */
export interface RobustReport {
  readonly combination: RobustCombination;
  /** The groups in the result, which are the plausible ones. Empty if everything is withheld. */
  readonly combined_groups: readonly number[];
  readonly discarded_groups: readonly ImplausibleGroup[];
  /** The score of every opened group, rounded to three decimal places. */
  readonly scores: readonly GroupScore[];
}

interface RobustResult extends Pick<DecodedSums, 'details' | 'withheld'> {
  readonly signals: DecodedSums['signal']['reward_signals'];
  readonly robust: RobustReport;
  /** Present if so many groups were discarded that no majority remains. */
  readonly implausible?: readonly ImplausibleGroup[];
}

/** @param discarded The groups whose sums honest routers could not have produced. */
export function computeRobustResult(
  { round: { config }, sums }: OpenedSums,
  combination: RobustCombination,
  discarded: readonly ImplausibleGroup[],
): RobustResult {
  const examined = examineGroups(config, sums);
  const { keys, withheld } = combineGroups(config, examined, combination);
  const entries = [...keys];
  const lacksMajority = examined.plausible.length < computeMajority(examined.scores.length);
  return {
    signals: Object.fromEntries(entries.map(([key, { entry }]) => [key, entry])),
    details: Object.fromEntries(entries.map(([key, { details }]) => [key, details])),
    withheld,
    robust: {
      combination,
      combined_groups: (keys.size > 0 ? examined.plausible : []).map(({ group }) => group),
      discarded_groups: discarded,
      scores: examined.scores.map(roundScore),
    },
    ...(lacksMajority && discarded.length > 0 && { implausible: discarded }),
  };
}

const toThousandths = (value: number): number => Math.round(value * 1000) / 1000;

function roundScore(score: GroupScore): GroupScore {
  if (score.score === undefined) return score;
  const { largest } = score;
  return {
    ...score,
    score: toThousandths(score.score),
    ...(largest ? { largest: { ...largest, deviation: toThousandths(largest.deviation) } } : {}),
  };
}
