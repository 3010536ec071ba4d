/** Learns from the calls of a ranked request. */
import { applyPrice, applyRates } from '@secagg/priors/internal/trial/prices';
import { type TokenUsage } from '@secagg/schema/internal/signal/observation';
import { type Price } from '../schemas';
import { type BilledCall } from './bills';
import { predictCall } from './cost';
import { type Traffic } from './cost-pooling';
import { type CallQuantity, type CostProfiles, DEFAULT_PROFILE, type Profile } from './cost-profiles';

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
  /** True if the savings report compares the request. Its first bill can change this. */
  isCompared: boolean;
  /** True while the node awaits this request's bill in order to measure the default model. */
  isMeasurement: boolean;
  /** The latest bill that was computed from tokens. A second report of that call can replace it with a stated cost. */
  computed?: { readonly model: string; readonly usd: number } | undefined;
}

export type Call = Pick<BilledCall, 'model' | 'costUsd' | 'usage'>;

/** These limits bound what one runaway conversation or one false report adds to the totals of conversations. */
const MAX_TURNS = 2000;
const MAX_OUTPUT_TOKENS = 128_000;
const MAX_INPUT_TOKENS = 2_000_000;

export const isPlausible = (usage: TokenUsage | undefined): usage is TokenUsage =>
  usage !== undefined && usage.input <= MAX_INPUT_TOKENS && usage.output <= MAX_OUTPUT_TOKENS;

export const selectRead = (isFirstTurn: boolean, isWarm: boolean): CallQuantity =>
  isWarm ? (isFirstTurn ? 'firstRead' : 'laterRead') : 'coldRead';

/** Predicts a call from what was known about the request when it was ranked. */
export function predictOffer(
  price: Price,
  profile: Profile,
  { estimate, isFirstTurn }: RankedRequest,
  { outputTokens: output }: Offer,
  isWarm: boolean,
): number {
  const input = estimate * (isFirstTurn ? profile.firstInput : profile.laterInput);
  return predictCall(price, profile, { input, output }, profile[selectRead(isFirstTurn, isWarm)]);
}

/** Learns how a stated cost differs from the price of the reported tokens, or else of the predicted tokens. */
export function learnFromCost(
  profiles: CostProfiles,
  ranked: RankedRequest,
  { model, costUsd, usage }: Call,
  listPrice: Price | undefined,
  nowMs: number,
): void {
  const { traffic, estimate, chosen, isWarm } = ranked;
  if (costUsd === undefined) return;
  let listUsd = listPrice && isPlausible(usage) ? applyPrice(listPrice, usage) : undefined;
  if (!usage && model === chosen.model && chosen.price) {
    const profile = { ...(profiles.find(traffic, model) ?? DEFAULT_PROFILE), correction: 1 };
    listUsd = predictOffer(chosen.price, profile, ranked, chosen, isWarm);
  }
  if (listUsd) profiles.addCall(traffic, model, { correction: costUsd / listUsd }, Math.max(1, estimate), nowMs);
}

export function learnFromTokens(
  profiles: CostProfiles,
  { traffic, estimate, isFirstTurn, isWarm, conversation, chosen }: RankedRequest,
  { model, usage }: Call,
  listPrice: Price | undefined,
  nowMs: number,
): void {
  if (!isPlausible(usage)) return;
  const { input, output, cacheRead, cacheWrite } = usage;
  const values: Partial<Record<CallQuantity, number>> = {};
  values[isFirstTurn ? 'firstInput' : 'laterInput'] = input / Math.max(1, estimate);
  if (listPrice) {
    if (!isFirstTurn && listPrice.tiers)
      values.tierMarkup = applyPrice(listPrice, usage) / applyRates(listPrice, usage);
    // A model without a cache reveals nothing about how much of the traffic other models could cache.
    if (listPrice.cache_read_usd_per_token !== undefined)
      values[selectRead(isFirstTurn, isWarm && model === chosen.model)] = cacheRead / input;
    if (listPrice.cache_write_usd_per_token !== undefined) values.write = cacheWrite / (input - cacheRead);
  }
  profiles.addCall(traffic, model, values, Math.max(1, estimate), nowMs);
  profiles.addOutput(traffic, model, output, nowMs);

  if (!conversation) return;
  if (model !== chosen.model) conversation.latestModel = model;
  const { first } = conversation;
  if (!first) {
    conversation.first = { model, input };
    profiles.addTurn(conversation.traffic, model, { turns: 0, growth: 0, laterOutput: 0 }, 1, nowMs);
  } else if (!isFirstTurn && model === first.model && conversation.turns++ < MAX_TURNS)
    profiles.addTurn(
      conversation.traffic,
      model,
      { turns: 1, growth: Math.max(0, input - first.input), laterOutput: output },
      0,
      nowMs,
    );
}
