/**
 * Estimates each candidate model of a request, and orders the candidates (docs/features/routing.md, "Utility"). The
 * utility scorer and the custom scorer both build on these functions.
 *
 * A candidate's `score` is the number by which it is ranked. A quality score is a rating of one answer, and a model is
 * "scored" if its answers have such ratings.
 */
import { type Estimates } from '@secagg/priors';
import { summariseBeta } from '@secagg/priors/internal/combine';
import { estimateQualities, type QualityBelief } from '@secagg/priors/internal/trial/quality-beliefs';
import { type CandidateCost, estimateCosts, type Forecast } from '../cost/cost';
import { type ParsedRequest, type RouteEntry, type RuleName } from '../schemas';

/** A model is assumed to have this success rate unless its estimate is clearly lower. */
const NORMAL_SUCCESS_RATE = 0.99;
/** An estimate is clearly lower if the gap exceeds this many standard deviations. */
const UNRELIABLE_DEVIATIONS = 3;
/** The beta distribution under which every success rate is equally likely. It stands in for a missing prior. */
const UNIFORM_SUCCESS_PRIOR = { alpha: 1, beta: 1 };
/** Scores that differ by less than this differ only by rounding. */
export const TIE_TOLERANCE = 1e-9;

/** The estimates for one candidate. */
export interface Assessment {
  /** The candidate as the response lists it. The scorers update its `score` and `quality` in place. */
  readonly entry: RouteEntry;
  readonly prior: Estimates | undefined;
  readonly success: ReturnType<typeof summariseBeta>;
  readonly quality: QualityBelief;
  /** The success rate that the utility assumes. See {@link estimateReliability}. */
  readonly reliability: number;
  readonly cost: CandidateCost;
}

/** The normal distribution from which exploration draws a candidate's utility. */
export interface Prospect {
  readonly entry: RouteEntry;
  readonly mean: number;
  readonly sd: number;
}

/** A scorer's result for one request. */
export interface Scores {
  /** The candidates, best first. */
  readonly ranking: RouteEntry[];
  /** The estimates, in the order of the request's candidates. */
  readonly assessments: readonly Assessment[];
  /** True if the default model is first only because the evidence against it is insufficient. */
  isDefault: boolean;
  /** True if the node's own quality scores have overruled the fleet's choice. */
  isVetoed: boolean;
  /**
   * Lists the prospects in the order of the request's candidates. It is undefined if the request defines its own score
   * or exploration.
   */
  listProspects: (() => Prospect[]) | undefined;
  /** Names the rule that put a model behind one with a lower score. */
  readonly explainLoss: (loser: string, winner: string) => RuleName;
}

/** Describes how a scorer computes utilities. */
interface UtilityOptions {
  /**
   * The factor by which costs are multiplied. Under a spending ceiling, it is the shadow price, which rises until
   * routing spends no more than the ceiling allows. Otherwise, it is 1.
   */
  readonly costWeight: number;
  /** Reduces a belief to one quality, such as its mean or a random draw. It is called once for each candidate. */
  readonly getQuality: (belief: QualityBelief) => number;
}

/** Returns true if the evidence justifies ranking the candidate ahead of the default model. */
type BeatsDefault = (candidate: Assessment, defaultCandidate: Assessment) => boolean;

/** Returns true if the prior's quality rests on quality scores of the model itself. */
export const isModelScored = (prior: Estimates | undefined): boolean =>
  Boolean(prior?.quality) && !prior?.model_unscored;

/**
 * Returns the estimates for the request's candidates, in the same order. Each `score` starts as the success rate.
 * @param priors one prior for each candidate, in the same order
 */
export function assess(
  request: ParsedRequest,
  priors: readonly (Estimates | undefined)[],
  forecasts: readonly Forecast[],
): Assessment[] {
  const isAnyModelScored = priors.some(isModelScored);
  const costs = estimateCosts(request, priors, forecasts);
  const prices = costs.map(({ usdPerToken }) => usdPerToken);
  const qualities = estimateQualities(priors, prices);
  return qualities.map((quality, index) => {
    const prior = priors[index];
    const cost = costs[index];
    const success = summariseBeta(prior?.success ?? UNIFORM_SUCCESS_PRIOR);
    const entry: RouteEntry = {
      model: request.candidates[index],
      state: prior?.state ?? 'no_evidence',
      success: success.mean,
      quality: prior?.quality?.mean ?? null,
      latency_s: prior?.latency_s?.mean ?? null,
      cost_usd_per_token: prior?.cost_usd_per_token?.mean ?? null,
      score: success.mean,
      health: 'healthy',
      expected_cost_usd: cost.expectedUsd,
      expected_conversation_cost_usd: cost.conversationUsd,
      expected_quality: isAnyModelScored ? quality.mean : null,
      expected_quality_sd: isAnyModelScored ? quality.sd : null,
    };
    return { entry, prior, success, quality, reliability: estimateReliability(success), cost };
  });
}

/**
 * Returns the normal success rate, or the highest plausible rate if that is lower. The mean would penalise a rarely used
 * model merely because its prior is wide.
 */
function estimateReliability(success: Assessment['success']): number {
  const highestPlausibleRate = success.mean + UNRELIABLE_DEVIATIONS * success.standard_deviation;
  return Math.min(NORMAL_SUCCESS_RATE, highestPlausibleRate);
}

/** Returns true if the request can be ranked by utility, which weighs quality against cost. */
export function canUseUtility(request: ParsedRequest, assessments: readonly Assessment[]): boolean {
  if (assessments.some(({ prior }) => isModelScored(prior))) return true;

  // Without quality scores, price alone would move requests from the default model to a cheaper one. Prices therefore
  // count only if there is no default model to stay on.
  const hasDefaultModel = request.candidates.includes(request.default_model ?? '');
  const hasPrices = Object.keys(request.prices ?? {}).length > 0;
  return !hasDefaultModel && hasPrices;
}

/** Returns the expected gain of the request, in correct answers. */
export const computeUtility = ({ reliability, cost }: Assessment, quality: number, costWeight: number): number =>
  reliability * quality - costWeight * cost.relative;

/**
 * Orders the candidates by score, except that only those that beat the default model precede it.
 * @param utility If it is given, each candidate's score is replaced by its utility. Otherwise, the scores are unchanged.
 */
export function orderByScore(
  request: ParsedRequest,
  assessments: readonly Assessment[],
  utility: UtilityOptions | undefined,
  beatsDefault: BeatsDefault,
): Scores {
  if (utility) assignUtilities(assessments, utility);
  const byScore = [...assessments].sort(utility ? compareUtilities : compareScores);

  const defaultCandidate = byScore.find(({ entry }) => entry.model === request.default_model);
  const ranked = defaultCandidate ? promoteDefault(byScore, defaultCandidate, beatsDefault) : byScore;
  const isDefaultFirst = defaultCandidate !== undefined && ranked[0] === defaultCandidate;
  const isDefault = isDefaultFirst && byScore[0].entry.score > defaultCandidate.entry.score;

  // This step changes the scores, so it must follow every comparison that decides the order.
  if (utility) removeShadowPrice(assessments, utility.costWeight);

  return {
    ranking: ranked.map(({ entry }) => entry),
    assessments,
    isDefault,
    isVetoed: false,
    listProspects: undefined,
    explainLoss: (loser, winner) => {
      const loserIndex = byScore.findIndex(({ entry }) => entry.model === loser);
      const winnerIndex = byScore.findIndex(({ entry }) => entry.model === winner);
      // The loser has the higher published score, so only the shadow price can have sorted it behind the winner.
      if (loserIndex > winnerIndex) return 'ceiling';
      // The scores no longer include the shadow price, so a model that now beats the default lost to that price.
      if (defaultCandidate && beatsDefault(byScore[loserIndex], defaultCandidate)) return 'ceiling';
      return 'default';
    },
  };
}

function assignUtilities(assessments: readonly Assessment[], { costWeight, getQuality }: UtilityOptions): void {
  for (const candidate of assessments) {
    const quality = getQuality(candidate.quality);
    candidate.entry.quality = quality;
    candidate.entry.score = computeUtility(candidate, quality, costWeight);
  }
}

/** The shadow price affects only the order. The published score is the utility with a cost weight of 1. */
function removeShadowPrice(assessments: readonly Assessment[], costWeight: number): void {
  for (const { entry, cost } of assessments) entry.score += (costWeight - 1) * cost.relative;
}

/** Moves the default model ahead of every candidate that does not beat it. The order is otherwise unchanged. */
function promoteDefault(
  byScore: readonly Assessment[],
  defaultCandidate: Assessment,
  beatsDefault: BeatsDefault,
): Assessment[] {
  const ahead = byScore.filter((candidate) => beatsDefault(candidate, defaultCandidate));
  const behind = byScore.filter((candidate) => candidate !== defaultCandidate && !ahead.includes(candidate));
  return [...ahead, defaultCandidate, ...behind];
}

/** Sorts the highest score first. */
const compareScores = (a: Assessment, b: Assessment): number => b.entry.score - a.entry.score;

/**
 * Sorts the highest utility first. An unknown model is assumed to resemble the others, so it can tie with them. The
 * model whose quality is more certain then wins, and after that the model with the higher success rate.
 */
function compareUtilities(a: Assessment, b: Assessment): number {
  const byScore = compareScores(a, b);
  if (Math.abs(byScore) > TIE_TOLERANCE) return byScore;
  const byCertainty = a.quality.sd - b.quality.sd;
  const bySuccessRate = b.success.mean - a.success.mean;
  return byCertainty || bySuccessRate;
}
