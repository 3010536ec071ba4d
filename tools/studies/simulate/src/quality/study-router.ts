/** One simulated gateway and its node. It uses the node's priors and routing pipeline, without HTTP or storage. */
import {
  addStatistics,
  noOwnStatistics,
  type OwnBucket,
  type OwnStatistics,
  type Prior,
  priorOf,
  priorOptionsSchema,
  type RoundEvidence,
  statisticsOf,
} from '@secagg/priors';
import { catalogueOf } from '@secagg/priors/internal/catalogue';
import { groupBy } from '@secagg/priors/internal/helpers';
import { type FleetAdvice, type Priors, RoutingPipeline } from '@secagg/routing';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { type Uniform } from '@secagg/test-support/random';
import { type Period, type Routed } from './billed-router';
import { type RequestBatch } from './request-batch';
import { type Prompt } from '@secagg/sandbox/quality/workload';

export const PRIOR_OPTIONS = priorOptionsSchema.parse({});

/** Everything that a node has learned: exact statistics of its own requests, and the fleet's rounds. */
export class Knowledge {
  readonly rounds: RoundEvidence[] = [];
  private readonly buckets = new Map<string, OwnBucket[]>();

  addRequests(batch: RequestBatch, timeMs: number): void {
    const sums = new Map<string, OwnStatistics>();
    for (const { observation, count } of batch) {
      const key = joinKey(observation.model, observation.task);
      sums.set(key, addStatistics(sums.get(key) ?? noOwnStatistics, statisticsOf(observation), count));
    }
    for (const [key, statistics] of sums) this.buckets.set(key, [...this.readBuckets(key), { timeMs, statistics }]);
  }

  /** Returns the private priors of the pairs in the rounds and in the requests. Each is computed when first used. */
  computePriors(nowMs: number): Priors {
    const { rounds, readBuckets } = this;
    const listed = rounds.flatMap(({ source }) => (source.kind === 'sums' ? source.layout.keys : []));
    const keys = [...new Set([...listed, ...this.buckets.keys()])].sort();
    const catalogue = catalogueOf(keys, { rounds, own: readBuckets, nowMs }, PRIOR_OPTIONS);
    const priors = new Map<string, Prior>();
    return {
      get: (key) => {
        if (!priors.has(key) && catalogue.others.has(key))
          priors.set(
            key,
            priorOf(key, { rounds, own: readBuckets(key), nowMs, isListed: true, catalogue }, PRIOR_OPTIONS),
          );
        return priors.get(key);
      },
    };
  }

  private readonly readBuckets = (key: string): readonly OwnBucket[] => this.buckets.get(key) ?? [];
}

const sortedByList = new WeakMap<readonly Prompt[], number[][]>();

/** Returns the indices of each task's prompts, sorted by size. */
function sortByTaskAndSize(prompts: readonly Prompt[]): number[][] {
  const cached = sortedByList.get(prompts);
  if (cached) return cached;
  const byTask = groupBy(prompts.keys(), (i) => prompts[i].task);
  const sorted = [...byTask.values()].map((indices) =>
    indices.sort((a, b) => prompts[a].inputTokens - prompts[b].inputTokens),
  );
  sortedByList.set(prompts, sorted);
  return sorted;
}

/** Routes prompts with fixed priors. */
export class StudyRouter {
  /** The caller decides which requests are scored, so this pipeline scores every request that allows it. */
  private readonly pipeline: RoutingPipeline;

  constructor(
    private readonly period: Period,
    private readonly random: Uniform,
    fleetAdvice?: FleetAdvice,
  ) {
    this.pipeline = new RoutingPipeline({ hash: (text) => text, scoredShare: 1, fleetAdvice });
  }

  /** Routes one request. The coin of a trial request is uniform over the scored requests. */
  route({ task, inputTokens }: Prompt, isScored: boolean): Routed {
    const { request: shared, priors, published } = this.period;
    // Reusing the object is several times faster than copying it.
    const request = Object.assign(shared, { task, input_tokens: inputTokens, can_score: isScored });
    const { answer, trialCoin } = this.pipeline.decide(request, { priors, nowMs: 0, random: this.random }, published);
    return { model: answer.best, isScored, trialCoin };
  }

  /**
   * Returns the same models as `route` for unscored requests, with far fewer calls.
   *
   * Within a task, every candidate's utility is linear in 1 / (input tokens + typical output tokens), and the margin for
   * leaving the default model is constant. If two sizes of prompt get the same ranking, all sizes between them therefore
   * get it too. With a veto this is an approximation, because the fleet's choice may be accepted only in between.
   */
  routeUnscored(prompts: readonly Prompt[]): string[] {
    const chosen = new Array<string>(prompts.length);
    for (const indices of sortByTaskAndSize(prompts)) {
      const choose = (at: number): string => (chosen[indices[at]] ??= this.route(prompts[indices[at]], false).model);
      const fill = (low: number, high: number): void => {
        if (choose(low) === choose(high)) for (let at = low + 1; at < high; at++) chosen[indices[at]] = choose(low);
        else if (high - low > 1) {
          fill(low, (low + high) >> 1);
          fill((low + high) >> 1, high);
        }
      };
      fill(0, indices.length - 1);
    }
    return chosen;
  }
}
