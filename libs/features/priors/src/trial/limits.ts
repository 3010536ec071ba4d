/**
 * Limits what the trial and the judge can cost under a spending ceiling. The trial must not depend on private state, so
 * these limits use only the request, its list prices and the configuration.
 */
import { type CostRequest, estimateListCosts } from './list-costs';

/**
 * The largest shares of the headroom, which is the ceiling minus the cheapest candidate, for the trial and the judge.
 */
const TRIAL_SHARE = 0.35;
const JUDGE_SHARE = 0.25;
/**
 * A ceiling of 1 or more always allows the default model, so routing may save nothing. The judge then gets at most half
 * of what the ceiling and its tolerance leave above the default model.
 */
const JUDGE_MARGIN_SHARE = 0.5;
const TOLERANCE = 0.05;
/** One draw may exceed the ceiling by the allowance of at most this many requests of the reference size. */
const MAX_DRAW_REQUESTS = 8;
/** Prompts up to this size all count as the reference size, so that models are scored on similar prompts. */
const LARGE_PROMPT_TOKENS = 2000;
/** A judge costs the most in proportion if answers are short, so its limit assumes an answer of this length. */
const SHORT_ANSWER_TOKENS = 100;

export interface LimitedRequest extends CostRequest {
  readonly default_model?: string;
  readonly score_cost_usd?: number;
}

/** Returns the probability that the request is scored, which is below `scoredShare` if the judge is too expensive. */
export function limitScoredShare(request: LimitedRequest, maxCostRatio: number, scoredShare: number): number {
  const { score_cost_usd: scoreUsd, input_tokens, max_output_tokens: maxOutput = Infinity } = request;
  if (!scoreUsd || request.default_model === undefined) return scoredShare;
  const size = { input_tokens, max_output_tokens: Math.min(maxOutput, SHORT_ANSWER_TOKENS) };
  const { allowed, headroom } = quote(request, maxCostRatio, size);
  const margin = maxCostRatio < 1 ? Infinity : (allowed / maxCostRatio) * (maxCostRatio - 1 + TOLERANCE);
  return Math.min(scoredShare, Math.min(JUDGE_SHARE * headroom, JUDGE_MARGIN_SHARE * margin) / scoreUsd);
}

/** Returns the candidates that the trial may draw. They always include the cheapest. */
export function limitTrialModels(request: LimitedRequest, maxCostRatio: number, trialShare: number): string[] {
  const { candidates, input_tokens = 0 } = request;
  if (request.default_model === undefined) return candidates;
  const reference = quote(request, maxCostRatio, {});
  const { usd, allowed, cheapest, headroom } =
    input_tokens > LARGE_PROMPT_TOKENS ? quote(request, maxCostRatio, { input_tokens }) : reference;
  const premium = Math.min(MAX_DRAW_REQUESTS * reference.allowed, (TRIAL_SHARE * headroom) / trialShare);
  return candidates.filter((_, i) => usd[i] <= Math.max(cheapest, allowed + premium));
}

/** If the default model has no list price, it counts as free, and so do the other models without a list price. */
function quote(
  { candidates, prices, default_model: defaultModel = '' }: LimitedRequest,
  maxCostRatio: number,
  size: Pick<LimitedRequest, 'input_tokens' | 'max_output_tokens'>,
) {
  const [baseline, ...costs] = estimateListCosts({ candidates: [defaultModel, ...candidates], prices, ...size });
  const usd = costs.map(
    ({ expectedUsd, assumedUsd }) => expectedUsd ?? (baseline.expectedUsd === null ? 0 : assumedUsd),
  );
  const allowed = maxCostRatio * (baseline.expectedUsd ?? 0);
  const cheapest = Math.min(...usd);
  return { usd, allowed, cheapest, headroom: Math.max(0, allowed - cheapest) };
}
