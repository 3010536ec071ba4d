/** Typed client for the HTTP API of a node, which a gateway calls on its own machine. */
import { CALL_OPTIONS, checkCall } from '@secagg/coordinator-api/http/options';
import { ifFound, json, MAX_JSON_BYTES, parseJson, PartyClient } from '@secagg/coordinator-api/http/service-client';
import { type CallOptions, type Request, type TransportOptions } from '@secagg/coordinator-api/http/transport';
import { type PublishedSignal, publishedSignalSchema } from '@secagg/coordinator-api/published-signal';
import { type FleetRegressions, fleetRegressionsSchema } from '@secagg/coordinator-api/regressions';
import { type SignalReceipt, signalReceiptSchema } from '@secagg/coordinator-api/signal-status';
import { type PriorsPack } from '@secagg/priors';
import { priorsPackSchema } from '@secagg/priors/internal/pack';
import { type UsagePeriod, type UsageReport } from '@secagg/routing';
import { usageReportSchema } from '@secagg/routing/internal/report/usage-schemas';
import { type RequestSignal, type RewardObservation, SecaggError, type VectorValues } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { type IngestAnswer, ingestAnswerSchema } from '@secagg/schema/internal/ingest-answer';
import { MAX_VECTOR_LENGTH, parseVector, vectorFromBytes, vectorToBytes } from '@secagg/schema/internal/layout/vector';
import { receiptEvidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { decisionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { type OptionList } from '@secagg/schema/internal/options';
import { type NodeOwner, sendAsOwner } from './owner-requests';
import {
  type AcceptedDecision,
  acceptedDecisionSchema,
  type Aliases,
  type BudgetHistoryPage,
  budgetHistorySchema,
  type Choices,
  choicesSchema,
  type ConsentReceipt,
  consentReceiptSchema,
  type EvidenceList,
  evidenceListSchema,
  type NameReport,
  nameReportSchema,
  type RequestRank,
  type RequestRankAnswer,
  requestRankAnswerSchema,
  type RoundHistoryPage,
  roundHistorySchema,
  type RoutingDecisions,
  routingDecisionsSchema,
} from './replies';
import { type RouterNodeStatus, routerNodeStatusSchema } from './status';
import {
  createVectorResult,
  type VectorAggregate,
  type VectorOptions,
  type VectorResult,
  vectorRoundSchema,
  type VectorSubmission,
  vectorSubmissionSchema,
} from './vectors';

/** A user's request waits for its ranking, so the ranking does not wait for a slow name server. */
const RANK_CONNECT_TIMEOUT_MS = 5000;
/** Many proxies time out a request after 30 seconds. */
const VECTOR_POLL_MS = 25_000;
const VECTOR_RETRY_MS = 1000;

const VECTOR_OPTIONS: OptionList<VectorOptions> = { after: 'sensitive', exampleBound: 'sensitive', signal: 'plain' };

/** @throws SecaggError `invalid` for a value that JSON cannot represent */
function encodeJson(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    throw new SecaggError('invalid', 'invalid request: JSON cannot represent a BigInt or a circular reference');
  }
}

const createHeaders = (idempotencyKey: string | undefined): Record<string, string> =>
  idempotencyKey === undefined ? json : { ...json, 'idempotency-key': idempotencyKey };

export type RouterNodeClientOptions = Omit<TransportOptions, 'name'>;

/**
 * Reports requests to a node and asks it which model to use. Failed calls throw a `SecaggError` with a stable code.
 * @example
 * ```ts
 * import { RouterNodeClient } from '@secagg/client';
 *
 * const node = new RouterNodeClient({ url: 'http://127.0.0.1:8500' });
 * const prices = {
 *   'gpt-4o': { input_usd_per_token: 2.5e-6, output_usd_per_token: 10e-6 },
 *   'gpt-4o-mini': { input_usd_per_token: 0.15e-6, output_usd_per_token: 0.6e-6 },
 * };
 * const candidates = Object.keys(prices);
 * const { best } = await node.rank({ task: 'code', candidates, default_model: 'gpt-4o-mini', prices });
 * await node.postObservations([{ model: best, task: 'code', success: true, latency_s: 1.2, id: 'call-1' }]);
 * await node.postScores([{ id: 'call-1', quality: 0.9 }]);
 * await node.close();
 * ```
 */
export class RouterNodeClient extends PartyClient {
  constructor(options: RouterNodeClientOptions) {
    super({ ...options, name: 'router-node' });
  }

  /**
   * Submits observations. Each is validated separately: accepted observations are stored durably before this method
   * returns, and the response explains any rejections. The request is only retried if it has an idempotency key, which
   * ensures that the batch counts once.
   * @param observations Between 1 and 10,000 observations.
   * @param options Set `atomic` to accept either all observations or none.
   * @throws SecaggError `invalid` if `atomic` is set and an observation is invalid. `details.index` and `details.path`
   * locate the first error.
   */
  async postObservations(
    observations: readonly RewardObservation[],
    options: CallOptions & { idempotencyKey?: string; atomic?: boolean } = {},
  ): Promise<IngestAnswer> {
    checkCall(options, { ...CALL_OPTIONS, idempotencyKey: 'sensitive', atomic: 'sensitive' });
    const { idempotencyKey, atomic = false, ...call } = options;
    const body = await this.sendJson('/v1/observations', observations, call, {
      query: atomic ? { atomic: 'true' } : {},
      headers: createHeaders(idempotencyKey),
      idempotent: idempotencyKey !== undefined,
    });
    return parseJson(ingestAnswerSchema, body);
  }

  /**
   * Submits quality scores for requests that were reported earlier.
   * @param scores Between 1 and 10,000 scores, each identified by the reported request id or response id.
   */
  async postScores(
    scores: readonly { readonly id: string; readonly quality: number }[],
    call?: CallOptions,
  ): Promise<IngestAnswer> {
    // Retrying is safe, because a request's latest score replaces earlier ones.
    return parseJson(ingestAnswerSchema, await this.sendJson('/v1/scores', scores, call));
  }

  /** Reports which pending observations have model and task names that match the catalogue. */
  names(call?: CallOptions): Promise<NameReport> {
    return this.getJson(nameReportSchema, '/v1/names', call);
  }

  /** Previews the result of {@link names} with the given aliases, without changing the node's state. */
  async tryAliases(aliases: Aliases, call?: CallOptions): Promise<NameReport> {
    return parseJson(nameReportSchema, await this.sendJson('/v1/names', aliases, call));
  }

  /**
   * Accepts the weaker terms of a policy for the node's owner, as `secagg privacy accept` does.
   * @param version the version that the problem `terms_weakened` in the node's status names
   * @param options `owner` signs the request with the node's identity key, because the token does not permit consent.
   * @throws SecaggError `wrong_role` if the key is not the node's, or `policy` if the node has not seen that version or
   * a later policy is weaker still.
   */
  async acceptPolicy(version: number, options: CallOptions & { readonly owner: NodeOwner }): Promise<ConsentReceipt> {
    checkCall(options ?? {}, { ...CALL_OPTIONS, owner: 'sensitive' });
    const { owner, ...call } = options ?? {};
    const consent = { policy_version: version };
    const request = { method: 'POST', target: '/v1/consent', body: Buffer.from(encodeJson(consent)) };
    const body = await sendAsOwner(owner, request, (proof) =>
      this.sendJson(request.target, consent, call, { headers: { ...json, ...proof } }),
    );
    return parseJson(consentReceiptSchema, body);
  }

  /**
   * Submits a precomputed signal for the next round. `SignalAccumulator` from `@secagg/schema` builds suitable signals.
   * @param options Give each signal a unique `idempotencyKey`, and repeat the key in a retry. Without a key, the
   * node recognises only an identical signal as a retry.
   * @throws SecaggError `duplicate` if the signal could count a request twice, or its key belongs to another signal.
   * @example
   * ```ts
   * import { RouterNodeClient, type SignalReceipt } from '@secagg/client';
   * import { SignalAccumulator } from '@secagg/schema';
   *
   * const node = new RouterNodeClient({ url: 'http://127.0.0.1:8500' });
   * const signal = { ...new SignalAccumulator().take(), cluster_hash: (await node.status()).cluster };
   * const { counted, warnings }: SignalReceipt = await node.submitSignal(signal);
   * ```
   */
  async submitSignal(
    signal: RequestSignal,
    options: CallOptions & { idempotencyKey?: string } = {},
  ): Promise<SignalReceipt> {
    checkCall(options, { ...CALL_OPTIONS, idempotencyKey: 'sensitive' });
    // A generated key would make the signal count twice if the caller repeated this call.
    const { idempotencyKey, ...call } = options;
    const headers = { ...createHeaders(idempotencyKey), prefer: 'return=representation' };
    return parseJson(signalReceiptSchema, await this.sendJson('/v1/signal', signal, call, { method: 'PUT', headers }));
  }

  /**
   * Submits a vector and waits for the verified result of its round, for as long as that takes. Once the node has
   * stored the vector, the wait continues through aborted rounds and restarts of the node.
   * @throws SecaggError as {@link submitVector} and {@link vectorResult} do.
   * @example
   * ```ts
   * import { RouterNodeClient } from '@secagg/client';
   *
   * const node = new RouterNodeClient({ url: 'http://127.0.0.1:8500' });
   * const { mean, standard_error, submission } = await node.aggregateVector(new Float32Array(10_000).fill(0.001));
   * console.log(mean[0], standard_error.mean, submission.clipped);
   * ```
   */
  async aggregateVector(values: VectorValues, options: VectorOptions = {}): Promise<VectorAggregate> {
    const submission = await this.submitVector(values, options);
    const { signal } = options;
    for (;;) {
      try {
        const result = await this.vectorResult({ after: submission.after, waitMs: VECTOR_POLL_MS, signal });
        if (result) return { ...result, submission };
      } catch (error) {
        if (!(error instanceof SecaggError) || !['unavailable', 'overloaded'].includes(error.code)) throw error;
        await this.transport.waitToRetry(VECTOR_RETRY_MS, signal);
      }
    }
  }

  /**
   * Stores a vector durably for the next round, in place of any vector that is still waiting. The request is only
   * retried if `after` is set, which ensures that the vector counts once.
   * @throws SecaggError `invalid` for a wrong length, NaN or an infinity, `policy` if the node or its cluster does
   * not accept vectors, or `budget_exhausted` if no round can use the vector for at least an hour.
   */
  async submitVector(values: VectorValues, options: VectorOptions = {}): Promise<VectorSubmission> {
    checkCall(options, VECTOR_OPTIONS);
    const { after, exampleBound, signal } = options;
    const { body } = await this.transport.send(
      {
        method: 'PUT',
        path: '/v1/vector',
        query: { after, example_bound: exampleBound, format: 'float64' },
        headers: { 'content-type': 'application/octet-stream' },
        body: vectorToBytes(parseVector(values)),
        maxBytes: MAX_JSON_BYTES,
        idempotent: after !== undefined,
      },
      { signal },
    );
    return parseJson(vectorSubmissionSchema, body);
  }

  /**
   * Fetches the first result above round `after`, or the latest result if `after` is omitted.
   * @param options Set `waitMs` (at most 55,000) to wait for the result.
   * @returns undefined if there is no such result yet.
   * @throws SecaggError `policy` if honest nodes could not have produced the sum. `details.round` names the round.
   */
  async vectorResult(options: VectorOptions & { waitMs?: number } = {}): Promise<VectorResult | undefined> {
    checkCall(options, { ...VECTOR_OPTIONS, waitMs: 'plain' });
    const { after, waitMs = 0, signal } = options;
    const query = { after, values: 'none', wait_ms: waitMs };
    const { status, body } = await this.transport.send(
      { method: 'GET', path: '/v1/vector/result', query, maxBytes: MAX_JSON_BYTES, idempotent: true },
      { signal, timeoutMs: waitMs + 10_000 },
    );
    if (status === 204) return undefined;
    const round = parseJson(vectorRoundSchema, body);
    const sum = await this.getBytes(`/v1/vector/rounds/${round.round}/sum`, 8 * MAX_VECTOR_LENGTH, { signal });
    return createVectorResult(round, vectorFromBytes(sum));
  }

  /** Fetches the models that became worse, according to the rounds that the node has verified. */
  regressions(call?: CallOptions): Promise<FleetRegressions> {
    return this.getJson(fleetRegressionsSchema, '/v1/regressions', call);
  }

  /**
   * Fetches the latest aggregate that the node has verified, or undefined if there is none yet. Set `rounds` to combine
   * up to 100 recent rounds, which withholds fewer values and costs no privacy budget.
   */
  async signal(options: CallOptions & { readonly rounds?: number } = {}): Promise<PublishedSignal | undefined> {
    checkCall(options, { ...CALL_OPTIONS, rounds: 'plain' });
    const { rounds, ...call } = options;
    return ifFound(this.getJson(publishedSignalSchema, '/v1/signal', call, { rounds }));
  }

  /**
   * Fetches the node's priors. If `etag` is set, returns undefined unless the priors change within `waitMs`.
   * @param of Filters. Set `kind` to `published` for a pack that is safe to share.
   */
  async priors(
    of: { kind?: PriorsPack['kind']; model?: string; task?: string; etag?: string; waitMs?: number } = {},
    call?: CallOptions,
  ): Promise<{ readonly pack: PriorsPack; readonly etag: string } | undefined> {
    checkCall(of, { kind: 'sensitive', model: 'plain', task: 'plain', etag: 'plain', waitMs: 'plain' });
    const { etag: known, waitMs, ...query } = of;
    const { status, body, etag } = await this.transport.send(
      {
        method: 'GET',
        path: '/v1/priors',
        query: { ...query, wait_ms: waitMs },
        ...(known === undefined ? {} : { headers: { 'if-none-match': known } }),
        maxBytes: MAX_JSON_BYTES,
        idempotent: true,
      },
      call,
    );
    return status === 304 ? undefined : { pack: parseJson(priorsPackSchema, body), etag: etag ?? '' };
  }

  /**
   * Ranks candidate models for a request. If the task is known, `LocalPriors` can do this without a network request.
   */
  async rank(request: RequestRank, call?: CallOptions): Promise<RequestRankAnswer> {
    const body = await this.sendJson('/v1/rank', request, call, { connectTimeoutMs: RANK_CONNECT_TIMEOUT_MS });
    return parseJson(requestRankAnswerSchema, body);
  }

  /** Returns the latest routing decisions, newest first. `limit` is 1 to 200, and 50 by default. */
  async rankDecisions(page: { limit?: number } = {}, call?: CallOptions): Promise<RoutingDecisions> {
    checkCall(page ?? {}, { limit: 'plain' });
    return this.getJson(routingDecisionsSchema, '/v1/rank/decisions', call, page);
  }

  /** Fetches where requests were routed, and their estimated cost and quality compared with the default model. */
  async rankUsage(query: { period?: UsagePeriod } = {}, call?: CallOptions): Promise<UsageReport> {
    checkCall(query ?? {}, { period: 'plain' });
    return this.getJson(usageReportSchema, '/v1/rank/usage', call, query);
  }

  /**
   * Fetches the best model for each task, both from the router's own requests alone and from all available evidence.
   */
  choices(call?: CallOptions): Promise<Choices> {
    return this.getJson(choicesSchema, '/v1/choices', call);
  }

  /** Fetches the results for one model–task pair from each verified round, newest first. */
  async history(of: { model: string; task: string; limit?: number }, call?: CallOptions): Promise<RoundHistoryPage> {
    checkCall(of, { model: 'plain', task: 'plain', limit: 'plain' });
    return this.getJson(roundHistorySchema, '/v1/history', call, of);
  }

  status(call?: CallOptions): Promise<RouterNodeStatus> {
    return this.getJson(routerNodeStatusSchema, '/v1/status', call);
  }

  /**
   * Fetches entries from the node's privacy ledger, newest first.
   * @param page `limit` is 1 to 1,000, and 100 by default. Set `before` to the previous page's `next_before`.
   */
  async budgetHistory(page: { limit?: number; before?: number } = {}, call?: CallOptions): Promise<BudgetHistoryPage> {
    checkCall(page ?? {}, { limit: 'plain', before: 'plain' });
    return this.getJson(budgetHistorySchema, '/v1/budget/history', call, page);
  }

  /**
   * Fetches the encoded proof of a decision that the node has verified, or undefined if the node has none. This method
   * does not verify the proof.
   */
  decision(cluster: string, round: number, call?: CallOptions): Promise<Uint8Array | undefined> {
    const path = `/v1/clusters/${encodeURIComponent(cluster)}/rounds/${round}/decision`;
    return ifFound(this.getBytes(path, decisionProofMessage.maxBytes, { timeoutMs: 30_000, ...call }));
  }

  /**
   * Submits the decision for a round in which the node participates.
   * @param proof The encoded decision proof.
   * @throws SecaggError if the proof is invalid. The node's state is then unchanged.
   */
  async sendDecision(proof: Uint8Array, call?: CallOptions): Promise<AcceptedDecision> {
    checkBytes('proof', proof);
    const { body } = await this.post('/v1/decisions', proof, MAX_JSON_BYTES, {
      timeoutMs: 30_000,
      ...call,
    });
    return parseJson(acceptedDecisionSchema, body);
  }

  /** Lists the node's evidence of misbehaviour by other parties, newest first. */
  evidence(call?: CallOptions): Promise<EvidenceList> {
    return this.getJson(evidenceListSchema, '/v1/evidence', call);
  }

  /**
   * Fetches one encoded item of evidence without verifying it.
   * @param path The `path` of an entry returned by {@link evidence}.
   */
  evidenceAt(path: string, call?: CallOptions): Promise<Uint8Array> {
    return this.getBytes(path, receiptEvidenceMessage.maxBytes, { timeoutMs: 30_000, ...call });
  }

  /** Sends a JSON body. By default the request is a POST and is retried, which `other` can override. */
  private async sendJson(
    path: string,
    value: unknown,
    call?: CallOptions,
    other: Partial<Request> = {},
  ): Promise<Uint8Array> {
    const request = { method: 'POST', path, body: encodeJson(value), headers: json } as const;
    const { body } = await this.transport.send(
      { ...request, maxBytes: MAX_JSON_BYTES, idempotent: true, ...other },
      call,
    );
    return body;
  }
}
