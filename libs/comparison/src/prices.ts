/** List prices. They bound a call's cost in advance, and stand in for a model's bills until it has been tested. */
import { type ChatRequest, countBytes, getOutputLimit } from './chat';

export interface Price {
  readonly inputUsdPerToken: number;
  readonly outputUsdPerToken: number;
  readonly maxOutputTokens?: number | undefined;
}

/** A model that is absent has an unknown price, and is never called. */
export type Prices = ReadonlyMap<string, Price>;

export interface Tokens {
  readonly inputTokens: number;
  readonly outputTokens: number;
}

/** Providers add their own text to a prompt, especially instructions for using tools. */
const HIDDEN_INPUT_TOKENS = 1000;

export const computeCost = (price: Price, { inputTokens, outputTokens }: Tokens): number =>
  price.inputUsdPerToken * inputTokens + price.outputUsdPerToken * outputTokens;

/** Returns the highest cost of a request that has an output limit. A token has at least one byte. */
export const computeMaxCost = (price: Price, request: ChatRequest): number =>
  computeCost(price, {
    inputTokens: countBytes(request) + HIDDEN_INPUT_TOKENS,
    outputTokens: getOutputLimit(request) ?? Number.MAX_SAFE_INTEGER,
  });
