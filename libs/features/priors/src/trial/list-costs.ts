/** Estimates costs from the request and its list prices alone, without anything that a node has learned. */
import { applyPrice, type ListPrice } from './prices';

/**
 * The value of a correct answer in US dollars, per token of prompt and typical answer. With `balanced`, a request of
 * 330 tokens is worth about USD 0.10, so one more point of quality may cost USD 3 more per million tokens.
 */
export const ANSWER_USD_PER_TOKEN = {
  quality: 1.5e-3,
  balanced: 3e-4,
  cost: 6e-5,
};

/** The length of a prompt or an answer about which nothing is known. */
export const ASSUMED_TOKENS = 300;
/** A model without a price is assumed to cost at least this much, and at least as much as any other candidate. */
export const ASSUMED_USD_PER_TOKEN = 5e-6;

export interface CostRequest {
  readonly candidates: string[];
  readonly prices?: Readonly<Record<string, ListPrice>>;
  readonly prefer?: keyof typeof ANSWER_USD_PER_TOKEN;
  readonly answer_usd?: number;
  readonly input_tokens?: number;
  readonly max_output_tokens?: number;
}

export const findListPrice = ({ prices }: CostRequest, model: string): ListPrice | undefined =>
  prices && Object.hasOwn(prices, model) ? prices[model] : undefined;

/** Without a price, `expectedUsd` is null. `relative` is `assumedUsd` as a fraction of the value of a correct answer. */
export function estimateListCosts(request: CostRequest) {
  const { input_tokens: input = ASSUMED_TOKENS, max_output_tokens: maxOutput = Infinity } = request;
  const usage = { input, output: Math.min(maxOutput, ASSUMED_TOKENS), cacheRead: 0, cacheWrite: 0 };
  const size = Math.max(1, input + usage.output);
  const valueUsd = request.answer_usd ?? size * ANSWER_USD_PER_TOKEN[request.prefer ?? 'balanced'];
  const prices = request.candidates.map((model) => findListPrice(request, model));
  const bills = prices.map((price) => (price ? applyPrice(price, usage) : null));
  const highestUsd = Math.max(size * ASSUMED_USD_PER_TOKEN, ...bills.map((usd) => usd ?? 0));
  return prices.map((price, i) => ({
    expectedUsd: bills[i],
    assumedUsd: bills[i] ?? highestUsd,
    relative: (bills[i] ?? highestUsd) / valueUsd,
    usdPerToken: price && (price.input_usd_per_token + price.output_usd_per_token) / 2,
  }));
}
