/** Requests rankings, and stops waiting for a node that is down or slow. */
import { type NodeConnection, NodeError, NodeTimeoutError } from './node-connection';
import { type Problem, type ProblemReporter } from './problems';

export interface RankRequest {
  readonly [field: string]: unknown;
  readonly candidates: readonly string[];
}

export interface Ranking {
  readonly best: string;
  readonly ranking: readonly { readonly model: string }[];
  readonly reason?: string;
  readonly task?: string;
  readonly task_origin?: string;
  readonly score_requested?: boolean;
  readonly ranking_id?: string;
}

/** After a failed request, calls use the default model for this long without waiting for the node. */
const PAUSE_MS = 1000;
/** The first request may take longer, because neither the connection nor the node is warm. */
const FIRST_TIMEOUT_MS = 1000;
const REJECTION_WARNING_INTERVAL_MS = 60_000;

const TIMED_OUT: Problem = {
  code: 'ranking_timeout',
  detail: 'the node did not rank in time, so calls used the default model',
  action: 'raise the option timeoutMs, or give the node more CPU',
};
const FAILED: Problem = {
  code: 'ranking_failed',
  detail: 'the node is not ranking, so calls use the default model',
  action: "check the option node and the node's log",
};

export class Ranker {
  private pausedUntilMs = 0;
  private isWarm = false;
  /** Why the latest ranking failed. Undefined if it succeeded. */
  private problem: Problem | undefined;
  private rejectionWarnedUntilMs = 0;

  constructor(
    private readonly node: NodeConnection,
    private readonly problems: ProblemReporter,
    private readonly timeoutMs: number,
  ) {}

  /** Resolves to undefined if the node does not return a valid ranking in time. */
  async rank(request: RankRequest): Promise<Ranking | undefined> {
    if (this.problem && performance.now() < this.pausedUntilMs) {
      this.problems.record(this.problem);
      return undefined;
    }
    try {
      const answer = (await this.send(request)) as Ranking;
      if (!request.candidates.includes(answer.best) || !Array.isArray(answer.ranking))
        throw new Error('the response is not a ranking of the candidates');
      this.problem = undefined;
      return answer;
    } catch (error) {
      this.recordFailure(error);
      return undefined;
    } finally {
      this.isWarm = true;
    }
  }

  private recordFailure(error: unknown): void {
    const nowMs = performance.now();
    if (error instanceof NodeError && error.isInvalidRequest) {
      // One call's invalid task name must not pause ranking for the other calls.
      if (nowMs < this.rejectionWarnedUntilMs) return;
      this.rejectionWarnedUntilMs = nowMs + REJECTION_WARNING_INTERVAL_MS;
      return this.node.warn('the node rejected a ranking request, so the call uses the default model', error);
    }
    this.pausedUntilMs = nowMs + PAUSE_MS;
    const problem = error instanceof NodeTimeoutError ? TIMED_OUT : FAILED;
    if (problem !== this.problem)
      this.node.warn(problem === TIMED_OUT ? `${problem.detail}: ${problem.action}` : problem.detail, error);
    this.problem = problem;
    this.problems.record(problem);
  }

  private send(request: RankRequest): Promise<unknown> {
    const fields = Object.entries(request).filter(([, value]) => value !== undefined && value !== null);
    const timeoutMs = this.isWarm ? this.timeoutMs : Math.max(this.timeoutMs, FIRST_TIMEOUT_MS);
    return this.node.post('/v1/rank', JSON.stringify(Object.fromEntries(fields)), timeoutMs);
  }
}
