/** Runs a call on the planned models until one of them answers, and reports every attempt. */
import { isAbortError, isContentPolicyError } from './failures';
import { NodeConnection } from './node-connection';
import { type Candidate, type RoutedModelOptions, type RoutingMetadata } from './options';
import { Planner } from './planner';
import { Ranker } from './ranker';
import { type Attempt, buildReport, type Outcome } from './report';
import { ReportQueue } from './report-queue';
import { type CallOptions, type GenerateResult, type StreamResult } from './sdk-types';
import { addMetadata, openStream } from './streams';

const DEFAULT_TIMEOUT_MS = 50;
/** Bounds the cost of a call that no model accepts. */
const MAX_ATTEMPTS = 3;
const MAX_SCORE_ID_LENGTH = 1024;

export class Router {
  private readonly node: NodeConnection;
  private readonly planner: Planner;
  private readonly reports: ReportQueue;
  private readonly scores: ReportQueue;
  /** Resolves when the reports of all finished attempts are in the queue. */
  private queued: Promise<void> = Promise.resolve();

  constructor(candidates: readonly Candidate[], options: RoutedModelOptions) {
    this.node = new NodeConnection(options);
    this.planner = new Planner(candidates, options, new Ranker(this.node, options.timeoutMs ?? DEFAULT_TIMEOUT_MS));
    this.reports = new ReportQueue(this.node, '/v1/ingest/litellm', 'reports');
    this.scores = new ReportQueue(this.node, '/v1/scores', 'scores');
  }

  generate(call: CallOptions): Promise<GenerateResult> {
    return this.tryInOrder(call, async (attempt, metadata) => {
      const result = await attempt.candidate.model.doGenerate(call);
      if (result.finishReason?.unified === 'error') throw new Error(`${metadata.model} ended its answer with an error`);
      this.report(attempt, { result });
      return addMetadata(result, metadata);
    });
  }

  stream(call: CallOptions): Promise<StreamResult> {
    return this.tryInOrder(call, async (attempt, metadata) => {
      const result = await attempt.candidate.model.doStream(call);
      return {
        ...result,
        stream: await openStream(result.stream, metadata, (outcome) => this.report(attempt, outcome)),
      };
    });
  }

  score(id: string, quality: number): void {
    if (typeof id !== 'string' || id === '' || id.length > MAX_SCORE_ID_LENGTH)
      throw new TypeError('invalid id: expected providerMetadata.secagg.id of a result');
    if (typeof quality !== 'number' || !(quality >= 0 && quality <= 1))
      throw new RangeError(`invalid quality: expected a number from 0 to 1, got ${String(quality)}`);
    this.scores.add({ id, quality });
  }

  async flush(timeoutMs: number): Promise<boolean> {
    await this.queued;
    return (await Promise.all([this.reports.flush(timeoutMs), this.scores.flush(timeoutMs)])).every(Boolean);
  }

  /** If every attempt fails, throws the first error, which is the most informative one. */
  private async tryInOrder<T>(
    call: CallOptions,
    run: (attempt: Attempt, metadata: RoutingMetadata) => Promise<T>,
  ): Promise<T> {
    call.abortSignal?.throwIfAborted();
    const plan = await this.planner.plan(call);
    const { ranking } = plan;
    const errors: unknown[] = [];
    for (const candidate of plan.order.slice(0, MAX_ATTEMPTS)) {
      call.abortSignal?.throwIfAborted();
      const attempt = { id: crypto.randomUUID(), plan, candidate, startedAtMs: Date.now() };
      try {
        return await run(attempt, {
          id: attempt.id,
          model: candidate.name,
          reason: errors.length > 0 ? 'fallback' : ranking ? (ranking.reason ?? 'ranked') : 'unranked',
          task: ranking?.task ?? plan.options.task ?? null,
          scoreRequested: ranking?.score_requested === true,
        });
      } catch (error) {
        this.report(attempt, { error });
        // Trying other models until one accepts the content would evade the policy.
        if (isAborted(call, error) || isContentPolicyError(error)) throw error;
        errors.push(error);
      }
    }
    throw errors[0];
  }

  private report(attempt: Attempt, outcome: Outcome): void {
    if ('result' in outcome) this.planner.recordResponse(outcome.result.response?.id ?? '', attempt.candidate);
    // The caller's own abort or timeout is no evidence about the model.
    else if (isAborted(attempt.plan.call, outcome.error)) return;
    this.queued = this.queued
      .then(async () => this.reports.add(await buildReport(attempt, outcome)))
      .catch((error: unknown) => this.node.warn(`cannot report a call: ${(error as Error).name}`));
  }
}

const isAborted = (call: CallOptions, error: unknown): boolean =>
  call.abortSignal?.aborted === true || isAbortError(error);
