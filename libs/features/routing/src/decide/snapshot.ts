/** The first step of a decision: reads everything that the rules need to know about one request. */
import { type Random } from '@secagg/priors';
import { type TrialDraw } from '@secagg/priors/internal/trial/draw';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { type AffinityLookup, type AffinityTable, type KeyedHash } from '../conversation/affinity';
import { chooseHome } from '../conversation/failover';
import { type Quote } from '../cost/bills';
import { type SpendingCeiling } from '../cost/ceiling';
import { openBudget, type RequestBudget } from '../cost/request-budget';
import { type HealthTracker, type Priors } from '../health/health';
import { type FindPrior, type RequestRetries, type RetryPlan, type RetrySchedule } from '../health/retries';
import { type FleetAdvice, type ParsedRequest } from '../schemas';
import { type Scores } from '../score/assessment';
import { scoreWithAdvice } from '../score/scoring';
import { type Row } from './row';

/** The priors, the time and the randomness that you supply with each call to the pipeline. */
export interface RoutingContext {
  /** Priors by `model:task`, with model names as returned by `resolveModel`. */
  readonly priors: Priors;
  readonly nowMs: number;
  /** Selects the requests to score, and the models to explore. Callers must not be able to predict it. */
  readonly random: Random;
  /** @internal What the node has learned from bills. */
  readonly quote?: Quote | undefined;
  /** @internal Version 0.4 passed these two parts of `quote` separately. */
  readonly forecasts?: Quote['forecasts'] | undefined;
  /** @internal */
  readonly defaultCost?: Quote['defaultCost'];
  /** @internal The draw that the node's core has made. Without it, the pipeline makes its own draw. */
  readonly trial?: TrialDraw | undefined;
  /** @internal The model that the node's comparisons recommend instead of the request's default model. */
  readonly recommended?: string | undefined;
}

/** The state and the settings that all requests share. */
export interface RoutingState {
  readonly affinity: AffinityTable;
  readonly health: HealthTracker;
  readonly retries: RetrySchedule;
  readonly ceiling: SpendingCeiling | undefined;
  readonly isPreview: boolean;
  readonly fleetAdvice: FleetAdvice | undefined;
  readonly hash: KeyedHash;
  readonly resolveModel: (candidate: string) => string;
}

/** Facts that are costly and rarely needed are functions. None of them changes the state. */
export interface Snapshot {
  readonly request: ParsedRequest;
  /** The keyed hash of the request's caller. */
  readonly caller: string | undefined;
  readonly nowMs: number;
  readonly isShadow: boolean;
  /** One row per candidate, in the scorer's order. */
  readonly rows: readonly Row[];
  readonly scores: Scores;
  readonly budget: Pick<RequestBudget, 'allows' | 'compareCosts'> | undefined;
  /** The default model, if it is a candidate. */
  readonly defaultRow: Row | undefined;
  /** The model that replaces the default model, if it is a candidate and there is no preview. */
  readonly recommendedRow: Row | undefined;
  /** True if a preview holds the request on the default model. */
  readonly isPreview: boolean;
  /** True if the ceiling needs the default model's bill for this kind of request. */
  readonly needsDefaultBill: boolean;
  /** Defined if the request belongs to a known conversation. */
  readonly ongoing: Ongoing | undefined;
  readonly planRetry: () => RetryPlan;
  /** Returns the best healthy model if costs counted this many times as much. A weight of 1 means no ceiling. */
  readonly findBest: (costWeight: number) => string;
}

interface Ongoing {
  /** The conversation's model, if it is a candidate. */
  readonly current: Row | undefined;
  /** True if the ceiling requires the conversation to leave its model. */
  readonly isTooCostly: boolean;
  /** The model that the conversation had to leave, if it may return. */
  readonly home: Row | undefined;
}

/** Only `commit` receives the parts that can write. */
export interface WritableSnapshot extends Snapshot {
  readonly budget: RequestBudget | undefined;
  readonly lookup: AffinityLookup | undefined;
  readonly retries: RequestRetries;
}

export function takeSnapshot(state: RoutingState, request: ParsedRequest, context: RoutingContext): WritableSnapshot {
  const { health, ceiling, resolveModel } = state;
  const { priors, nowMs, random } = context;
  const quote: Partial<Quote> = context.quote ?? context;
  const { task, conversation, default_model: defaultModel } = request;
  const caller = request.caller === undefined ? undefined : state.hash(request.caller);
  const findStored: FindPrior = (model) => priors.get(joinKey(resolveModel(model), task));
  const retries = state.retries.prepare(request.candidates, task, findStored, nowMs);
  const score = (scored: ParsedRequest, findPrior: FindPrior, costWeight: number | undefined): Scores =>
    scoreWithAdvice(
      scored,
      findPrior,
      random,
      state.fleetAdvice,
      quote.forecasts,
      costWeight,
      (ceiling?.ratio ?? 1) < 1,
    );

  const scores = score(request, retries.findPrior, ceiling?.costWeight);
  const budget = ceiling && openBudget(ceiling, request, scores.assessments, quote, nowMs);
  const rows = scores.ranking.map((entry): Row => {
    const { model } = entry;
    const circuit = health.findCircuit(resolveModel(model));
    const breaker = circuit?.findOpenBreaker(caller, nowMs);
    return {
      model,
      entry,
      breaker,
      wasInUse: breaker !== undefined && circuit?.wasInUse(breaker) === true,
      failsForCallerOnly: breaker !== undefined && breaker !== circuit?.findOpenBreaker(undefined, nowMs),
      isAffordable: budget?.allows(model, 'route') ?? true,
    };
  });
  // A report may name a model differently from the request, so aliases are compared if no name matches.
  const findRow = (name: string): Row | undefined =>
    rows.find(({ model }) => model === name) ?? rows.find(({ model }) => resolveModel(model) === resolveModel(name));

  const isShadow = request.taken !== undefined;
  const defaultRow = rows.find(({ model }) => model === defaultModel);
  const isPreview = state.isPreview && !isShadow && defaultRow !== undefined;
  const lookup = conversation && state.affinity.lookUp(request.caller, conversation, nowMs, task);
  let ongoing: Ongoing | undefined;
  if (lookup?.model !== undefined) {
    const exempt = isPreview ? defaultRow : undefined;
    const current = findRow(lookup.model);
    const isOverdrawn = current && current !== exempt && budget?.allows(current.model, 'continue') === false;
    const failback = lookup.failback;
    const home = failback && chooseHome(failback, findRow(failback.home), current, request.input_tokens);
    const isTooCostly = isOverdrawn === true && lookup.isMovable();
    ongoing = { current, isTooCostly, home: home?.isAffordable || home === exempt ? home : undefined };
  }
  const canMeasure = budget !== undefined && !isShadow && !ongoing && defaultRow !== undefined && !defaultRow.breaker;

  return {
    request,
    caller,
    nowMs,
    isShadow,
    rows,
    scores,
    budget,
    defaultRow,
    recommendedRow: state.isPreview || context.recommended === undefined ? undefined : findRow(context.recommended),
    isPreview,
    needsDefaultBill: canMeasure && quote.measuresDefault === true,
    ongoing,
    lookup,
    retries,
    planRetry: () =>
      retries.plan({
        caller,
        defaultModel,
        isBlocked: (model) => findRow(model)?.failsForCallerOnly === true,
        findBest: (find) => score({ ...request, exploration: 'mean' }, find, ceiling?.costWeight).ranking[0].model,
      }),
    findBest: (costWeight) => {
      const { ranking } = score(request, retries.findPrior, costWeight === 1 ? undefined : costWeight);
      return (ranking.find(({ model }) => !findRow(model)?.breaker) ?? ranking[0]).model;
    },
  };
}
