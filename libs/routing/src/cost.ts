/** Predicts what a request costs with each candidate, and what a correct answer to it is worth. */
import { type Estimates } from '@secagg/priors/internal';
import { type ParsedRequest, type Preference } from './schemas';

/**
 * The value of a correct answer in US dollars, per token of prompt and typical answer. With `balanced`, a request of
 * 330 tokens is worth about USD 0.10, so one more point of quality may cost USD 3 more per million tokens.
 */
const ANSWER_USD_PER_TOKEN: Readonly<Record<Preference, number>> = {
  quality: 1.5e-3,
  balanced: 3e-4,
  cost: 6e-5,
};

/** The length of a prompt or an answer about which nothing is known. */
const ASSUMED_TOKENS = 300;
/** A model without a price is assumed to cost at least this much, and at least as much as any other candidate. */
const ASSUMED_USD_PER_TOKEN = 5e-6;

type CostRequest = Pick<
  ParsedRequest,
  'candidates' | 'prices' | 'prefer' | 'answer_usd' | 'input_tokens' | 'max_output_tokens'
>;

export interface CandidateCost {
  /** Null if the price is neither given nor observed. */
  readonly expectedUsd: number | null;
  /** The cost as a fraction of the value of a correct answer. It is also defined if the price is unknown. */
  readonly relative: number;
  /** The mean of the input and output price, or undefined if the price is unknown. */
  readonly usdPerToken: number | undefined;
}

/** @param priors the priors of `request.candidates`, in the same order */
export function estimateCosts(request: CostRequest, priors: readonly (Estimates | undefined)[]): CandidateCost[] {
  const { prices = {}, input_tokens: input = ASSUMED_TOKENS, max_output_tokens: maxOutput = Infinity } = request;
  const lengths = priors.flatMap((prior) => prior?.output_tokens ?? []).sort((a, b) => a - b);
  const typicalOutput = Math.min(maxOutput, lengths[(lengths.length - 1) >> 1] ?? ASSUMED_TOKENS);
  const size = Math.max(1, input + typicalOutput);
  const answerUsd = request.answer_usd ?? size * ANSWER_USD_PER_TOKEN[request.prefer ?? 'balanced'];

  const known = request.candidates.map((model, i) => {
    const output = Math.min(maxOutput, priors[i]?.output_tokens ?? typicalOutput);
    const observed = priors[i]?.cost_usd_per_token?.mean;
    if (!Object.hasOwn(prices, model))
      return observed === undefined ? undefined : { usd: (input + output) * observed, usdPerToken: observed };
    const { input_usd_per_token: inputPrice, output_usd_per_token: outputPrice } = prices[model];
    return { usd: input * inputPrice + output * outputPrice, usdPerToken: (inputPrice + outputPrice) / 2 };
  });
  const assumedUsd = known.reduce((highest, cost) => Math.max(highest, cost?.usd ?? 0), size * ASSUMED_USD_PER_TOKEN);
  return known.map((cost) => ({
    expectedUsd: cost?.usd ?? null,
    relative: (cost?.usd ?? assumedUsd) / answerUsd,
    usdPerToken: cost?.usdPerToken,
  }));
}
