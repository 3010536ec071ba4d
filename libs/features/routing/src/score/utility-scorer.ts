/** Scores a request by its expected utility, and leaves the default model only on clear evidence. */
import { type Estimates } from '@secagg/priors';
import { estimateCosts } from '../cost/cost';
import { type ParsedRequest } from '../schemas';
import { type Assessment, canUseUtility, isModelScored, orderByScore, type Scores, TIE_TOLERANCE } from './assessment';

/** A candidate replaces the default model if its utility is higher by this many standard deviations. */
const UTILITY_DEVIATIONS = 0.35;
/** A spending ceiling puts clearly better models out of reach, so an apparent gain is more often noise. */
const CEILING_UTILITY_DEVIATIONS = 1.5;
/** A large saving exceeds those margins whatever the scores are, so a cheaper model needs this many for the task. */
const MIN_CHEAPER_SCORES = 20;
/** A belief that is as precise as this many scores also suffices, because `scores` omits those of other cohorts. */
const MIN_CHEAPER_MASS = 100;
/** Without scores, its success rate must be higher by this margin plus this many standard deviations. */
export const SUCCESS_MARGIN = 0.02;
const SUCCESS_DEVIATIONS = 2;
/** Exploring draws are narrower than the beliefs, because wider draws spend scarce scores on hopeless models. */
const EXPLORATION_SPREAD = 0.75;

/**
 * @param ceilingWeight the shadow price of the spending ceiling, if there is one
 * @param mustSave true if requests must leave the default model anyway. Waiting for scores would then only raise the
 * shadow price, until the cheapest model wins regardless of its quality.
 */
export function scoreByUtility(
  request: ParsedRequest,
  all: Assessment[],
  ceilingWeight: number | undefined,
  mustSave: boolean,
): Scores {
  const costWeight = ceilingWeight ?? 1;
  const margin = ceilingWeight === undefined ? UTILITY_DEVIATIONS : CEILING_UTILITY_DEVIATIONS;
  const usesUtility = canUseUtility(request, all);
  const scores = usesUtility
    ? orderByScore(request, all, { costWeight, getQuality: ({ mean }) => mean }, (a, b) =>
        isBetter(a, b, margin, mustSave),
      )
    : orderByScore(request, all, undefined, isClearlyMoreReliable);
  scores.isDefault ||= !usesUtility && scores.ranking[0].model === request.default_model;
  scores.listProspects = () => {
    // The draw ignores the request's size. Otherwise some models would be scored mostly on long, difficult prompts.
    const { candidates, prices, prefer, answer_usd: answerUsd } = request;
    const priors = all.map(({ prior }) => prior);
    const costs = estimateCosts(answerUsd === undefined ? { candidates, prices, prefer } : request, priors);
    return all.map(({ entry, quality, reliability }, i) => ({
      entry,
      mean: reliability * quality.mean - costWeight * costs[i].relative,
      sd: Math.max(TIE_TOLERANCE, reliability * EXPLORATION_SPREAD * quality.sd),
    }));
  };
  return scores;
}

function isBetter(a: Assessment, b: Assessment, deviations: number, mustSave: boolean): boolean {
  if (a.entry.score - b.entry.score <= deviations * Math.hypot(a.quality.sd, b.quality.sd)) return false;
  const hasEnoughScores =
    isModelScored(a.prior) && (mustSave || isPairProven(a.prior) || a.cost.relative >= b.cost.relative);
  return hasEnoughScores || isClearlyMoreReliable(a, b);
}

function isPairProven(prior: Estimates | undefined): boolean {
  const mass = prior?.quality ? prior.quality.alpha + prior.quality.beta : 0;
  // Priors from earlier releases do not count their scores.
  return Math.round(prior?.scores ?? mass) >= MIN_CHEAPER_SCORES || mass >= MIN_CHEAPER_MASS;
}

const isClearlyMoreReliable = ({ success: a }: Assessment, { success: b }: Assessment): boolean =>
  a.mean - b.mean > SUCCESS_MARGIN + SUCCESS_DEVIATIONS * Math.hypot(a.standard_deviation, b.standard_deviation);
