/** A simulated gateway with a seeded generator and its own clock. */
import { createHmac } from 'node:crypto';
import { indexPriors, noOwnStatistics, type Prior, priorOf, priorOptionsSchema } from '@secagg/priors';
import { uniform } from '@secagg/test-support/random';
import {
  type CallOutcome,
  type FailureCause,
  type OutageFailures,
  type RouteAnswer,
  type RouteRequest,
  routeRequestSchema,
  type RoutingContext,
  type RoutingOptions,
  RoutingPipeline,
} from '../src';

const START_MS = Date.UTC(2026, 0, 1);
export const TASKS = ['code', 'writing'];
export const LATENCY_MS = 500;

export const hash = (text: string): string => createHmac('sha256', 'test key').update(text).digest('base64');

/** Returns the priors of a model that has succeeded at this rate in `count` calls for each task. */
export function createPriors(model: string, successRate: number, count = 10_000): Prior[] {
  const own = [{ timeMs: START_MS, statistics: { ...noOwnStatistics, count, successes: successRate * count } }];
  const evidence = { rounds: [], own, nowMs: START_MS, isListed: true };
  return TASKS.map((task) => priorOf(`${model}:${task}`, evidence, priorOptionsSchema.parse(undefined)));
}

const DEFAULT_PRIORS = [...createPriors('first', 0.98), ...createPriors('second', 0.95), ...createPriors('third', 0.9)];

export class Gateway {
  readonly pipeline: RoutingPipeline;
  readonly random: () => number;
  readonly outageFailures: OutageFailures[] = [];
  priors = indexPriors(DEFAULT_PRIORS);
  nowMs = START_MS;

  constructor(seed = 1, options: Partial<RoutingOptions> = {}) {
    this.random = uniform(seed);
    const onOutageFailures = (failures: OutageFailures[]) => this.outageFailures.push(...failures);
    this.pipeline = new RoutingPipeline({ hash, onOutageFailures, ...options });
  }

  get context(): RoutingContext {
    return { priors: this.priors, nowMs: this.nowMs, random: this.random };
  }

  route(fields: Partial<RouteRequest> = {}): RouteAnswer {
    const request = routeRequestSchema.parse({ task: 'code', candidates: ['third', 'second', 'first'], ...fields });
    return this.pipeline.route(request, this.context);
  }

  /** Lets a call take its time, and reports it `count` times in sequence. */
  report(model: string, failure: FailureCause | undefined, fields: Partial<CallOutcome> = {}, count = 1): void {
    for (let i = 0; i < count; i++) {
      this.nowMs += LATENCY_MS;
      const call = { model, task: 'code', failure, latencyMs: LATENCY_MS, endedAtMs: this.nowMs, isInPriors: true };
      this.pipeline.record([{ ...call, ...fields }], this.context);
    }
  }

  /** Routes and reports one call for a random task. Only the model `first` ever fails. */
  call(failureRate: number, caller?: string): RouteAnswer & { readonly hasFailed: boolean } {
    const task = TASKS[Math.floor(this.random() * TASKS.length)];
    const answer = this.route({ task, caller });
    const hasFailed = answer.best === 'first' && this.random() < failureRate;
    this.report(answer.best, hasFailed ? 'error' : undefined, { task, caller });
    return { ...answer, hasFailed };
  }

  /** Reports a call to `first` that the caller abandoned, or that is still waiting. */
  reportSilence(waitedMs: number, fields: Partial<CallOutcome> = {}, isPending = false): void {
    // The wait elapses before the report, so that consecutive calls do not overlap.
    this.nowMs += isPending ? 0 : waitedMs;
    const silence = { waitedMs, isPending };
    this.report('first', 'error', { latencyMs: waitedMs, isInPriors: false, silence, ...fields });
  }

  /** Returns one of `count` callers at random, or undefined if `count` is 0. */
  drawCaller(count: number): string | undefined {
    return count === 0 ? undefined : `key-${Math.floor(this.random() * count)}`;
  }

  getHealth(model = 'first') {
    return this.pipeline.getStatus(this.nowMs).models.find((entry) => entry.model === model);
  }
}
