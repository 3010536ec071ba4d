/** Orders the candidates of a request by preference, regardless of affinity and health (docs/routing.md, "Utility"). */
import { type Prior, type Random, rank, rankRequestSchema, sampleNormal, summariseBeta } from '@secagg/priors';
import { estimateQualities, type Estimates, findListPrice, type QualityBelief } from '@secagg/priors/internal';
import { type CandidateCost, estimateCosts, type Forecast, forecastFromPrior } from '../cost/cost';
import { getAdvisedEstimates, getOwnEstimates, isVetoed, type OwnView } from './fleet-advice';
import { type FleetAdvice, type ParsedRequest, type RouteEntry } from '../schemas';

const SUCCESS_ONLY = rankRequestSchema.shape.weights.parse(undefined);

/** A candidate replaces the default model if its utility is higher by this many standard deviations. */
const UTILITY_DEVIATIONS = 0.35;
/** A spending ceiling puts clearly better models out of reach, so an apparent gain is more often noise. */
const CEILING_UTILITY_DEVIATIONS = 1.5;
/** A large saving exceeds those margins whatever the scores are, so a cheaper model needs this many for the task. */
const MIN_CHEAPER_SCORES = 20;
/** A belief that is as precise as this many scores also suffices, because `scores` omits those of other cohorts. */
const MIN_CHEAPER_MASS = 100;
/** Without scores, its success rate must be higher by this margin plus this many standard deviations. */
const SUCCESS_MARGIN = 0.02;
const SUCCESS_DEVIATIONS = 2;
/** A model is assumed to have this success rate unless its estimate is lower by this many standard deviations. */
const NORMAL_SUCCESS_RATE = 0.99;
const UNRELIABLE_DEVIATIONS = 3;
/** Exploring draws are narrower than the beliefs, because wider draws spend scarce scores on hopeless models. */
const EXPLORATION_SPREAD = 0.75;
/** Utilities that differ by less than this differ only by rounding. */
const TIE_TOLERANCE = 1e-9;

export interface ScoredCandidates {
  /** Best first. */
  readonly ranking: RouteEntry[];
  /** True if the default model is first only because the evidence against it is insufficient. */
  readonly isDefault: boolean;
  /** In the order of the request. */
  readonly costs: readonly CandidateCost[];
  /** In the order of the request. Undefined if the request defines its own score or exploration. */
  readonly listProspects: (() => Prospect[]) | undefined;
  /** Draws the candidates in a random order of promise. The pipeline uses `listProspects` instead. */
  readonly explore: (() => RouteEntry[]) | undefined;
}

/** The normal distribution from which exploration draws a candidate's utility. */
export interface Prospect {
  readonly entry: RouteEntry;
  readonly mean: number;
  readonly sd: number;
}

/** The estimates for one candidate. */
interface Assessment {
  readonly entry: RouteEntry;
  readonly success: ReturnType<typeof summariseBeta>;
  readonly quality: QualityBelief;
  /** True if the model has scores for any task. */
  readonly isScored: boolean;
  /** True if the model has enough scores for this task to replace a more expensive default model. */
  readonly isProven: boolean;
  /** Returns the expected gain of the request, in correct answers. */
  getUtility(quality: number): number;
  readonly reliability: number;
  readonly cost: CandidateCost;
}

/**
 * With `verify`, the fleet proposes the first candidate, and the node's own scores decide everything else.
 * @param costWeight is given under a spending ceiling. It multiplies the costs, except in the entries' `score`.
 */
export function scoreCandidates(
  request: ParsedRequest,
  findPrior: (model: string) => Prior | undefined,
  random: Random,
  advice: FleetAdvice = 'follow',
  learned?: readonly Forecast[],
  costWeight?: number,
): ScoredCandidates {
  const { candidates } = request;
  const priors = candidates.map(findPrior);
  const forecasts =
    learned ?? candidates.map((model, i) => forecastFromPrior(findListPrice(request, model), priors[i]));
  const isCustom = hasCustomScore(request);
  const usesScores = !isCustom && priors.some(isModelScored);
  const estimates = priors.map((prior, i) =>
    getAdvisedEstimates(prior, {
      advice,
      isCustom,
      isProtected: usesScores || candidates[i] === request.default_model,
    }),
  );
  const advised = orderCandidates(request, estimates, forecasts, random, costWeight);
  if (advice === 'follow' || !usesScores || !priors.some((prior) => prior?.own)) return advised;

  const own = orderCandidates(request, priors.map(getOwnEstimates), forecasts, random, costWeight);
  const describe = ({ model }: RouteEntry): OwnView => {
    const i = candidates.indexOf(model);
    const { getUtility, quality } = own.assessments[i];
    return { utility: getUtility(quality.mean), sd: quality.sd, scores: getOwnEstimates(priors[i])?.scores ?? 0 };
  };
  const [proposal] = advised.ranking;
  const [choice] = own.ranking;
  if (proposal.model !== choice.model && isVetoed(describe(proposal), describe(choice))) return own;
  // The response reports the estimates that led to the choice, so the own order is applied to the advised entries.
  const entries = new Map(own.assessments.map(({ entry }, i) => [entry, advised.assessments[i].entry]));
  const convert = (order: readonly RouteEntry[]): RouteEntry[] =>
    order.map((entry) => entries.get(entry) as RouteEntry);
  const { explore, listProspects } = own;
  return {
    ranking: [proposal, ...convert(own.ranking).filter((entry) => entry !== proposal)],
    isDefault: advised.isDefault,
    costs: advised.costs,
    listProspects:
      listProspects &&
      (() => listProspects().map((prospect, i) => ({ ...prospect, entry: advised.assessments[i].entry }))),
    explore: explore && (() => convert(explore())),
  };
}

export const hasCustomScore = ({ weights, worth }: ParsedRequest): boolean =>
  weights !== undefined || worth !== undefined;

/** @returns also the assessments, in the order of the request */
function orderCandidates(
  request: ParsedRequest,
  priors: readonly (Estimates | undefined)[],
  forecasts: readonly Forecast[],
  random: Random,
  ceilingWeight: number | undefined,
): ScoredCandidates & { readonly assessments: readonly Assessment[] } {
  const costWeight = ceilingWeight ?? 1;
  const margin = ceilingWeight === undefined ? UTILITY_DEVIATIONS : CEILING_UTILITY_DEVIATIONS;
  const { candidates, exploration } = request;
  const hasScores = priors.some(isModelScored);
  const unsorted = assess(request, priors, forecasts, hasScores, random, costWeight);
  const assessments = [...unsorted];
  const preferred = assessments.find(({ entry }) => entry.model === request.default_model);
  const isCustom = hasCustomScore(request);
  // Without scores, cost alone would always select the cheapest model. Prices then count only if there is no default.
  const usesUtility = !isCustom && (hasScores || (!preferred && Object.keys(request.prices ?? {}).length > 0));

  const draw = ({ mean, sd }: QualityBelief): number => mean + sd * sampleNormal(random);
  if (usesUtility)
    for (const { entry, quality, getUtility } of assessments) {
      const optimism = exploration === 'upper_bound' ? request.deviations : 0;
      entry.quality = exploration === 'thompson' ? draw(quality) : quality.mean + optimism * quality.sd;
      entry.score = getUtility(entry.quality);
    }
  assessments.sort(usesUtility ? compareUtilities : (a, b) => b.entry.score - a.entry.score);

  const isAutomatic = !isCustom && exploration === 'mean';
  const isUnknown = !hasScores && assessments.every(({ entry }) => entry.state === 'no_evidence');
  const beatsDefault = (candidate: Assessment, current: Assessment): boolean => {
    if (!isAutomatic) return !isUnknown && candidate.entry.score > current.entry.score;
    if (!usesUtility) return isClearlyMoreReliable(candidate, current);
    const hasEnoughScores =
      candidate.isScored && (candidate.isProven || candidate.cost.relative >= current.cost.relative);
    const hasEvidence = hasEnoughScores || isClearlyMoreReliable(candidate, current);
    return hasEvidence && hasClearlyHigherUtility(candidate, current, margin);
  };
  const better = preferred ? assessments.filter((candidate) => beatsDefault(candidate, preferred)) : [];
  const order = preferred ? new Set([...better, preferred, ...assessments]) : assessments;
  const isUnsupported =
    isUnknown || (isAutomatic && !usesUtility) || assessments[0].entry.score > (preferred?.entry.score ?? 0);
  if (usesUtility) for (const { entry, cost } of assessments) entry.score += (costWeight - 1) * cost.relative;

  const listProspects = (): Prospect[] => {
    // The draw ignores the request's size. Otherwise some models would be scored mostly on long, difficult prompts.
    const { prices, prefer, answer_usd: answerUsd } = request;
    const costs = estimateCosts(answerUsd === undefined ? { candidates, prices, prefer } : request, priors);
    return unsorted.map(({ entry, quality, reliability }, i) => ({
      entry,
      mean: reliability * quality.mean - costWeight * costs[i].relative,
      sd: Math.max(TIE_TOLERANCE, reliability * EXPLORATION_SPREAD * quality.sd),
    }));
  };
  const explore = (): RouteEntry[] =>
    listProspects()
      .map((prospect) => ({ entry: prospect.entry, utility: draw(prospect) }))
      .sort((a, b) => b.utility - a.utility)
      .map(({ entry }) => entry);
  return {
    ranking: Array.from(order, ({ entry }) => entry),
    isDefault: preferred !== undefined && better.length === 0 && isUnsupported,
    costs: unsorted.map(({ cost }) => cost),
    listProspects: isAutomatic ? listProspects : undefined,
    explore: isAutomatic ? explore : undefined,
    assessments: unsorted,
  };
}

/** Returns the candidates in the order of the request, scored by `weights` or `worth`, or else by success. */
function assess(
  request: ParsedRequest,
  priors: readonly (Estimates | undefined)[],
  forecasts: readonly Forecast[],
  hasScores: boolean,
  random: Random,
  costWeight: number,
): Assessment[] {
  const { task, candidates, weights = SUCCESS_ONLY, worth, exploration, deviations } = request;
  const positions = new Map(candidates.map((model, i) => [model, i]));
  const get = (key: string) => priors[positions.get(key.slice(0, key.lastIndexOf(':'))) ?? -1];
  const costs = estimateCosts(request, priors, forecasts);
  const qualities = estimateQualities(
    priors,
    costs.map(({ usdPerToken }) => usdPerToken),
  );
  const assessments = new Array<Assessment>(candidates.length);
  for (const ranked of rank({ get }, { task, candidates, weights, worth, exploration, deviations }, random).ranking) {
    const i = positions.get(ranked.model) as number;
    const success = summariseBeta(priors[i]?.success ?? { alpha: 1, beta: 1 });
    // A rarely used model has a wide prior for its success rate, which must not count against it.
    const reliability = Math.min(
      NORMAL_SUCCESS_RATE,
      success.mean + UNRELIABLE_DEVIATIONS * success.standard_deviation,
    );
    // `rank` created the entry for this request, so modifying it is safe. Copying it is much slower.
    const entry = ranked as RouteEntry;
    entry.health = 'healthy';
    entry.expected_cost_usd = costs[i].expectedUsd;
    entry.expected_conversation_cost_usd = costs[i].conversationUsd;
    entry.expected_quality = hasScores ? qualities[i].mean : null;
    entry.expected_quality_sd = hasScores ? qualities[i].sd : null;
    const getUtility = (quality: number): number => reliability * quality - costWeight * costs[i].relative;
    const isScored = isModelScored(priors[i]);
    assessments[i] = {
      entry,
      success,
      quality: qualities[i],
      isScored,
      isProven: isPairProven(priors[i]),
      getUtility,
      reliability,
      cost: costs[i],
    };
  }
  return assessments;
}

/** An unknown model is assumed to resemble the others, so it can tie with them. The better known model then wins. */
function compareUtilities(a: Assessment, b: Assessment): number {
  const difference = b.entry.score - a.entry.score;
  if (Math.abs(difference) > TIE_TOLERANCE) return difference;
  return a.quality.sd - b.quality.sd || b.success.mean - a.success.mean;
}

const isModelScored = (prior: Estimates | undefined): boolean => Boolean(prior?.quality) && !prior?.model_unscored;

function isPairProven(prior: Estimates | undefined): boolean {
  const mass = prior?.quality ? prior.quality.alpha + prior.quality.beta : 0;
  // Priors from earlier releases do not count their scores.
  return Math.round(prior?.scores ?? mass) >= MIN_CHEAPER_SCORES || mass >= MIN_CHEAPER_MASS;
}

const hasClearlyHigherUtility = (a: Assessment, b: Assessment, deviations: number): boolean =>
  a.entry.score - b.entry.score > deviations * Math.hypot(a.quality.sd, b.quality.sd);

const isClearlyMoreReliable = ({ success: a }: Assessment, { success: b }: Assessment): boolean =>
  a.mean - b.mean > SUCCESS_MARGIN + SUCCESS_DEVIATIONS * Math.hypot(a.standard_deviation, b.standard_deviation);
