/**
 * Links reported calls to their rankings, in order to learn from their bills and to compare them with the default
 * model (docs/spending.md). Everything here is private state, which must not influence the trial.
 */
import { type Prior } from '@secagg/priors';
import { type KeyedHash } from './affinity';
import { BoundedMap } from './bounded-map';
import {
  ASSUMED_TOKENS,
  type CandidateCost,
  estimateCosts,
  findListPrice,
  type Forecast,
  forecastFromPrior,
} from './cost';
import { CostProfiles, identifyTraffic } from './cost-profiles';
import { CACHE_TTL_MS } from './detour';
import { FairMap } from './fair-map';
import { getOwnEstimates } from './fleet-advice';
import { applyPrice, type TokenUsage } from './prices';
import {
  type ConversationCosts,
  estimateDefaultCost,
  learnFromCall,
  type Offer,
  type RankedRequest,
  selectRead,
} from './ranked-request';
import { type ParsedRequest, type Price } from './schemas';

/** A call that was made because of a ranking. */
export interface BilledCall {
  readonly rankingId: string;
  /** The name under which the model's outcomes are counted. */
  readonly model: string;
  readonly kind: 'answer' | 'judge';
  readonly costUsd?: number | undefined;
  readonly usage?: TokenUsage | undefined;
  /** True if the call failed without a cost, or the gateway answered from its own cache. */
  readonly isFree?: boolean | undefined;
  /** The id by which a later request can continue from the provider's stored response. */
  readonly responseId?: string | undefined;
  /** True if the call was reported before, possibly without its ranking id. */
  readonly isRepeated?: boolean | undefined;
}

export interface Bill extends Pick<BilledCall, 'rankingId' | 'model' | 'kind'> {
  /** The reported cost, or else the price of the reported tokens. Undefined if the model has no price. */
  readonly billedUsd: number | undefined;
  /**
   * What the default model would have billed instead. It is 0 for the judge, and for a fallback after a billed call.
   * Undefined if the ranking is unknown or has no default model with a price.
   */
  readonly defaultUsd: number | undefined;
  /** For the first bill of a ranking: `expectedUsd` of the chosen model, and `warmUsd` of the default model. */
  readonly replaces?: { readonly usd: number | null; readonly defaultUsd: number | null } | undefined;
  /** Undefined if the ranking is unknown. */
  readonly rankedAtMs?: number | undefined;
}

/** The expected costs of one request. */
export interface Quote {
  /** Both lists begin with the candidates, in order. A default model that is not a candidate follows them. */
  readonly forecasts: readonly Forecast[];
  readonly costs: readonly CandidateCost[];
  readonly defaultCost: CandidateCost | undefined;
  /** Records the choice, so that `settle` recognises its calls. */
  accept(rankingId: string, chosen: string): void;
}

export interface BillLedgerOptions {
  /** Hashes conversation ids. */
  readonly hash: KeyedHash;
  /** Hashes caller ids, with a key that survives a restart. */
  readonly hashCaller: KeyedHash;
  readonly resolveModel: (candidate: string) => string;
}

/** At least half of each number is retained. */
const MAX_RANKINGS = 20_000;
const MAX_CONVERSATIONS = 20_000;
const MAX_MODEL_ENTRIES = 10_000;
/** First prompts below, between and above these sizes are different kinds of traffic. Providers cache from 1,024. */
const SIZE_LIMITS = [1024, 16_384, 131_072];

export class BillLedger {
  readonly profiles = new CostProfiles();
  private readonly rankings = new BoundedMap<RankedRequest>(MAX_RANKINGS);
  private readonly conversations = new FairMap<ConversationCosts>(MAX_CONVERSATIONS);
  private readonly responses = new BoundedMap<ConversationCosts>(MAX_CONVERSATIONS);
  /** When each task and each model–task pair last had a request. */
  private readonly usedAtMs = new BoundedMap<number>(MAX_MODEL_ENTRIES);
  /** The latest list price of each model, for fallbacks. */
  private readonly prices = new BoundedMap<Price>(MAX_MODEL_ENTRIES);

  constructor(private readonly options: BillLedgerOptions) {}

  quote(request: ParsedRequest, findPrior: (candidate: string) => Prior | undefined, nowMs: number): Quote {
    const { task, caller, default_model: defaultModel, input_tokens: estimate = ASSUMED_TOKENS } = request;
    const owner = caller === undefined ? undefined : this.options.hashCaller(caller);
    const { key, previous, isFirstTurn, ongoing } = this.findConversation(request);
    const sizeClass = SIZE_LIMITS.filter((limit) => estimate >= limit).length;
    const traffic = ongoing?.traffic ?? identifyTraffic(owner, `${sizeClass}:${task}`);
    const isRecent = (name: string): boolean => nowMs - (this.usedAtMs.get(name) ?? -Infinity) < CACHE_TTL_MS;
    const isWarm = (model: string): boolean =>
      isFirstTurn ? isRecent(`${model}:${task}`) : (ongoing?.latestModel ?? model) === model;
    const isActive = !isFirstTurn || isRecent(task);

    this.profiles.refresh(nowMs);
    const names = [...new Set([...request.candidates, defaultModel ?? request.candidates[0]])];
    const [models, priors] = [names.map(this.options.resolveModel), names.map(findPrior)];
    const forecasts = models.map((model, i): Forecast => {
      const price = findListPrice(request, names[i]);
      if (price) this.prices.set(model, price);
      const profile = this.profiles.find(traffic, model) ?? forecastFromPrior(price, priors[i]).profile;
      const [read, warmRead] = [isWarm(model), isActive].map((warm) => profile[selectRead(isFirstTurn, warm)]);
      return { profile, isFirstTurn, read, warmRead };
    });
    const costs = estimateCosts({ ...request, candidates: names }, priors.map(getOwnEstimates), forecasts);
    const describe = (name: string, amount: 'expectedUsd' | 'warmUsd'): Offer => {
      const i = names.indexOf(name);
      const { price, outputTokens, [amount]: usd } = costs[i];
      return { model: models[i], price, isListed: findListPrice(request, name) !== undefined, outputTokens, usd };
    };

    const accept = (rankingId: string, name: string): void => {
      const chosen = describe(name, 'expectedUsd');
      const conversation = isFirstTurn ? { owner, traffic, estimate, latestModel: chosen.model, turns: 0 } : ongoing;
      this.rankings.set(rankingId, {
        rankedAtMs: nowMs,
        traffic,
        estimate,
        isFirstTurn,
        isActive,
        conversation,
        previous,
        chosen,
        billed: [],
        isWarm: isWarm(chosen.model),
        baseline: defaultModel === undefined ? undefined : describe(defaultModel, 'warmUsd'),
      });
      this.usedAtMs.set(task, nowMs);
      this.usedAtMs.set(`${chosen.model}:${task}`, nowMs);
      if (!conversation || key === undefined) return;
      conversation.latestModel = chosen.model;
      this.conversations.set(key, conversation);
    };
    return { forecasts, costs, defaultCost: costs[names.indexOf(defaultModel as string)], accept };
  }

  /** Learns from a call, and returns its bill. Returns undefined if the call has been counted already. */
  settle(call: BilledCall, nowMs: number): Bill | undefined {
    const { rankingId, model, kind, costUsd, usage, isRepeated } = call;
    const ranked = this.rankings.get(rankingId);
    const common = { rankingId, model, kind, rankedAtMs: ranked?.rankedAtMs };
    // Without a price, only the calls to the default model itself could be compared, and they never show a difference.
    const isCompared = typeof ranked?.baseline?.usd === 'number';
    if (kind === 'judge') {
      if (ranked?.isJudged) return undefined;
      if (ranked) ranked.isJudged = true;
      return { ...common, billedUsd: costUsd, defaultUsd: ranked && !isCompared ? undefined : 0 };
    }
    if (isRepeated && (!ranked || ranked.billed.includes(model))) return undefined;

    const offer = model === ranked?.chosen.model ? ranked.chosen : undefined;
    const listPrice = offer && !offer.isListed ? undefined : (offer?.price ?? this.prices.get(model));
    const price = listPrice ?? offer?.price;
    const correction = (ranked && this.profiles.find(ranked.traffic, model)?.correction) ?? 1;
    const billedUsd = call.isFree ? 0 : (costUsd ?? (price && usage && correction * applyPrice(price, usage)));
    if (!ranked) return { ...common, billedUsd, defaultUsd: undefined };

    const { chosen, baseline, billed } = ranked;
    const replaces = ranked.isReported ? undefined : { usd: chosen.usd, defaultUsd: baseline?.usd ?? null };
    ranked.isReported = true;
    if (!call.isFree && !billed.includes(model)) billed.push(model);
    this.linkResponses(ranked, call.responseId);
    let defaultUsd = model === baseline?.model ? billedUsd : estimateDefaultCost(this.profiles, ranked, call);
    if (call.isFree || model !== billed[0]) defaultUsd = 0;
    if (!call.isFree) learnFromCall(this.profiles, ranked, call, listPrice, nowMs);
    return { ...common, billedUsd, defaultUsd: isCompared ? defaultUsd : undefined, replaces };
  }

  /** The previous answer may have been reported only after this turn was ranked. */
  private linkResponses(ranked: RankedRequest, responseId: string | undefined): void {
    if (ranked.previous !== undefined) ranked.conversation ??= this.responses.get(ranked.previous);
    if (ranked.conversation && responseId !== undefined)
      this.responses.set(this.options.hash(responseId), ranked.conversation);
  }

  private findConversation({ caller, conversation = {} }: ParsedRequest) {
    const { session, opening, continues = [], first_turn: isFirst } = conversation;
    const id = session ?? opening;
    const key = id === undefined ? undefined : this.options.hash(JSON.stringify([caller ?? null, id]));
    // Every request of a session stays on its model, but a repeated opening begins a new conversation.
    const known = key === undefined || (isFirst && session === undefined) ? undefined : this.conversations.get(key);
    // A request that continues a stored response does not repeat the opening.
    const previous = known || continues.length === 0 ? undefined : this.options.hash(continues[continues.length - 1]);
    const ongoing = previous === undefined ? known : this.responses.get(previous);
    return {
      key: previous === undefined ? key : undefined,
      previous,
      ongoing,
      isFirstTurn: !ongoing && isFirst !== false && continues.length === 0,
    };
  }
}
