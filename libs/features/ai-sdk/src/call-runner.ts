/** Runs a call on the planned models until one of them answers, and reports every attempt. */
import { Attempt, type Outcome } from './attempt';
import { findFinishError, isContentPolicyError } from './failures';
import { NodeConnection } from './node-connection';
import { type Candidate, type RoutedModelOptions, type RoutingMetadata } from './options';
import { Planner } from './planner';
import { dropImplausiblePrices } from './prices';
import { type Problem, ProblemReporter } from './problems';
import { Ranker } from './ranker';
import { buildReport } from './report';
import { ReportQueue } from './report-queue';
import { type CallOptions, type GenerateResult, type StreamResult } from './sdk-types';
import { addMetadata, openStream } from './streams';

const DEFAULT_TIMEOUT_MS = 50;
/** Bounds the cost of a call that no model accepts. */
const MAX_ATTEMPTS = 3;
const MAX_SCORE_ID_LENGTH = 1024;

export class CallRunner {
  private readonly node: NodeConnection;
  private readonly planner: Planner;
  private readonly reports: ReportQueue;
  private readonly scores: ReportQueue;
  private readonly problems: ProblemReporter;
  private readonly priceProblem: Problem | undefined;
  /** Resolves when the reports of all finished attempts are in the queue. */
  private queued: Promise<void> = Promise.resolve();

  constructor(configured: readonly Candidate[], options: RoutedModelOptions) {
    this.node = new NodeConnection(options);
    this.problems = new ProblemReporter(this.node);
    const { candidates, problem } = dropImplausiblePrices(configured);
    this.priceProblem = problem;
    if (problem) this.node.warn(`${problem.detail}: ${problem.action}`);
    const ranker = new Ranker(this.node, this.problems, options.timeoutMs ?? DEFAULT_TIMEOUT_MS);
    this.planner = new Planner(candidates, options, ranker);
    this.reports = new ReportQueue(this.node, '/v1/ingest/litellm', 'reports');
    this.scores = new ReportQueue(this.node, '/v1/scores', 'scores');
  }

  generate(original: CallOptions): Promise<GenerateResult> {
    return this.tryInOrder(original, false, async (call, attempt, metadata) => {
      const result = await attempt.candidate.model.doGenerate(call);
      const hasAnswer = result.content.some(({ type, text }) => type !== 'reasoning' && text !== '');
      const error = findFinishError(result, hasAnswer);
      if (error) throw error;
      attempt.finish({ kind: 'answered', result });
      return addMetadata(result, metadata);
    });
  }

  stream(original: CallOptions): Promise<StreamResult> {
    return this.tryInOrder(original, true, async (call, attempt, metadata) => {
      const result = await attempt.candidate.model.doStream(call);
      return { ...result, stream: await openStream(result.stream, metadata, attempt) };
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
    isStream: boolean,
    start: (call: CallOptions, attempt: Attempt, metadata: RoutingMetadata) => Promise<T>,
  ): Promise<T> {
    call.abortSignal?.throwIfAborted();
    if (this.priceProblem) this.problems.record(this.priceProblem);
    const plan = await this.planner.plan(call);
    const { ranking } = plan;
    const errors: unknown[] = [];
    for (const candidate of plan.order.slice(0, MAX_ATTEMPTS)) {
      call.abortSignal?.throwIfAborted();
      const attempt = new Attempt(plan, candidate, isStream, (...args) => this.report(...args));
      const metadata = {
        id: attempt.id,
        model: candidate.name,
        reason: errors.length > 0 ? 'fallback' : ranking ? (ranking.reason ?? 'ranked') : 'unranked',
        task: ranking?.task ?? plan.options.task ?? null,
        scoreRequested: ranking?.score_requested === true,
      };
      try {
        return await attempt.run((limitedCall) => start(limitedCall, attempt, metadata));
      } catch (error) {
        attempt.finish({ kind: 'failed', error });
        // Trying other models until one accepts the content would evade the policy.
        if (attempt.isAborted(error) || isContentPolicyError(error)) throw error;
        errors.push(error);
      }
    }
    throw errors[0];
  }

  private report(attempt: Attempt, outcome: Outcome): void {
    if (outcome.kind === 'answered') this.planner.recordResponse(outcome.result.response?.id ?? '', attempt.candidate);
    const endedAtMs = Date.now();
    this.queued = this.queued
      .then(async () => this.reports.add(await buildReport(attempt, outcome, endedAtMs)))
      .catch((error: unknown) => this.node.warn(`cannot report a call: ${(error as Error).name}`));
  }
}
