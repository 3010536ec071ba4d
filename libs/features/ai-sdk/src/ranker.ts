/** Requests rankings, and stops waiting for a node that is down or slow. */
import { type NodeConnection, NodeError, NodeTimeoutError } from './node-connection';
import { type Problem, type ProblemReporter } from './problems';

export interface RankRequest {
  readonly [field: string]: unknown;
  readonly candidates: readonly string[];
}

/** Nodes of earlier releases omit the optional fields. */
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
/** Fields that nodes of earlier releases reject, and how long to omit them after such a rejection. */
const NEWER_FIELDS = [
  ...['caller', 'conversation', 'default_model', 'prefer', 'prices'],
  ...['input_tokens', 'max_output_tokens', 'can_score', 'billing_class'],
];
const PRICE_DETAILS = ['cache_read_usd_per_token', 'cache_write_usd_per_token', 'tiers'];
const OLD_NODE_RETRY_MS = 60_000;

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
  private readonly omittedUntilMs = new Map<string, number>();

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
      this.rejectionWarnedUntilMs = nowMs + OLD_NODE_RETRY_MS;
      return this.node.warn('the node rejected a ranking request, so the call uses the default model', error);
    }
    this.pausedUntilMs = nowMs + PAUSE_MS;
    const problem = error instanceof NodeTimeoutError ? TIMED_OUT : FAILED;
    if (problem !== this.problem)
      this.node.warn(problem === TIMED_OUT ? `${problem.detail}: ${problem.action}` : problem.detail, error);
    this.problem = problem;
    this.problems.record(problem);
  }

  private async send(request: RankRequest): Promise<unknown> {
    const nowMs = performance.now();
    const fields = Object.entries(request).filter(
      ([name, value]) => value !== undefined && value !== null && (this.omittedUntilMs.get(name) ?? 0) <= nowMs,
    );
    const hasDetails = (this.omittedUntilMs.get('price details') ?? 0) <= nowMs;
    const omitDetails = (name: string, value: unknown) => (PRICE_DETAILS.includes(name) ? undefined : value);
    const body = JSON.stringify(Object.fromEntries(fields), hasDetails ? undefined : omitDetails);
    const timeoutMs = this.isWarm ? this.timeoutMs : Math.max(this.timeoutMs, FIRST_TIMEOUT_MS);
    try {
      return await this.node.post('/v1/rank', body, timeoutMs);
    } catch (error) {
      const named = error instanceof NodeError ? /Unrecognized key.*/.exec(error.detail)?.[0] : undefined;
      const unknown = fields
        .map(([name]) => name)
        .filter((name) => NEWER_FIELDS.includes(name) && named?.includes(`"${name}"`));
      if (hasDetails && PRICE_DETAILS.some((name) => named?.includes(`"${name}"`))) unknown.push('price details');
      if (unknown.length === 0) throw error;
      if (this.omittedUntilMs.size === 0)
        this.node.warn(`the node is too old to use ${unknown.join(', ')}: upgrade it`);
      for (const name of unknown) this.omittedUntilMs.set(name, nowMs + OLD_NODE_RETRY_MS);
      return this.send(request);
    }
  }
}
