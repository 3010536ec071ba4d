/** Takes one request through the steps of routing: arrange the candidates, select one, explore, and commit. */
import { type Random } from '@secagg/priors';
import { type TrialDraw } from '@secagg/priors/internal';
import { joinKey } from '@secagg/schema';
import { type AffinityLookup, type AffinityTable } from '../conversation/affinity';
import { type Quote } from '../cost/bills';
import { type SpendingCeiling } from '../cost/ceiling';
import { estimateCosts } from '../cost/cost';
import { listCompared } from '../report/decision-log';
import { chooseHome } from '../conversation/detour';
import { type Draw, drawModel, moveToFront } from './exploration';
import { type HealthTracker, type Priors } from '../health/health';
import { RequestBudget } from '../cost/request-budget';
import { type FindPrior, type RequestRetries, type RetrySchedule } from '../health/retries';
import { type Conversation, type FleetAdvice, type ParsedRequest, type RouteEntry, type RouteReason } from '../schemas';
import { hasCustomScore, scoreCandidates, type ScoredCandidates } from '../score/scoring';
import { type Candidate, selectCandidate, type Selection } from './rules';

/** The priors, the time and the randomness that you supply with each call to the pipeline. */
export interface RoutingContext {
  /** Priors by `model:task`, with model names as returned by `resolveModel`. */
  readonly priors: Priors;
  readonly nowMs: number;
  /** Selects the requests to score, and the models to explore. Callers must not be able to predict it. */
  readonly random: Random;
  /** @internal What the node has learned from bills. */
  readonly quote?: Quote | undefined;
  /** @internal The draw that the node's core has made. Without it, the pipeline makes its own draw. */
  readonly trial?: TrialDraw | undefined;
}

/** The state and the settings that all requests share. */
export interface RoutingState {
  readonly affinity: AffinityTable;
  readonly health: HealthTracker;
  readonly retries: RetrySchedule;
  readonly ceiling: SpendingCeiling | undefined;
  readonly isPreview: boolean;
  readonly fleetAdvice: FleetAdvice | undefined;
  readonly resolveModel: (candidate: string) => string;
}

interface Exploration {
  /** The model that the trial or the node's own exploration has drawn. */
  readonly model: string | undefined;
  readonly isComparable: boolean;
  readonly draw: Draw | undefined;
}

export class RequestRouter {
  private readonly isShadow: boolean;
  private readonly retries: RequestRetries;
  private readonly scored: ScoredCandidates;
  private readonly budget: RequestBudget | undefined;
  /** The candidates in order of preference, regardless of the ceiling. */
  private readonly preferred: readonly Candidate[];
  /** The candidates in the order that the ceiling and a preview allow. */
  private readonly candidates: readonly Candidate[];
  /** The choice for a new request, apart from exploration and a preview. */
  private readonly usual: Candidate;
  /** The default model, if it is a candidate. */
  private readonly baseline: Candidate | undefined;
  /** The default model, if a preview holds the request on it. */
  private readonly held: Candidate | undefined;
  /** The default model, if the ceiling needs its bill for this kind of request. */
  private readonly measured: Candidate | undefined;
  private readonly lookup: AffinityLookup | undefined;
  /** The model that the conversation uses, and whether the ceiling requires the conversation to leave it. */
  private readonly current: Candidate | undefined;
  private readonly isTooCostly: boolean;

  /** @param caller the keyed hash of the request's caller */
  constructor(
    private readonly state: RoutingState,
    private readonly request: ParsedRequest,
    private readonly context: RoutingContext,
    private readonly caller: string | undefined,
    private readonly trial: TrialDraw,
  ) {
    const { task, conversation } = request;
    this.isShadow = request.taken !== undefined;
    const findPrior = (model: string) => context.priors.get(joinKey(state.resolveModel(model), task));
    this.retries = state.retries.prepare(request.candidates, task, findPrior, context.nowMs);
    this.scored = this.score(request, this.retries.findPrior, state.ceiling?.costWeight);
    this.preferred = this.scored.ranking.map((entry) => this.checkHealth(entry));

    this.budget = this.openBudget();
    const arranged = this.budget?.arrange(this.preferred) ?? this.preferred;
    const baseline = (this.baseline = arranged.find(({ entry }) => entry.model === request.default_model));
    this.lookup = conversation && state.affinity.lookUp(request.caller, conversation, context.nowMs, task);
    const mayMeasure = this.budget && !this.isShadow && !baseline?.breaker && this.lookup?.model === undefined;
    this.measured = mayMeasure && context.quote?.measuresDefault ? baseline : undefined;
    this.usual = this.measured ?? arranged.find(({ breaker }) => !breaker) ?? arranged[0];
    const held = (this.held = state.isPreview && !this.isShadow ? baseline : undefined);
    const first = held ?? this.measured;
    this.candidates = first ? [first, ...arranged.filter((candidate) => candidate !== first)] : arranged;

    const current = (this.current = this.findCandidate(this.lookup?.model));
    const isOverdrawn = current && current !== held && this.budget?.allows(current.entry.model, 'continue') === false;
    this.isTooCostly = Boolean(isOverdrawn && this.lookup?.isMovable());
  }

  /** Returns the final order of the candidates. Unless the request is a shadow request, it also updates the state. */
  route(): Selection & Omit<Exploration, 'model'> {
    const routed = this.select();
    const { model, isComparable, draw } = this.explore(routed.reason);
    const { order, reason } = model === undefined ? routed : moveToFront(routed, model);
    if (!this.isShadow) this.commit(order[0], reason, model !== undefined);
    return { order, reason, isComparable, draw };
  }

  /** Returns the entry for the decision log. */
  describe({ order: [chosen], reason }: Selection, ranking: readonly RouteEntry[]) {
    const { request, candidates, lookup } = this;
    const hasStayed = chosen === this.current || this.isDetour(chosen) || chosen.entry.model === lookup?.wayBack?.home;
    return {
      task: request.task,
      model: chosen.entry.model,
      reason,
      top_ranked: this.preferred[0].entry.model,
      candidates: candidates.length,
      unhealthy: candidates.filter(({ breaker }) => breaker).map(({ entry }) => entry.model),
      switched_from: hasStayed ? null : (lookup?.model ?? null),
      compared: listCompared(ranking, request.default_model),
      shadow: this.isShadow,
    };
  }

  /** Applies affinity and health. */
  private select(): Selection {
    const { candidates, current, held, trial } = this;
    const mayProbe = !this.isShadow && trial.trialModel === undefined;
    const mayLeave = !held || trial.isScored;
    const way = this.lookup?.wayBack;
    const home = way && chooseHome(way, this.findCandidate(way.home), current, this.request.input_tokens);
    return selectCandidate(candidates, {
      current: this.isTooCostly ? undefined : current,
      home: home?.isAffordable || home === held ? home : undefined,
      claimRetry: () => (mayProbe && mayLeave ? this.claimRetry() : undefined),
      claimProbe: (breaker) =>
        mayProbe && (mayLeave || breaker === held.breaker) && breaker.claimProbe(this.caller, this.context.nowMs),
      isDefault:
        held !== undefined ||
        (candidates[0] === this.preferred[0] ? this.scored.isDefault : this.measured !== undefined),
    });
  }

  private explore(reason: RouteReason): Exploration {
    const { request, baseline } = this;
    const { isScored, scoredShare, trialTable, trialModel } = this.trial;
    const { listProspects } = this.scored;
    const isNew = this.lookup?.model === undefined && !isContinuation(request.conversation);
    const mayExplore = isNew && listProspects && isByRank(reason);
    const isComparable = Boolean(
      mayExplore && request.can_score && !this.isShadow && baseline && this.isOpen(baseline),
    );
    if (!isScored || !mayExplore) return { model: trialModel, isComparable, draw: undefined };

    const compared = { routed: this.usual.entry.model, baseline: isComparable ? request.default_model : undefined };
    const isOpen = (model: string): boolean => this.isOpen(this.findCandidate(model) as Candidate);
    const table = drawModel(listProspects(), { ...compared, isOpen, trialTable, trialModel }, this.context.random);
    const findRouted = (costWeight: number): number => {
      // A weight of 1 stands for routing without a ceiling.
      const { ranking } = this.score(request, this.retries.findPrior, costWeight === 1 ? undefined : costWeight);
      return request.candidates.indexOf(
        (ranking.find((entry) => !this.checkHealth(entry).breaker) ?? ranking[0]).model,
      );
    };
    const draw = isComparable ? { ...table, scoredShare, isPreview: this.state.isPreview, findRouted } : undefined;
    return { model: request.candidates[table.drawn], isComparable, draw };
  }

  private commit(chosen: Candidate, reason: RouteReason, isDrawn: boolean): void {
    const { model } = chosen.entry;
    const [first] = this.candidates;
    const isLaterTurn = chosen === this.current;
    if (!this.isDetour(chosen)) {
      if (this.isTooCostly && !isLaterTurn) this.lookup?.relocate(model);
      else this.lookup?.bind(model, { model: first.entry.model, isHealthy: !first.breaker });
    }
    // A preview charges the ceiling as if it were routing, so that it shows what routing would do under that ceiling.
    const booked = chosen === this.held && !isDrawn ? this.usual : chosen;
    // A custom score ignores the shadow price, so its unmet demand would raise that price without limit.
    const followsPrice = isByRank(reason) && !hasCustomScore(this.request) && !this.measured;
    this.budget?.book(booked.entry.model, followsPrice ? this.preferred : [], isLaterTurn);
    this.retries.noteChosen(model, this.caller);
    if (!chosen.breaker) this.state.health.useCircuit(this.state.resolveModel(model)).noteChosen(this.context.nowMs);
  }

  /** A trial request ignores the conversation's model, but must not move the conversation. */
  private isDetour(chosen: Candidate): boolean {
    return this.trial.trialModel !== undefined && this.lookup?.model !== undefined && chosen !== this.current;
  }

  /** Returns true if the node's own exploration may draw the candidate. */
  private isOpen(candidate: Candidate): boolean {
    if (candidate.breaker) return false;
    if (candidate === this.usual || candidate === this.held) return true;
    return this.budget?.allows(candidate.entry.model, candidate === this.baseline ? 'continue' : 'explore') !== false;
  }

  private score(request: ParsedRequest, findPrior: FindPrior, costWeight: number | undefined): ScoredCandidates {
    const { random, quote } = this.context;
    return scoreCandidates(request, findPrior, random, this.state.fleetAdvice, quote?.forecasts, costWeight);
  }

  /** Returns undefined if there is no ceiling, or no default model to compare with. */
  private openBudget(): RequestBudget | undefined {
    const { request, context, state } = this;
    const model = request.default_model;
    if (!state.ceiling || model === undefined) return undefined;
    const costs = new Map(request.candidates.map((name, i) => [name, this.scored.costs[i]]));
    const cost =
      context.quote?.defaultCost ?? costs.get(model) ?? estimateCosts({ ...request, candidates: [model] }, [])[0];
    return new RequestBudget(state.ceiling, costs, { model, cost }, context.nowMs, context.quote?.unbilled);
  }

  private checkHealth(entry: RouteEntry): Candidate {
    const circuit = this.state.health.findCircuit(this.state.resolveModel(entry.model));
    const breaker = circuit?.findOpenBreaker(this.caller, this.context.nowMs);
    const wasInUse = breaker !== undefined && circuit?.wasInUse(breaker) === true;
    return { entry, breaker, wasInUse, isAffordable: true };
  }

  private claimRetry(): Candidate | undefined {
    const { request, caller } = this;
    const { health, resolveModel, ceiling } = this.state;
    const { nowMs } = this.context;
    const findBest = (findPrior: FindPrior): string =>
      this.score({ ...request, exploration: 'mean' }, findPrior, ceiling?.costWeight).ranking[0].model;
    const isBlocked = (name: string): boolean => {
      const circuit = health.findCircuit(resolveModel(name));
      const breaker = circuit?.findOpenBreaker(caller, nowMs);
      return breaker !== undefined && breaker !== circuit?.findOpenBreaker(undefined, nowMs);
    };
    const model = this.retries.claim({ caller, defaultModel: request.default_model, isBlocked, findBest });
    if (model === undefined) return undefined;
    // If the model's breaker is open, the breaker sends the probes. It does so only for a model that is in use.
    health.useCircuit(resolveModel(model)).noteChosen(nowMs);
    return this.candidates.find(
      ({ entry, breaker, isAffordable }) => entry.model === model && !breaker && isAffordable,
    );
  }

  /** A report may name a model differently from the request, so aliases are compared if no name matches. */
  private findCandidate(model: string | undefined): Candidate | undefined {
    if (model === undefined) return undefined;
    const { resolveModel } = this.state;
    return (
      this.candidates.find(({ entry }) => entry.model === model) ??
      this.candidates.find(({ entry }) => resolveModel(entry.model) === resolveModel(model))
    );
  }
}

const isByRank = (reason: RouteReason): boolean => reason === 'ranked' || reason === 'default';

/** Returns true if the request continues a conversation, even one that the node has forgotten. */
const isContinuation = ({ first_turn: isFirstTurn, continues = [] }: Conversation = {}): boolean =>
  isFirstTurn === false || continues.length > 0;
