/** The node's API for code in the same process. This file is part of the package's published declarations. */
import {
  type IngestAnswer,
  type PublishedSignal,
  type RequestRank,
  type RequestRankAnswer,
  type RouterNodeStatus,
  type SignalReceipt,
  type VectorRound,
  type VectorSubmission,
} from '@secagg/client';
import { type ServiceHandle } from '@secagg/host/service-types';
import { type RequestSignal, type RewardObservation } from '@secagg/schema';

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

/** A ranking, with a method that reports its outcome. */
export interface Ranking extends RequestRankAnswer {
  /**
   * Reports one attempt of the ranked request, with the ranking's task and id. `model` defaults to `best`. Call it
   * again for each fallback.
   */
  observe(
    outcome: Omit<RewardObservation, 'model' | 'task' | 'ranking_id' | 'fallback_of'> & { readonly model?: string },
  ): Promise<IngestAnswer>;
}

export interface VectorOptions {
  /** The last round whose result you have used. In a loop, pass the previous result's `round`. */
  readonly after?: number | undefined;
  /** The L2 norm to which you clipped each example. It is required with the privacy unit `example`. */
  readonly exampleBound?: number | undefined;
  /** Cancels the call. A vector that the node has already stored stays queued. */
  readonly signal?: AbortSignal | undefined;
}

/** The verified, noisy result of a vector round. */
export interface VectorResult extends VectorRound {
  readonly sum: Float64Array;
  /** The sum divided by `participants`. */
  readonly mean: Float64Array;
}

export type VectorValues = Float32Array | Float64Array | readonly number[];

/**
 * Secure sums of vectors (docs/features/vectors.md). A call that is waiting when the node closes fails with
 * `unavailable`.
 */
export interface NodeVectors {
  /**
   * Submits a vector, and waits for the first result above `after` without a time limit.
   * @throws the errors of {@link submit} and {@link result}
   * @example
   * ```ts
   * const { mean, standard_error } = await node.vectors.aggregate(new Float32Array(10_000).fill(0.001));
   * ```
   */
  aggregate(
    values: VectorValues,
    options?: VectorOptions,
  ): Promise<VectorResult & { readonly submission: VectorSubmission }>;
  /**
   * Stores a vector durably for the next round. `after` defaults to the latest round that has started.
   * @throws `invalid` for a wrong length, NaN or an infinity, `policy` if the node or its cluster does not accept
   * vectors, or `unavailable` if the node has not reached the coordinator yet
   */
  submit(values: VectorValues, options?: VectorOptions): Promise<VectorSubmission>;
  /**
   * Returns the first result above round `after`, or the latest result if `after` is omitted.
   * @returns undefined if there is no such result within `waitMs`, which defaults to 0 and may be `Infinity`
   * @throws `policy` if honest nodes could not have produced the sum
   */
  result(options?: VectorOptions & { readonly waitMs?: number }): Promise<VectorResult | undefined>;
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
   * Returns the candidate models in the order that you should try them (`POST /v1/rank`). Report the outcome through
   * the result's `observe` method, because the privacy guarantee requires the ranking's id in the report.
   * @example
   * ```ts
   * const ranking = await node.rank({ task: 'code', candidates: ['gpt-4o', 'llama3:70b'] });
   * console.log(ranking.best);
   * await ranking.observe({ success: true, latency_s: 1.2 });
   * ```
   */
  rank(request: RequestRank): Promise<Ranking>;
  /** Reports calls in LiteLLM's `StandardLoggingPayload` format (`POST /v1/ingest/litellm`). */
  reportLitellm(payloads: object | readonly object[]): Promise<IngestAnswer>;
  /**
   * Stores a precomputed signal durably, and reports what the next round will do with it (`PUT /v1/signal`).
   * @param options A retry must have the same `idempotencyKey`, or else an identical signal.
   */
  submitSignal(signal: RequestSignal, options?: { readonly idempotencyKey?: string }): Promise<SignalReceipt>;
  /** Returns the fleet's latest verified result, or undefined if there is none yet (`GET /v1/signal`). */
  signal(): Promise<PublishedSignal | undefined>;
  /** Returns the state of the node's observations, rounds and privacy budget (`GET /v1/status`). */
  status(): Promise<RouterNodeStatus>;
  /** Submits vectors and returns their sums, if the node's cluster is a vector cluster. */
  readonly vectors: NodeVectors;
}
