/** The routing pipeline: take a snapshot of the state, apply the rules to it, and commit the decision. */
import { type PublishedPriors } from '@secagg/priors';
import { drawTrial, SCORED_SHARE } from '@secagg/priors/internal/trial/draw';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { AffinityTable, type AnsweredTurn, type KeyedHash } from './conversation/affinity';
import { SpendingCeiling } from './cost/ceiling';
import { matchCandidateNames } from './decide/candidate-names';
import { commit } from './decide/commit';
import { decide } from './decide/decide';
import { type Draw } from './decide/exploration';
import { type RoutingContext, type RoutingState, takeSnapshot } from './decide/snapshot';
import { HealthTracker, type Priors } from './health/health';
import { type CallOutcome, type OutageFailures } from './health/outcomes';
import { RetrySchedule } from './health/retries';
import { DecisionLog, MAX_DECISIONS } from './report/decision-log';
import {
  type FleetAdvice,
  type ParsedRequest,
  type RouteAnswer,
  type RoutingDecision,
  type RoutingStatus,
} from './schemas';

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
  private readonly state: RoutingState;
  private readonly decisions = new DecisionLog();
  private readonly scoredShare: number;

  constructor(options: RoutingOptions) {
    const { hash, resolveModel = (model) => model, maxCostRatio } = options;
    const { affinityTtlHours = DEFAULT_AFFINITY_TTL_HOURS, affinityEntries = DEFAULT_AFFINITY_ENTRIES } = options;
    const retries = new RetrySchedule(resolveModel);
    this.scoredShare = options.scoredShare ?? SCORED_SHARE;
    this.ceiling = maxCostRatio === undefined ? undefined : new SpendingCeiling(maxCostRatio);
    this.state = {
      affinity: new AffinityTable(hash, affinityTtlHours * HOUR_MS, affinityEntries),
      health: new HealthTracker(hash, options.onOutageFailures ?? (() => undefined), retries),
      retries,
      ceiling: this.ceiling,
      isPreview: options.preview ?? false,
      fleetAdvice: options.fleetAdvice,
      hash,
      resolveModel,
    };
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
    const { taken } = request;
    // The trial draws first, so that not even the order of the random numbers depends on private state.
    const trial =
      context.trial ??
      drawTrial(request, random, {
        published,
        scoredShare: this.scoredShare,
        maxCostRatio: this.ceiling?.ratio,
        resolveModel: this.state.resolveModel,
      });
    const snapshot = takeSnapshot(this.state, request, context);
    const choice = decide(snapshot, { trial, random });
    if (!snapshot.isShadow) commit(this.state, snapshot, choice);
    this.decisions.add(snapshot, choice);

    const { order, reason, explanation } = choice;
    const { isComparable, draw } = choice.exploration;
    // The scorer created these entries for this request, so modifying them is safe. Copying them is much slower.
    for (const { entry, breaker } of order) if (breaker) entry.health = breaker.getHealth(nowMs);
    const ranking = order.map(({ entry }) => entry);
    if (reason === 'probe') ranking[0].health = 'probing';
    const [best, ...fallbacks] = ranking.map(({ model }) => model);
    const answer = {
      ranking,
      best,
      reason,
      explanation,
      score_requested: trial.isScored,
      fallbacks,
      ...(taken !== undefined && { agrees: taken === best }),
    };
    return { answer, isEligible: trial.isEligible, trialCoin: trial.trialCoin, isComparable, draw };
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
    this.state.health.record(outcomes, findPriors, nowMs);
  }

  /** Binds a conversation and its response ids to the model that answered. */
  recordAnswer(turn: AnsweredTurn, nowMs: number): void {
    this.state.affinity.recordAnswer(turn, nowMs);
  }

  getStatus(nowMs: number): RoutingStatus {
    return {
      models: this.state.health.getStatus(nowMs),
      decisions: { ...this.decisions.byReason },
      conversation_switches: this.decisions.conversationSwitches,
      affinity_entries: this.state.affinity.size,
      late_reports: this.state.health.lateReports,
    };
  }

  /** Returns up to 200 of the latest decisions, newest first. */
  listDecisions(limit = MAX_DECISIONS): RoutingDecision[] {
    return this.decisions.list(limit);
  }
}
