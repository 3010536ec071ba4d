/** Checks, converts and applies the prices of models. */
import { type Candidate, type Rates } from './options';
import { type Problem } from './problems';

/** A price per token is far below this range. The node rejects prices above it. */
const MIN_USD_PER_MILLION = 0.001;
const MAX_USD_PER_MILLION = 10_000;

function hasPlausiblePrice({ usdPerMillionTokens: price }: Candidate): boolean {
  return (price ? [price, ...(price.tiers ?? [])] : []).every(({ input, output, cacheRead, cacheWrite }) => {
    const highest = Math.max(input, output, cacheRead ?? 0, cacheWrite ?? 0);
    return highest === 0 || (highest >= MIN_USD_PER_MILLION && highest <= MAX_USD_PER_MILLION);
  });
}

/** Treats implausible prices as unknown, because they would distort every choice and the reported costs. */
export function dropImplausiblePrices(all: readonly Candidate[]): { candidates: Candidate[]; problem?: Problem } {
  const names = all.filter((candidate) => !hasPlausiblePrice(candidate)).map(({ name }) => name);
  const candidates = all.map((candidate) =>
    names.includes(candidate.name) ? { ...candidate, usdPerMillionTokens: undefined } : candidate,
  );
  if (names.length === 0) return { candidates };
  const detail = `ignoring the implausible price of ${names.join(', ')}`;
  const action = `set usdPerMillionTokens to US dollars per million tokens (0, or ${MIN_USD_PER_MILLION} to ${MAX_USD_PER_MILLION})`;
  return { candidates, problem: { code: 'invalid_setting', detail, action } };
}

const perToken = (usd: number | undefined): number | undefined => (typeof usd === 'number' ? usd / 1e6 : undefined);

/** Rates in the node's format. */
interface TokenRates {
  readonly input_usd_per_token: number | undefined;
  readonly output_usd_per_token: number | undefined;
  readonly cache_read_usd_per_token: number | undefined;
  readonly cache_write_usd_per_token: number | undefined;
}

interface TokenPrice extends TokenRates {
  readonly tiers: readonly (TokenRates & { readonly above_input_tokens: number })[] | undefined;
}

const describeRates = ({ input, output, cacheRead, cacheWrite }: Rates): TokenRates => ({
  input_usd_per_token: perToken(input),
  output_usd_per_token: perToken(output),
  cache_read_usd_per_token: perToken(cacheRead),
  cache_write_usd_per_token: perToken(cacheWrite),
});

/** Returns the field `prices` of a ranking request. */
export const listPrices = (candidates: readonly Candidate[]): Record<string, TokenPrice> =>
  Object.fromEntries(
    candidates.flatMap(({ name, usdPerMillionTokens: price }) => {
      const tiers = price?.tiers?.map((tier) => ({
        ...describeRates(tier),
        above_input_tokens: tier.aboveInputTokens,
      }));
      return price ? [[name, { ...describeRates(price), tiers }]] : [];
    }),
  );

/** @param tokens `input` includes the tokens that were read from or written to the cache */
export function computeCost(price: NonNullable<Candidate['usdPerMillionTokens']>, tokens: Required<Rates>): number {
  const exceeded = (price.tiers ?? []).filter((tier) => tokens.input > tier.aboveInputTokens);
  const rates = exceeded.sort((a, b) => b.aboveInputTokens - a.aboveInputTokens)[0] ?? price;
  const uncached = Math.max(0, tokens.input - tokens.cacheRead - tokens.cacheWrite);
  const cached =
    tokens.cacheRead * (rates.cacheRead ?? rates.input) + tokens.cacheWrite * (rates.cacheWrite ?? rates.input);
  return (uncached * rates.input + cached + tokens.output * rates.output) / 1e6;
}
