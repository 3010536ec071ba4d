/** Compares the calls of a ranked request with their predictions. */
import { predictCall, predictLaterTurns } from './cost';
import { type Traffic } from './cost-pooling';
import { type CallQuantity, type CostProfiles, DEFAULT_PROFILE } from './cost-profiles';
import { applyPrice, applyRates, type TokenUsage } from './prices';
import { type Price } from './schemas';

/** One model's price and expected cost at the time of a ranking. */
export interface Offer {
  readonly model: string;
  readonly price: Price | undefined;
  /** False if the price is only the observed cost per token. */
  readonly isListed: boolean;
  readonly outputTokens: number;
  readonly usd: number | null;
}

export interface ConversationCosts {
  readonly owner: string | undefined;
  /** The traffic and the estimated size of the first turn. */
  readonly traffic: Traffic;
  readonly estimate: number;
  /** The model and the billed prompt size of the first turn that was reported. */
  first?: { readonly model: string; readonly input: number };
  /** The model that is likely to have the conversation in its cache. */
  latestModel: string;
  turns: number;
}

export interface RankedRequest {
  readonly rankedAtMs: number;
  readonly traffic: Traffic;
  /** The gateway's estimate of the prompt's size. */
  readonly estimate: number;
  readonly isFirstTurn: boolean;
  /** True if any model, or the chosen model, answered a preceding request that may still be cached. */
  readonly isActive: boolean;
  readonly isWarm: boolean;
  /** Undefined if the node has not seen the first turn. */
  conversation: ConversationCosts | undefined;
  /** The hash of the stored response that the request continues. */
  readonly previous: string | undefined;
  readonly chosen: Offer;
  /** The default model. */
  readonly baseline: Offer | undefined;
  /** The models whose calls have been reported, apart from free calls. */
  readonly billed: string[];
  /** True once a report has replaced the prediction. */
  isReported?: boolean;
  isJudged?: boolean;
}

interface Call {
  readonly model: string;
  readonly costUsd?: number | undefined;
  readonly usage?: TokenUsage | undefined;
}

/** These limits bound what one runaway conversation or one false report adds to the totals of conversations. */
const MAX_TURNS = 2000;
const MAX_OUTPUT_TOKENS = 128_000;
const MAX_INPUT_TOKENS = 2_000_000;

const isPlausible = (usage: TokenUsage | undefined): usage is TokenUsage =>
  usage !== undefined && usage.input <= MAX_INPUT_TOKENS && usage.output <= MAX_OUTPUT_TOKENS;

export const selectRead = (isFirstTurn: boolean, isWarm: boolean): CallQuantity =>
  isWarm ? (isFirstTurn ? 'firstRead' : 'laterRead') : 'coldRead';

export function learnFromCall(
  profiles: CostProfiles,
  { traffic, estimate, isFirstTurn, isWarm, conversation, chosen }: RankedRequest,
  { model, costUsd, usage }: Call,
  listPrice: Price | undefined,
  nowMs: number,
): void {
  if (!isPlausible(usage)) return;
  const { input, output, cacheRead, cacheWrite } = usage;
  const values: Partial<Record<CallQuantity, number>> = {};
  values[isFirstTurn ? 'firstInput' : 'laterInput'] = input / estimate;
  if (listPrice) {
    const listUsd = applyPrice(listPrice, usage);
    if (costUsd !== undefined) values.correction = costUsd / listUsd;
    if (!isFirstTurn && listPrice.tiers) values.tierMarkup = listUsd / applyRates(listPrice, usage);
    // A model without a cache reveals nothing about how much of the traffic other models could cache.
    if (listPrice.cache_read_usd_per_token !== undefined)
      values[selectRead(isFirstTurn, isWarm && model === chosen.model)] = cacheRead / input;
    if (listPrice.cache_write_usd_per_token !== undefined) values.write = cacheWrite / (input - cacheRead);
  }
  profiles.addCall(traffic, model, values, Math.max(1, estimate), nowMs);

  if (!conversation) return;
  if (model !== chosen.model) conversation.latestModel = model;
  const { first } = conversation;
  if (!first) {
    conversation.first = { model, input };
    profiles.addTurn(traffic, model, { turns: 0, growth: 0, laterOutput: 0 }, 1, nowMs);
  } else if (!isFirstTurn && model === first.model && conversation.turns++ < MAX_TURNS)
    profiles.addTurn(
      conversation.traffic,
      model,
      { turns: 1, growth: Math.max(0, input - first.input), laterOutput: output },
      0,
      nowMs,
    );
}

/**
 * Estimates what the default model would have billed in place of another model's call. It would have had its own cache
 * of the preceding requests, and its own tokeniser, length of answers and number of turns.
 */
export function estimateDefaultCost(
  profiles: CostProfiles,
  { traffic, isFirstTurn, isActive, conversation, chosen, baseline }: RankedRequest,
  { model, usage }: Call,
): number | undefined {
  if (!baseline?.price || !isPlausible(usage)) return baseline?.usd ?? undefined;
  const [own, used] = [baseline.model, model].map((name) => profiles.find(traffic, name) ?? DEFAULT_PROFILE);
  const { price } = baseline;
  const read = own[selectRead(isFirstTurn, isActive)];
  if (!isFirstTurn && conversation) {
    const [ownUsd, usedUsd] = [own, used].map((shape) => predictLaterTurns(price, own, conversation.estimate, shape));
    return predictCall(price, own, usage, read) * divide(ownUsd, usedUsd);
  }
  const size = isFirstTurn ? 'firstInput' : 'laterInput';
  const verbosity = model === chosen.model ? divide(baseline.outputTokens, chosen.outputTokens) : 1;
  const lengths = { input: usage.input * divide(own[size], used[size]), output: usage.output * verbosity };
  return predictCall(price, own, lengths, read);
}

const divide = (a: number, b: number): number => (a > 0 && b > 0 ? a / b : 1);
