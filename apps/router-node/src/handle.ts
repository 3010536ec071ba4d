/** The node's API for code in the same process. This file is part of the package's published declarations. */
import {
  type IngestAnswer,
  type PublishedSignal,
  type RequestRank,
  type RequestRankAnswer,
  type RouterNodeStatus,
} from '@secagg/client';
import { type ServiceHandle } from '@secagg/host';
import { type RewardObservation } from '@secagg/schema';

/** A quality score for a request that is reported separately. */
export interface Score {
  /** The `id` of an observation, LiteLLM's call id, or a response id. */
  readonly id: string;
  /** From 0 to 1. */
  readonly quality: number;
}

export interface ObserveOptions {
  /** Whether one invalid observation rejects the whole batch, with the error code `invalid`. */
  readonly atomic?: boolean;
  /** Identifies the batch, so that a repeated call counts it only once. */
  readonly idempotencyKey?: string;
}

/**
 * A running node. Each call runs the handler of the HTTP route that it names, without the network, so it has the same
 * validation, durability and metrics. A failed call rejects with an error whose `code` is the route's problem code, or
 * `unavailable` after the node has closed.
 */
export interface RouterNode extends ServiceHandle {
  /**
   * Reports the outcome of up to 10,000 requests (`POST /v1/observations`). Resolves once the valid observations are on
   * disk. Invalid observations are listed in `rejected` instead of causing an error.
   * @example
   * ```ts
   * await node.observe({ id: 'request-1', model: 'gpt-4o', task: 'code', success: true, latency_s: 1.2 });
   * ```
   */
  observe(
    observations: RewardObservation | readonly RewardObservation[],
    options?: ObserveOptions,
  ): Promise<IngestAnswer>;
  /**
   * Reports quality scores that became known after their requests (`POST /v1/scores`).
   * @example
   * ```ts
   * await node.score({ id: 'request-1', quality: 0.9 });
   * ```
   */
  score(scores: Score | readonly Score[]): Promise<IngestAnswer>;
  /**
   * Returns the candidate models in the order that you should try them (`POST /v1/rank`).
   * @example
   * ```ts
   * const { ranking } = await node.rank({ task: 'code', candidates: ['gpt-4o', 'llama3:70b'] });
   * console.log(ranking[0].model);
   * ```
   */
  rank(request: RequestRank): Promise<RequestRankAnswer>;
  /** Reports calls in LiteLLM's `StandardLoggingPayload` format (`POST /v1/ingest/litellm`). */
  reportLitellm(payloads: object | readonly object[]): Promise<IngestAnswer>;
  /** Returns the fleet's latest verified result, or undefined if there is none yet (`GET /v1/signal`). */
  signal(): Promise<PublishedSignal | undefined>;
  /** Returns the state of the node's observations, rounds and privacy budget (`GET /v1/status`). */
  status(): Promise<RouterNodeStatus>;
}
