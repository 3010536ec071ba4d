/** Applies a list price to the tokens of a call. */
import { type TokenUsage } from '@secagg/schema/internal/signal/observation';

interface Rates {
  readonly input_usd_per_token: number;
  readonly output_usd_per_token: number;
  readonly cache_read_usd_per_token?: number;
  readonly cache_write_usd_per_token?: number;
}

export interface ListPrice extends Rates {
  readonly tiers?: (Rates & { readonly above_input_tokens: number })[];
}

export const isFreePrice = (price: ListPrice | undefined): boolean =>
  price?.input_usd_per_token === 0 && price.output_usd_per_token === 0 && !price.tiers?.length;

export function applyRates(rates: Rates, { input, output, cacheRead, cacheWrite }: TokenUsage): number {
  const { input_usd_per_token: inputRate } = rates;
  return (
    (input - cacheRead - cacheWrite) * inputRate +
    cacheRead * (rates.cache_read_usd_per_token ?? inputRate) +
    cacheWrite * (rates.cache_write_usd_per_token ?? inputRate) +
    output * rates.output_usd_per_token
  );
}

/** The highest tier that the prompt exceeds applies to all tokens of the call. */
export function applyPrice(price: ListPrice, usage: TokenUsage): number {
  let rates: Rates = price;
  let threshold = -1;
  for (const tier of price.tiers ?? [])
    if (usage.input > tier.above_input_tokens && tier.above_input_tokens > threshold) {
      rates = tier;
      threshold = tier.above_input_tokens;
    }
  return applyRates(rates, usage);
}
