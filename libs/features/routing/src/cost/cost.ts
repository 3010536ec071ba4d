/**
 * Predicts what each candidate will bill, and what a correct answer is worth (docs/features/spending.md).
 *
 * List prices alone misjudge caches, tiers and long conversations, and a model's mean bill describes only the requests
 * that it happened to receive. The node therefore learns how the traffic uses tokens, and applies list prices to that.
 * It never estimates tokens from an answer's text, because providers bill hidden reasoning.
 */
import { type Estimates, type Prior } from '@secagg/priors';
import {
  ANSWER_USD_PER_TOKEN,
  ASSUMED_TOKENS,
  ASSUMED_USD_PER_TOKEN,
  type CostRequest,
  findListPrice,
} from '@secagg/priors/internal/trial/list-costs';
import { applyPrice, applyRates } from '@secagg/priors/internal/trial/prices';
import { clamp } from '@secagg/schema/internal/clamp';
import { type TokenUsage } from '@secagg/schema/internal/signal/observation';
import { type Price } from '../schemas';
import { FULL_CALLS } from './cost-cells';
import { DEFAULT_PROFILE, type Profile } from './cost-profiles';

/** A mean cost per token contradicts a list price if it has enough requests, and differs by this many deviations. */
const BILL_DEVIATIONS = 2;

/** The expected use of tokens by one request to one model. */
export interface Forecast {
  readonly profile: Profile;
  readonly isFirstTurn: boolean;
  /** The share of the prompt that the model will read from its cache. */
  readonly read: number;
  /** The share that it would read if it had also answered the preceding requests. */
  readonly warmRead: number;
  /** The measured length of answers in the request's billing class, which the priors do not distinguish. */
  readonly output?: number | undefined;
}

const LIST_FORECAST: Forecast = { profile: DEFAULT_PROFILE, isFirstTurn: true, read: 0, warmRead: 0 };

/** The amounts are null if the price is neither given nor observed. */
export interface CandidateCost {
  /** The bill for this request. */
  readonly expectedUsd: number | null;
  /** `expectedUsd`, or a cautious guess if that is null. */
  readonly assumedUsd: number;
  /** The bill for this request if the model had also answered the preceding requests, and cached their prompts. */
  readonly warmUsd: number | null;
  /** `warmUsd` plus, on a first turn, the bill for the later turns. */
  readonly conversationUsd: number | null;
  /** `conversationUsd` as a fraction of the value of correct answers. It is also defined if the price is unknown. */
  readonly relative: number;
  /** The list price, or else the observed cost per token. */
  readonly price: Price | undefined;
  /** The mean of the input and output price. */
  readonly usdPerToken: number | undefined;
  readonly outputTokens: number;
}

/** `priors` and `forecasts` are in the order of `request.candidates`. */
export function estimateCosts(
  request: CostRequest,
  priors: readonly (Estimates | undefined)[],
  forecasts: readonly Forecast[] = [],
): CandidateCost[] {
  const { candidates, input_tokens: estimate = ASSUMED_TOKENS, max_output_tokens: maxOutput = Infinity } = request;
  const lengths = priors.map((prior) => prior?.output_tokens).filter((length) => length !== undefined);
  const typicalOutput = Math.min(maxOutput, findMedian(lengths) ?? ASSUMED_TOKENS);
  const size = Math.max(1, estimate + typicalOutput);
  // The value uses the typical conversation, so that a model gains nothing from needing more turns.
  const firstTurns = forecasts.filter(({ isFirstTurn }) => isFirstTurn).map(({ profile }) => profile);
  const turns = 1 + (findMedian(firstTurns.map((profile) => profile.turns)) ?? 0);
  const laterSizes = firstTurns.map((profile) => profile.turns * estimate + profile.growth + profile.laterOutput);
  const totalSize = size + (findMedian(laterSizes) ?? 0);
  const valueUsd =
    request.answer_usd === undefined
      ? totalSize * ANSWER_USD_PER_TOKEN[request.prefer ?? 'balanced']
      : turns * request.answer_usd;

  // A model without a price is assumed to cost as much as the most expensive candidate.
  let highestUsd = size * ASSUMED_USD_PER_TOKEN;
  let highestConversationUsd = totalSize * ASSUMED_USD_PER_TOKEN;
  const costs = candidates.map((model, i) => {
    const outputTokens = Math.min(maxOutput, forecasts[i]?.output ?? priors[i]?.output_tokens ?? typicalOutput);
    const price = findListPrice(request, model) ?? toFlatPrice(priors[i]);
    if (!price) return { outputTokens };
    const { profile, isFirstTurn, read, warmRead } = forecasts[i] ?? LIST_FORECAST;
    const input = estimate * (isFirstTurn ? profile.firstInput : profile.laterInput);
    const usd = predictCall(price, profile, { input, output: outputTokens }, read);
    const warmUsd = warmRead === read ? usd : predictCall(price, profile, { input, output: outputTokens }, warmRead);
    const conversationUsd = warmUsd + (isFirstTurn ? predictLaterTurns(price, profile, estimate) : 0);
    highestUsd = Math.max(highestUsd, usd);
    highestConversationUsd = Math.max(highestConversationUsd, conversationUsd);
    return { outputTokens, price, usd, warmUsd, conversationUsd };
  });
  return costs.map(({ outputTokens, price, usd, warmUsd, conversationUsd }) => ({
    expectedUsd: usd ?? null,
    assumedUsd: usd ?? highestUsd,
    warmUsd: warmUsd ?? null,
    conversationUsd: conversationUsd ?? null,
    relative: (conversationUsd ?? highestConversationUsd) / valueUsd,
    price,
    usdPerToken: price && (price.input_usd_per_token + price.output_usd_per_token) / 2,
    outputTokens,
  }));
}

function toFlatPrice(prior: Estimates | undefined): Price | undefined {
  const mean = prior?.cost_usd_per_token?.mean;
  return mean === undefined ? undefined : { input_usd_per_token: mean, output_usd_per_token: mean };
}

const findMedian = (values: number[]): number | undefined =>
  values.sort((a, b) => a - b)[Math.floor((values.length - 1) / 2)];

type Lengths = Pick<TokenUsage, 'input' | 'output'>;

function splitPrompt({ input, output }: Lengths, read: number, write: number): TokenUsage {
  const cacheRead = input * Math.min(1, read);
  return { input, output, cacheRead, cacheWrite: (input - cacheRead) * Math.min(1, write) };
}

/** @param read the share of the prompt that is read from the cache */
export const predictCall = (price: Price, profile: Profile, lengths: Lengths, read: number): number =>
  profile.correction * applyPrice(price, splitPrompt(lengths, read, profile.write));

/**
 * Returns the bill for all turns after the first.
 * @param estimate the gateway's estimate of the first prompt's size
 * @param shape the profile that determines the number and the size of the turns
 */
export function predictLaterTurns(price: Price, profile: Profile, estimate: number, shape = profile): number {
  const lengths = { input: shape.turns * estimate * shape.firstInput + shape.growth, output: shape.laterOutput };
  const usage = splitPrompt(lengths, profile.laterRead, profile.write);
  return profile.correction * profile.tierMarkup * applyRates(price, usage);
}

/**
 * Corrects a list price with the node's own mean cost per token, for calls that are not linked to their rankings. The
 * mean does not reveal the mix of input and output, so it counts only as far as no mix can explain it.
 */
export function forecastFromPrior(price: Price | undefined, prior: Prior | undefined): Forecast {
  const own = prior?.own ?? (prior?.rounds === 0 ? prior : undefined);
  const observed = own?.cost_usd_per_token;
  if (!price || !prior || !observed || prior.own_requests < FULL_CALLS) return LIST_FORECAST;
  const rates = [price, ...(price.tiers ?? [])].flatMap((tier) => [
    tier.input_usd_per_token,
    tier.output_usd_per_token,
  ]);
  const explained = clamp(observed.mean, Math.min(...rates), Math.max(...rates));
  if (explained === 0 || Math.abs(observed.mean - explained) <= BILL_DEVIATIONS * observed.standard_deviation)
    return LIST_FORECAST;
  return { ...LIST_FORECAST, profile: { ...DEFAULT_PROFILE, correction: observed.mean / explained } };
}
