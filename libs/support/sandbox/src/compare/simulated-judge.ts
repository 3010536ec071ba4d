/** An imperfect judge, which decides from whether each answer is correct. */
import { combineVerdicts, type Preference } from '@secagg/comparison/judge';
import { type Outcome } from '@secagg/comparison/tally';
import { type Uniform } from '@secagg/test-support/random';

export interface SimulatedJudge {
  /** If exactly one answer is correct, the chances that the judge prefers that answer and the other one. */
  readonly right: number;
  readonly wrong: number;
  /** The chance of a tie if both answers are correct or both are wrong. */
  readonly ties: number;
  /** The chance that the judge repeats its verdict after the swap. Otherwise, it decides independently. */
  readonly repeats: number;
}

export type Judge = (isBaselineCorrect: boolean, isChallengerCorrect: boolean, random: Uniform) => Outcome;

/** The list price of gpt-4o for reading 840 tokens and writing 40. */
export const JUDGE_CALL_USD = 0.0025;

/** A comparison needs a second verdict unless the first one is a tie. */
export const getJudgementUsd = (outcome: Outcome, callUsd: number): number => callUsd * (outcome === 'tie' ? 1 : 2);

export const JUDGES = {
  useful: { right: 0.8, wrong: 0.15, ties: 0.7, repeats: 0.3 },
  chance: { right: 0.31, wrong: 0.31, ties: 0.38, repeats: 0.21 },
} satisfies Record<string, SimulatedJudge>;

export function simulateJudgement(
  judge: SimulatedJudge,
  isBaselineCorrect: boolean,
  isChallengerCorrect: boolean,
  random: Uniform,
): Outcome {
  const getChance = (isCorrect: boolean) =>
    isBaselineCorrect === isChallengerCorrect ? (1 - judge.ties) / 2 : isCorrect ? judge.right : judge.wrong;
  const decide = (): Preference => {
    const draw = random() - getChance(isChallengerCorrect);
    return draw < 0 ? 'challenger' : draw < getChance(isBaselineCorrect) ? 'baseline' : 'tie';
  };
  const first = decide();
  return combineVerdicts(first, random() < judge.repeats ? first : decide());
}

export const createJudge = (judge: SimulatedJudge): Judge => simulateJudgement.bind(undefined, judge);

/** Returns the chance that both verdicts prefer a model, given the chances that only it or only its rival is correct. */
export function getWinChance(
  { right, wrong, ties, repeats }: SimulatedJudge,
  onlyOwn: number,
  onlyRival: number,
): number {
  const confirm = (chance: number): number => chance * (repeats + (1 - repeats) * chance);
  return onlyOwn * confirm(right) + onlyRival * confirm(wrong) + (1 - onlyOwn - onlyRival) * confirm((1 - ties) / 2);
}
