/** The routing pipeline: score the candidates, apply affinity and health, and record the decision. */
import { type Random } from '@secagg/priors';
import { joinKey } from '@secagg/schema';
import { AffinityTable, type AnsweredTurn, type KeyedHash } from './affinity';
import { matchCandidateNames } from './candidate-names';
import { SpendingCeiling } from './ceiling';
import { type CandidateCost, estimateListCosts, type Forecast } from './cost';
import { DecisionLog, listCompared, MAX_DECISIONS } from './decision-log';
import { type Draw, drawModel, moveToFront } from './exploration';
import { chooseHome } from './detour';
import { HealthTracker, type Priors } from './health';
import { type CallOutcome, type OutageFailures } from './outcomes';
import { type PublishedPriors } from './published-priors';
import { RequestBudget } from './request-budget';
import { type FindPrior, type RequestRetries, RetrySchedule } from './retries';
import {
  type Conversation,
  type FleetAdvice,
  type ParsedRequest,
  type RouteAnswer,
  type RoutingDecision,
  type RoutingStatus,
} from './schemas';
import { scoreCandidates, type ScoredCandidates } from './scoring';
import { type Candidate, selectCandidate } from './selection';
import { drawTrial } from './trial';

/** The default share of requests with `can_score` whose answer the gateway is asked to score. */
export const SCORED_SHARE = 0.05;
export const DEFAULT_AFFINITY_TTL_HOURS = 24;
export const DEFAULT_AFFINITY_ENTRIES = 200_000;

export interface RoutingOptions {
  /** Hashes caller, session and response ids before they are stored. */
  readonly hash: KeyedHash;
  /** Maps the name of a candidate to the name under which its outcomes and priors are counted. */
  readonly resolveModel?: (candidate: string) => string;
  /** A conversation is forgotten if it is idle for this long. The default is 24. */
  readonly affinityTtlHours?: number;
  /** The maximum size of the affinity table. The default is 200,000. */
  readonly affinityEntries?: number;
  /** The share of requests with `can_score` whose answer the gateway is asked to score. The default is 0.05. */
  readonly scoredShare?: number;
  /** Whether the field `own` of the priors can veto the fleet's choice (`verify`). The default is `follow`. */
  readonly fleetAdvice?: FleetAdvice;
  /** Limits the predicted spending to this multiple of the default model's cost. By default there is no limit. */
  readonly maxCostRatio?: number | undefined;
  /** If true, requests stay on their default model unless they are scored or the default model is unhealthy. */
  readonly preview?: boolean;
  /** Receives failures that were caused by an outage, so that you can remove them from your local statistics. */
  readonly onOutageFailures?: (failures: OutageFailures[]) => void;
}

/** The priors, the time and the randomness that you supply with each call to the pipeline. */
export interface RoutingContext {
  /** Priors by `model:task`, with model names as returned by `resolveModel`. */
  readonly priors: Priors;
  readonly nowMs: number;
  /** Selects the requests to score, and the models to explore. Callers must not be able to predict it. */
  readonly random: Random;
  /** @internal What the node has learned from bills, in the order of the candidates. */
  readonly forecasts?: readonly Forecast[] | undefined;
  /** @internal What earlier bills predict for the default model, even if it is not a candidate. */
  readonly defaultCost?: CandidateCost | undefined;
}

/** A ranking, and its part in the trial. Only `answer` may be shown to the gateway. */
export interface Decision {
  readonly answer: RouteAnswer;
  /** True if the request could have been drawn for the trial, whether or not it was. */
  readonly isEligible: boolean;
  /** The secret coin of a trial request, which is uniform in [0, 1) over all eligible requests. Otherwise undefined. */
  readonly trialCoin: number | undefined;
  /** True if the request could have been drawn for both the routed model and the default model, had it been scored. */
  readonly isComparable: boolean;
  /** Defined if the request is comparable and scored. */
  readonly draw: Draw | undefined;
}

/**
 * Chooses a model for each request. All state is in memory and bounded. The pipeline reads no clock and does no I/O.
 *
 * @example
 * ```ts
 * import { createHmac, randomBytes } from 'node:crypto';
 * import { routeRequestSchema, RoutingPipeline } from '@secagg/routing';
 *
 * const key = randomBytes(32);
 * const pipeline = new RoutingPipeline({ hash: (text) => createHmac('sha256', key).update(text).digest('base64') });
 * const context = { priors: new Map(), nowMs: Date.now(), random: Math.random };
 * const { best } = pipeline.route(routeRequestSchema.parse({ task: 'code', candidates: ['small', 'large'] }), context);
 * pipeline.record([{ model: best, task: 'code', latencyMs: 800, endedAtMs: context.nowMs }], context);
 * ```
 */
export class RoutingPipeline {
  /** @internal The node corrects the ceiling's predictions with the bills. */
  readonly ceiling: SpendingCeiling | undefined;
  private readonly affinity: AffinityTable;
  private readonly health: HealthTracker;
  private readonly retries: RetrySchedule;
  private readonly decisions = new DecisionLog();
  private readonly hash: KeyedHash;
  private readonly scoredShare: number;
  private readonly isPreview: boolean;
  private readonly fleetAdvice: FleetAdvice | undefined;
  private readonly resolveModel: (candidate: string) => string;

  constructor(options: RoutingOptions) {
    const { affinityTtlHours = DEFAULT_AFFINITY_TTL_HOURS, affinityEntries = DEFAULT_AFFINITY_ENTRIES } = options;
    this.hash = options.hash;
    this.scoredShare = options.scoredShare ?? SCORED_SHARE;
    this.isPreview = options.preview ?? false;
    this.fleetAdvice = options.fleetAdvice;
    this.ceiling = options.maxCostRatio === undefined ? undefined : new SpendingCeiling(options.maxCostRatio);
    this.resolveModel = options.resolveModel ?? ((model) => model);
    this.affinity = new AffinityTable(this.hash, { ttlMs: affinityTtlHours * 3_600_000, maxEntries: affinityEntries });
    this.retries = new RetrySchedule(this.resolveModel);
    this.health = new HealthTracker(this.hash, options.onOutageFailures ?? (() => undefined), this.retries);
  }

  /** Chooses a model. A shadow request (one with `taken`) is logged, but never probes or binds a conversation. */
  route(request: ParsedRequest, context: RoutingContext): RouteAnswer {
    return this.decide(matchCandidateNames(request), context, undefined).answer;
  }

  /**
   * Does the same as `route`, but puts half of the scored requests in the fleet's trial.
   * @param published steers the trial. If it is undefined, there is no trial.
   */
  decide(request: ParsedRequest, context: RoutingContext, published: PublishedPriors | undefined): Decision {
    const { nowMs, random } = context;
    const { task, conversation, taken } = request;
    const shadow = taken !== undefined;
    const caller = request.caller === undefined ? undefined : this.hash(request.caller);

    // The trial draws first, so that not even the order of the random numbers depends on private state.
    const { isScored, scoredShare, isEligible, trialTable, trialModel, trialCoin } = drawTrial(request, random, {
      published,
      scoredShare: this.scoredShare,
      maxCostRatio: this.ceiling?.ratio,
      resolveModel: this.resolveModel,
    });

    const findPrior = (model: string) => context.priors.get(joinKey(this.resolveModel(model), task));
    const retries = this.retries.prepare(request.candidates, task, findPrior, nowMs);
    const scored = this.score(request, retries.findPrior, context);
    const preferred = scored.ranking.map((entry) => this.checkHealth(entry, caller, nowMs));
    const budget = this.openBudget(request, scored, context);
    const affordable = budget?.arrange(preferred) ?? preferred;
    const baseline = affordable.find(({ entry }) => entry.model === request.default_model);
    const held = this.isPreview && !shadow ? baseline : undefined;
    const candidates = held ? [held, ...affordable.filter((candidate) => candidate !== held)] : affordable;
    const lookup = conversation && this.affinity.lookUp(request.caller, conversation, nowMs, task);
    const current = this.findCandidate(candidates, lookup?.model);
    const isTooCostly =
      current && current !== held && budget?.allows(current.entry.model, 'continue') === false && lookup?.isMovable();
    const mayProbe = !shadow && trialModel === undefined;
    const mayLeave = !held || isScored;
    const way = lookup?.wayBack;
    const home = way && chooseHome(way, this.findCandidate(candidates, way.home), current, request.input_tokens);
    const routed = selectCandidate(candidates, {
      current: isTooCostly ? undefined : current,
      home: home?.isAffordable || home === held ? home : undefined,
      claimRetry: () =>
        mayProbe && mayLeave ? this.claimRetry(request, caller, candidates, retries, context) : undefined,
      claimProbe: (breaker) => mayProbe && (mayLeave || breaker === held.breaker) && breaker.claimProbe(caller, nowMs),
      isDefault: held !== undefined || (scored.isDefault && candidates[0] === preferred[0]),
    });
    const isNew = lookup?.model === undefined && !isContinuation(conversation);
    const mayExplore = isNew && scored.listProspects && (routed.reason === 'ranked' || routed.reason === 'default');
    const usual = affordable.find(({ breaker }) => !breaker) ?? affordable[0];
    const isOpen = (model: string): boolean => {
      const candidate = candidates.find(({ entry }) => entry.model === model) as Candidate;
      if (candidate.breaker) return false;
      if (candidate === usual || candidate === held) return true;
      return budget?.allows(model, candidate === baseline ? 'continue' : 'explore') !== false;
    };
    const isComparable = Boolean(
      mayExplore && request.can_score && !shadow && baseline && isOpen(baseline.entry.model),
    );
    const compared = { routed: usual.entry.model, baseline: isComparable ? request.default_model : undefined };
    const table =
      isScored && mayExplore
        ? drawModel(scored.listProspects(), { ...compared, isOpen, trialTable, trialModel }, random)
        : undefined;
    const explored = table ? request.candidates[table.drawn] : trialModel;
    const findRouted = (costWeight: number): number => {
      const { ranking } = this.score(request, retries.findPrior, context, costWeight);
      const first = ranking.find((entry) => !this.checkHealth(entry, caller, nowMs).breaker) ?? ranking[0];
      return request.candidates.indexOf(first.model);
    };
    const draw = table && isComparable ? { ...table, scoredShare, isPreview: this.isPreview, findRouted } : undefined;
    const { order, reason } = explored === undefined ? routed : moveToFront(routed, explored);

    // `scoreCandidates` created these entries for this request, so modifying them is safe. Copying them is much slower.
    const ranking = order.map(({ entry, breaker }) =>
      Object.assign(entry, { health: breaker?.getHealth(nowMs) ?? 'healthy' }),
    );
    if (reason === 'probe') ranking[0].health = 'probing';
    const [best, ...fallbacks] = ranking.map(({ model }) => model);
    // A trial request ignores the conversation's model, but must not move the conversation.
    const isDetour = trialModel !== undefined && lookup?.model !== undefined && order[0] !== current;
    if (!shadow && !isDetour && isTooCostly && order[0] !== current) lookup?.relocate(best);
    else if (!shadow && !isDetour)
      lookup?.bind(best, { model: candidates[0].entry.model, isHealthy: !candidates[0].breaker });
    // A preview charges the ceiling as if it were routing, so that it shows what routing would do under that ceiling.
    const booked = order[0] === held && explored === undefined ? usual.entry.model : best;
    if (!shadow)
      budget?.book(booked, reason === 'ranked' || reason === 'default' ? preferred : [], order[0] === current);
    if (!shadow) retries.noteChosen(best, caller);
    if (!shadow && !order[0].breaker) this.health.useCircuit(this.resolveModel(best)).noteChosen(nowMs);
    this.decisions.add(
      {
        task,
        model: best,
        reason,
        top_ranked: preferred[0].entry.model,
        candidates: candidates.length,
        unhealthy: candidates.filter(({ breaker }) => breaker).map(({ entry }) => entry.model),
        switched_from: order[0] === current || isDetour || best === way?.home ? null : (lookup?.model ?? null),
        compared: listCompared(ranking, request.default_model),
        shadow,
      },
      nowMs,
    );
    const answer = {
      ranking,
      best,
      reason,
      score_requested: isScored,
      fallbacks,
      ...(shadow && { agrees: taken === best }),
    };
    return { answer, isEligible, trialCoin, isComparable, draw };
  }

  /**
   * Updates model health. Pass large or unordered batches through `condenseOutcomes` first.
   * @param findCallerPriors returns the priors that describe one caller's requests, if you have such priors
   */
  record(
    outcomes: readonly CallOutcome[],
    { priors, nowMs }: Pick<RoutingContext, 'priors' | 'nowMs'>,
    findCallerPriors?: (caller: string) => Priors | undefined,
  ): void {
    const findPriors = (caller: string | undefined): Priors =>
      (caller === undefined ? undefined : findCallerPriors?.(caller)) ?? priors;
    this.health.record(outcomes, findPriors, nowMs);
  }

  /** Binds a conversation and its response ids to the model that answered. */
  recordAnswer(turn: AnsweredTurn, nowMs: number): void {
    this.affinity.recordAnswer(turn, nowMs);
  }

  getStatus(nowMs: number): RoutingStatus {
    return {
      models: this.health.getStatus(nowMs),
      decisions: { ...this.decisions.byReason },
      conversation_switches: this.decisions.conversationSwitches,
      affinity_entries: this.affinity.size,
      late_reports: this.health.lateReports,
    };
  }

  /** Returns up to 200 of the latest decisions, newest first. */
  listDecisions(limit = MAX_DECISIONS): RoutingDecision[] {
    return this.decisions.list(limit);
  }

  private score(
    request: ParsedRequest,
    findPrior: FindPrior,
    { random, forecasts }: RoutingContext,
    costWeight = this.ceiling?.costWeight,
  ): ScoredCandidates {
    return scoreCandidates(request, findPrior, random, this.fleetAdvice, forecasts, costWeight);
  }

  /** Returns undefined if there is no ceiling, or no default model to compare with. */
  private openBudget(
    request: ParsedRequest,
    { costs }: ScoredCandidates,
    context: RoutingContext,
  ): RequestBudget | undefined {
    const { candidates, default_model: model } = request;
    if (!this.ceiling || model === undefined) return undefined;
    const byName = new Map(candidates.map((name, i) => [name, costs[i]]));
    const cost = context.defaultCost ?? byName.get(model) ?? estimateListCosts({ ...request, candidates: [model] })[0];
    return new RequestBudget(this.ceiling, byName, { model, cost }, context.nowMs);
  }

  private checkHealth(entry: Candidate['entry'], caller: string | undefined, nowMs: number): Candidate {
    const circuit = this.health.findCircuit(this.resolveModel(entry.model));
    const breaker = circuit?.findOpenBreaker(caller, nowMs);
    return {
      entry,
      breaker,
      wasInUse: breaker !== undefined && circuit?.wasInUse(breaker) === true,
      isAffordable: true,
    };
  }

  private claimRetry(
    request: ParsedRequest,
    caller: string | undefined,
    candidates: readonly Candidate[],
    retries: RequestRetries,
    context: RoutingContext,
  ): Candidate | undefined {
    const { nowMs } = context;
    const findBest = (findPrior: FindPrior): string =>
      this.score({ ...request, exploration: 'mean' }, findPrior, context).ranking[0].model;
    const isBlocked = (name: string): boolean => {
      const circuit = this.health.findCircuit(this.resolveModel(name));
      const breaker = circuit?.findOpenBreaker(caller, nowMs);
      return breaker !== undefined && breaker !== circuit?.findOpenBreaker(undefined, nowMs);
    };
    const model = retries.claim({ caller, defaultModel: request.default_model, isBlocked, findBest });
    if (model === undefined) return undefined;
    // If the model's breaker is open, the breaker sends the probes. It does so only for a model that is in use.
    this.health.useCircuit(this.resolveModel(model)).noteChosen(nowMs);
    return candidates.find(({ entry, breaker, isAffordable }) => entry.model === model && !breaker && isAffordable);
  }

  /** A report may name a model differently from the request, so aliases are compared if no name matches. */
  private findCandidate(candidates: readonly Candidate[], model: string | undefined): Candidate | undefined {
    if (model === undefined) return undefined;
    return (
      candidates.find(({ entry }) => entry.model === model) ??
      candidates.find(({ entry }) => this.resolveModel(entry.model) === this.resolveModel(model))
    );
  }
}

/** Returns true if the request continues a conversation, even one that the node has forgotten. */
const isContinuation = ({ first_turn: isFirstTurn, continues = [] }: Conversation = {}): boolean =>
  isFirstTurn === false || continues.length > 0;
