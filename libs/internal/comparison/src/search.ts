/**
 * Rates each challenger by how quickly a proof of its lead would pay for itself.
 *
 * A deficit is halved instead of being offset by a second standard error, which would also make the proof of an equal
 * model look cheap. Without either, the search misses some large leads.
 */
import { type Evaluation, countJudged, type Rules } from './evaluation';
import { sumBy } from './counts';
import { computeCost, type Prices } from './prices';
import { createTally, estimateLead, PRIOR_COMPARISONS, PROOF_ERRORS } from './tally';

/** With the goal `quality`, a lead of 0.01 is worth 10% of the bill. */
const LEAD_WORTH = 10;
/** List prices weigh as much as this many billed requests, so that one long answer does not exclude a model. */
const LIST_PRICE_WEIGHT = 5;
/** An untested model may be more concise than the baseline. Only a test can reveal that it is cheaper for this reason. */
const HOPED_OUTPUT_SHARE = 2 / 3;
/** The search ignores a negative lead until this many comparisons, so that a few early losses do not exclude a model. */
const MIN_COMPARISONS = PRIOR_COMPARISONS / 2;
const UNTESTED = createTally();

export interface Prospect {
  readonly model: string;
  /** The comparisons that a proof still needs if the model is somewhat better than it appears. */
  readonly needed: number;
  /** The number of requests after which the gain would have repaid those comparisons. */
  readonly paybackRequests: number;
}

const getMeanUsd = ({ traffic }: Evaluation): number => traffic.usd / traffic.requests;

/** Returns a model's expected cost as a multiple of the baseline's, or Infinity if the model has no price. */
export function predictCostRatio(evaluation: Evaluation, model: string, prices: Prices): number {
  const price = prices.get(model);
  const baselinePrice = prices.get(evaluation.baseline);
  if (!price) return Infinity;
  const { mix } = evaluation;
  const cachedShare = mix.cacheReadTokens / (mix.inputTokens || 1);
  const { inputTokens, outputTokens, usd } = evaluation.traffic;
  const traffic = { inputTokens, outputTokens, usd, cacheReadTokens: cachedShare * inputTokens };
  const listedUsd = baselinePrice ? computeCost(baselinePrice, traffic) : 0;
  const hoped = {
    inputTokens,
    cacheReadTokens: traffic.cacheReadTokens,
    outputTokens: HOPED_OUTPUT_SHARE * outputTokens,
  };
  const listedRatio = computeCost(price, hoped) / (listedUsd || traffic.usd);
  const { challengerUsd, baselineUsd } = evaluation.tallies.get(model) ?? UNTESTED;
  const priorUsd = LIST_PRICE_WEIGHT * getMeanUsd(evaluation);
  return (challengerUsd + listedRatio * priorUsd) / (baselineUsd + priorUsd);
}

/** Returns the judge's expected cost per comparison, as a multiple of the baseline's cost per request. */
function predictJudgeRatio(evaluation: Evaluation, { judge }: Rules, prices: Prices): number {
  const { requests, inputTokens, outputTokens } = evaluation.traffic;
  const price = prices.get(judge);
  const read = { inputTokens: (inputTokens + 2 * outputTokens) / requests, outputTokens: 0 };
  const billedUsd = sumBy(evaluation.tallies.values(), (tally) => tally.judgeUsd);
  return (billedUsd + (price ? computeCost(price, read) : 0)) / (countJudged(evaluation) + 1) / getMeanUsd(evaluation);
}

/**
 * Lists the challengers that could still replace the recommended model, with the quickest payback first.
 * @param served the model whose answers are in the log, and therefore cost nothing
 */
export function listProspects(evaluation: Evaluation, rules: Rules, prices: Prices, served: string): Prospect[] {
  const { baseline, recommended, tallies } = evaluation;
  const currentCost = recommended === undefined ? 1 : Math.min(1, predictCostRatio(evaluation, recommended, prices));
  const currentLead = recommended === undefined ? 0 : estimateLead(tallies.get(recommended)!).lead + rules.tolerance;
  const overhead = predictJudgeRatio(evaluation, rules, prices) + (served === baseline ? 0 : 1);
  const prospects: Prospect[] = [];
  for (const model of rules.candidates) {
    if (model === baseline || model === recommended) continue;
    const { lead, error, weight } = estimateLead(tallies.get(model) ?? UNTESTED);
    const cost = predictCostRatio(evaluation, model, prices);
    const isNew = weight < PRIOR_COMPARISONS + MIN_COMPARISONS;
    const margin = (isNew ? Math.max(0, lead) : lead) + rules.tolerance - (rules.goal === 'cost' ? 0 : currentLead);
    // A deficit is discounted, so that dismissing a model needs as many standard errors as recommending it.
    const hope = error + Math.max(margin, margin / PROOF_ERRORS);
    const gain = rules.goal === 'cost' ? currentCost - cost : LEAD_WORTH * hope;
    if (!(hope > 0 && gain > 0 && cost <= 1)) continue;
    const needed = Math.max(PRIOR_COMPARISONS, weight * (((PROOF_ERRORS * error) / hope) ** 2 - 1));
    const price = overhead + (model === served ? 0 : cost);
    prospects.push({ model, needed, paybackRequests: (needed * price) / gain });
  }
  return prospects.sort((a, b) => a.paybackRequests - b.paybackRequests);
}
