/**
 * Links reported calls to their rankings, in order to learn from their bills and to compare them with the default
 * model (docs/features/spending.md). Everything here is private state, which must not influence the trial.
 */
import { type Prior } from '@secagg/priors';
import { ASSUMED_TOKENS, findListPrice } from '@secagg/priors/internal/trial/list-costs';
import { applyPrice, isFreePrice } from '@secagg/priors/internal/trial/prices';
import { BoundedMap } from '../bounded-map';
import { type KeyedHash } from '../conversation/affinity';
import { CACHE_TTL_MS } from '../conversation/failover';
import { MultiOwnerCache } from '../multi-owner-cache';
import { type ParsedRequest, type Price } from '../schemas';
import { getOwnEstimates } from '../score/fleet-advice';
import { type Bill, type BilledCall, type Quote } from './bills';
import { estimateCosts, type Forecast, forecastFromPrior } from './cost';
import { FULL_CALLS } from './cost-cells';
import { type Traffic } from './cost-pooling';
import { CostProfiles, identifyTraffic } from './cost-profiles';
import { estimateDefaultCost } from './default-cost';
import { MissingBills } from './missing-bills';
import {
  type ConversationCosts,
  isPlausible,
  learnFromCost,
  learnFromTokens,
  type Offer,
  type RankedRequest,
  selectRead,
} from './ranked-request';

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

type Amounts = Pick<Bill, 'billedUsd' | 'defaultUsd' | 'replaces'>;

function settleJudge({ costUsd }: BilledCall, ranked: RankedRequest | undefined): Amounts | undefined {
  if (ranked?.isJudged) return undefined;
  if (ranked) ranked.isJudged = true;
  return { billedUsd: costUsd, defaultUsd: 0 };
}

export class BillLedger {
  readonly profiles = new CostProfiles();
  readonly missing = new MissingBills();
  private readonly rankings = new BoundedMap<RankedRequest>(MAX_RANKINGS);
  private readonly conversations = new MultiOwnerCache<ConversationCosts>(MAX_CONVERSATIONS);
  private readonly responses = new BoundedMap<ConversationCosts>(MAX_CONVERSATIONS);
  /** When each task and each model–task pair last had a request. */
  private readonly usedAtMs = new BoundedMap<number>(MAX_MODEL_ENTRIES);
  /** The latest list price of each model, for fallbacks. */
  private readonly prices = new BoundedMap<Price>(MAX_MODEL_ENTRIES);

  constructor(private readonly options: BillLedgerOptions) {}

  quote(request: ParsedRequest, findPrior: (candidate: string) => Prior | undefined, nowMs: number): Quote {
    const { task, caller, candidates, default_model: defaultModel, input_tokens: estimate = ASSUMED_TOKENS } = request;
    const owner = caller === undefined ? undefined : this.options.hashCaller(caller);
    const { key, previous, isFirstTurn, ongoing } = this.findConversation(request);
    const sizeClass = SIZE_LIMITS.filter((limit) => estimate >= limit).length;
    // A conversation retains the size class and the task of its first turn, but any turn can add an image.
    const kind = ongoing?.traffic.kind.split('\n', 1)[0] ?? `${sizeClass}:${task}`;
    const traffic = identifyTraffic(owner, request.billing_class ? `${kind}\n${request.billing_class}` : kind);
    const isRecent = (name: string): boolean => nowMs - (this.usedAtMs.get(name) ?? -Infinity) < CACHE_TTL_MS;
    const isWarm = (model: string): boolean =>
      isFirstTurn ? isRecent(`${model}:${task}`) : (ongoing?.latestModel ?? model) === model;
    const isActive = !isFirstTurn || isRecent(task);

    this.profiles.refresh(nowMs);
    const names = !defaultModel || candidates.includes(defaultModel) ? candidates : [...candidates, defaultModel];
    const models = names.map(this.options.resolveModel);
    const priors = names.map(findPrior);
    const forecasts = models.map((model, i): Forecast => {
      const price = findListPrice(request, names[i]);
      if (price) this.prices.set(model, price);
      const profile = this.profiles.find(traffic, model) ?? forecastFromPrior(price, priors[i]).profile;
      const read = profile[selectRead(isFirstTurn, isWarm(model))];
      const warmRead = profile[selectRead(isFirstTurn, isActive)];
      const output = request.billing_class ? this.profiles.findMean(traffic, model, 'output', FULL_CALLS) : undefined;
      return { profile, isFirstTurn, read, warmRead, output };
    });
    const quoted = names === candidates ? request : { ...request, candidates: names };
    const costs = estimateCosts(quoted, priors.map(getOwnEstimates), forecasts);
    const describe = (name: string, amount: 'expectedUsd' | 'warmUsd'): Offer => {
      const i = names.indexOf(name);
      const { price, outputTokens, [amount]: usd } = costs[i];
      return { model: models[i], price, isListed: findListPrice(request, name) !== undefined, outputTokens, usd };
    };

    const baseline = defaultModel === undefined ? undefined : describe(defaultModel, 'warmUsd');
    const isPriced = baseline?.price !== undefined;
    const isMeasured = isPriced && this.isMeasured(traffic, baseline);
    const measuresDefault = isPriced && !isMeasured && this.missing.mayMeasure(traffic.kind, baseline.model, nowMs);
    const unbilled = names.filter(
      (name, i) =>
        isPriced && name !== defaultModel && this.missing.isUnbilled(models[i], nowMs) && !isFreePrice(costs[i].price),
    );

    const accept: Quote['accept'] = (rankingId, name) => {
      const chosen = describe(name, 'expectedUsd');
      const isDefault = chosen.model === baseline?.model;
      const isCompared = isDefault || (isMeasured && this.isMeasured(traffic, chosen) && !unbilled.includes(name));
      const isMeasurement = isDefault && measuresDefault;
      if (isMeasurement) this.missing.addAwaited(traffic.kind, chosen.model, 1, nowMs);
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
        baseline,
        isCompared,
        isMeasurement,
      });
      this.usedAtMs.set(task, nowMs);
      this.usedAtMs.set(`${chosen.model}:${task}`, nowMs);
      if (conversation && key !== undefined) {
        conversation.latestModel = chosen.model;
        this.conversations.set(key, conversation);
      }
      return { isCompared };
    };
    return {
      forecasts,
      costs,
      defaultCost: costs[names.indexOf(defaultModel as string)],
      measuresDefault,
      unbilled,
      accept,
    };
  }

  /**
   * Learns from a call, and returns its bill. Returns undefined if the call has no bill, or has been counted already.
   */
  settle(call: BilledCall, nowMs: number): Bill | undefined {
    const { rankingId, model, kind } = call;
    const ranked = this.rankings.get(rankingId);
    const amounts = kind === 'judge' ? settleJudge(call, ranked) : this.settleAnswer(call, ranked, nowMs);
    if (!amounts) return undefined;
    // Without a price, only the calls to the default model itself could be compared, and they never show a difference.
    const defaultUsd = ranked && !ranked.baseline?.price ? undefined : amounts.defaultUsd;
    const isCompared = ranked?.isCompared ?? true;
    return { rankingId, model, kind, rankedAtMs: ranked?.rankedAtMs, ...amounts, defaultUsd, isCompared };
  }

  private settleAnswer(call: BilledCall, ranked: RankedRequest | undefined, nowMs: number): Amounts | undefined {
    const { model, costUsd, usage, isFree, isRepeated } = call;
    const offer = model === ranked?.chosen.model ? ranked.chosen : undefined;
    const listPrice = offer && !offer.isListed ? undefined : (offer?.price ?? this.prices.get(model));
    if (isRepeated && (!ranked || ranked.billed.includes(model)))
      return ranked && this.replaceComputed(call, ranked, listPrice, nowMs);

    const price = listPrice ?? offer?.price;
    const correction = (ranked && this.profiles.find(ranked.traffic, model)?.correction) ?? 1;
    const computedUsd = isFreePrice(price) ? 0 : price && usage && correction * applyPrice(price, usage);
    const billedUsd = isFree ? 0 : (costUsd ?? computedUsd);
    if (!ranked) return billedUsd === undefined ? undefined : { billedUsd, defaultUsd: undefined };

    const { traffic, chosen, baseline, billed } = ranked;
    this.linkResponses(ranked, call.responseId);
    if (!isFree) this.learn(call, ranked, listPrice, billedUsd !== undefined, nowMs);
    if (billedUsd === undefined) return undefined;
    if (!isFree && !billed.includes(model)) billed.push(model);
    if (!isFree && costUsd === undefined) ranked.computed = { model, usd: billedUsd };

    const isDefault = model === baseline?.model;
    const isMeasured = baseline !== undefined && this.isMeasured(traffic, baseline);
    let replaces: Bill['replaces'];
    if (!ranked.isReported) {
      replaces = { usd: chosen.usd, defaultUsd: baseline?.usd ?? null, isCompared: ranked.isCompared };
      // After a free call, any model may answer as a fallback.
      ranked.isReported = true;
      ranked.isCompared = isMeasured || (isDefault && !isFree);
    }
    if (isFree || model !== billed[0]) return { billedUsd, defaultUsd: 0, replaces };
    if (isDefault) return { billedUsd, defaultUsd: billedUsd, replaces };
    const defaultUsd = isMeasured ? estimateDefaultCost(this.profiles, ranked, call) : (baseline?.usd ?? undefined);
    return { billedUsd, defaultUsd, replaces };
  }

  private learn(
    call: BilledCall,
    ranked: RankedRequest,
    listPrice: Price | undefined,
    hasBill: boolean,
    nowMs: number,
  ): void {
    const { model, usage } = call;
    if (call.isRepeated && !hasBill) return;
    learnFromCost(this.profiles, ranked, call, listPrice, nowMs);
    learnFromTokens(this.profiles, ranked, call, listPrice, nowMs);
    if (ranked.baseline?.price) this.missing.addAnswer(model, hasBill, nowMs);
    if (!ranked.isMeasurement || model !== ranked.chosen.model || !hasBill || (usage && !isPlausible(usage))) return;
    ranked.isMeasurement = false;
    this.missing.addAwaited(ranked.traffic.kind, model, -1, nowMs);
  }

  /** Returns the difference between a stated cost and the cost that was computed from an earlier report of the call. */
  private replaceComputed(
    call: BilledCall,
    ranked: RankedRequest,
    listPrice: Price | undefined,
    nowMs: number,
  ): Amounts | undefined {
    const { model, costUsd } = call;
    if (costUsd === undefined || ranked.computed?.model !== model) return undefined;
    const billedUsd = costUsd - ranked.computed.usd;
    ranked.computed = undefined;
    learnFromCost(this.profiles, ranked, call, listPrice, nowMs);
    return { billedUsd, defaultUsd: model === ranked.baseline?.model && model === ranked.billed[0] ? billedUsd : 0 };
  }

  private isMeasured(traffic: Traffic, { model, price }: Offer): boolean {
    return isFreePrice(price) || this.profiles.isMeasured(traffic, model);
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
