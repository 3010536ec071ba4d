/** The estimates from which both scorers order the candidates (docs/reference/routing.md, "Utility"). */
import { summariseBeta } from '@secagg/priors';
import { estimateQualities, type Estimates, type QualityBelief } from '@secagg/priors/internal';
import { type CandidateCost, estimateCosts, type Forecast } from '../cost/cost';
import { type ParsedRequest, type RouteEntry, type RuleName } from '../schemas';

/** A model is assumed to have this success rate unless its estimate is lower by this many standard deviations. */
const NORMAL_SUCCESS_RATE = 0.99;
const UNRELIABLE_DEVIATIONS = 3;
/** Scores that differ by less than this differ only by rounding. */
export const TIE_TOLERANCE = 1e-9;

/** The estimates for one candidate. */
export interface Assessment {
  readonly entry: RouteEntry;
  readonly prior: Estimates | undefined;
  readonly success: ReturnType<typeof summariseBeta>;
  readonly quality: QualityBelief;
  readonly reliability: number;
  readonly cost: CandidateCost;
}

/** The normal distribution from which exploration draws a candidate's utility. */
export interface Prospect {
  readonly entry: RouteEntry;
  readonly mean: number;
  readonly sd: number;
}

export interface Scores {
  /** Best first. */
  readonly ranking: RouteEntry[];
  /** In the order of the request. */
  readonly assessments: readonly Assessment[];
  /** True if the default model is first only because the evidence against it is insufficient. */
  isDefault: boolean;
  /** True if the node's own scores have overruled the fleet's choice. */
  isVetoed: boolean;
  /** In the order of the request. Undefined if the request defines its own score or exploration. */
  listProspects: (() => Prospect[]) | undefined;
  /** Names the rule that put a model behind one with a lower score. */
  readonly explainLoss: (loser: string, winner: string) => RuleName;
}

export const isModelScored = (prior: Estimates | undefined): boolean =>
  Boolean(prior?.quality) && !prior?.model_unscored;

/** Returns the candidates in the order of the request, with their success rates as scores. */
export function assess(
  request: ParsedRequest,
  priors: readonly (Estimates | undefined)[],
  forecasts: readonly Forecast[],
): Assessment[] {
  const hasScores = priors.some(isModelScored);
  const costs = estimateCosts(request, priors, forecasts);
  const prices = costs.map(({ usdPerToken }) => usdPerToken);
  return estimateQualities(priors, prices).map((quality, i) => {
    const prior = priors[i];
    const cost = costs[i];
    const success = summariseBeta(prior?.success ?? { alpha: 1, beta: 1 });
    // A rarely used model has a wide prior for its success rate, which must not count against it.
    const highestRate = success.mean + UNRELIABLE_DEVIATIONS * success.standard_deviation;
    const entry: RouteEntry = {
      model: request.candidates[i],
      state: prior?.state ?? 'no_evidence',
      success: success.mean,
      quality: prior?.quality?.mean ?? null,
      latency_s: prior?.latency_s?.mean ?? null,
      cost_usd_per_token: prior?.cost_usd_per_token?.mean ?? null,
      score: success.mean,
      health: 'healthy',
      expected_cost_usd: cost.expectedUsd,
      expected_conversation_cost_usd: cost.conversationUsd,
      expected_quality: hasScores ? quality.mean : null,
      expected_quality_sd: hasScores ? quality.sd : null,
    };
    return { entry, prior, success, quality, reliability: Math.min(NORMAL_SUCCESS_RATE, highestRate), cost };
  });
}

/** Without scores, cost alone would always select the cheapest model. Prices then count only if there is no default. */
export const canUseUtility = (request: ParsedRequest, assessments: readonly Assessment[]): boolean =>
  assessments.some(({ prior }) => isModelScored(prior)) ||
  (!request.candidates.includes(request.default_model ?? '') && Object.keys(request.prices ?? {}).length > 0);

/** Returns the expected gain of the request, in correct answers. */
export const computeUtility = ({ reliability, cost }: Assessment, quality: number, costWeight: number): number =>
  reliability * quality - costWeight * cost.relative;

/**
 * Orders the candidates by score, except that only those that beat the default model precede it.
 * @param utility if it is given, the score is the utility. The published score omits `costWeight`.
 */
export function orderByScore(
  { default_model: defaultModel }: ParsedRequest,
  assessments: readonly Assessment[],
  utility: { readonly costWeight: number; readonly getQuality: (belief: QualityBelief) => number } | undefined,
  beatsDefault: (candidate: Assessment, current: Assessment) => boolean,
): Scores {
  if (utility)
    for (const candidate of assessments) {
      candidate.entry.quality = utility.getQuality(candidate.quality);
      candidate.entry.score = computeUtility(candidate, candidate.entry.quality, utility.costWeight);
    }
  const sorted = [...assessments].sort(utility ? compareUtilities : (a, b) => b.entry.score - a.entry.score);
  const current = sorted.find(({ entry }) => entry.model === defaultModel);
  const leaders = current ? [...sorted.filter((candidate) => beatsDefault(candidate, current)), current] : [];
  const isDefault = leaders.length === 1 && sorted[0].entry.score > leaders[0].entry.score;
  if (utility) for (const { entry, cost } of sorted) entry.score += (utility.costWeight - 1) * cost.relative;
  const locate = (model: string): number => sorted.findIndex(({ entry }) => entry.model === model);
  return {
    ranking: leaders.concat(sorted.filter((candidate) => !leaders.includes(candidate))).map(({ entry }) => entry),
    assessments,
    isDefault,
    isVetoed: false,
    listProspects: undefined,
    explainLoss: (loser, winner) => {
      // The scores no longer include the shadow price, so a model that now beats the default lost to that price.
      const at = locate(loser);
      return at > locate(winner) || (current && beatsDefault(sorted[at], current)) ? 'ceiling' : 'default';
    },
  };
}

/** An unknown model is assumed to resemble the others, so it can tie with them. The better known model then wins. */
function compareUtilities(a: Assessment, b: Assessment): number {
  const difference = b.entry.score - a.entry.score;
  if (Math.abs(difference) > TIE_TOLERANCE) return difference;
  return a.quality.sd - b.quality.sd || b.success.mean - a.success.mean;
}
