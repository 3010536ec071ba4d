/** Counts the client's problems and reports them to the node, which shows them in its status. */
import { type NodeConnection } from './node-connection';

export interface Problem {
  readonly code: string;
  /** The cause and the fix. They may name options and models, but must not quote values or errors. */
  readonly detail: string;
  readonly action: string;
}

const REPORT_INTERVAL_MS = 60_000;
const REQUEST_TIMEOUT_MS = 10_000;

export class ProblemReporter {
  private readonly unsent = new Map<string, Problem & { count: number }>();
  private readonly lastSentAtMs = new Map<string, number>();
  private readonly timers = new Map<string, ReturnType<typeof setTimeout>>();

  constructor(private readonly node: Pick<NodeConnection, 'postWarnings'>) {}

  /** Reports the first occurrence immediately, and the number of later ones at most once a minute. */
  record(problem: Problem): void {
    const { code } = problem;
    this.unsent.set(code, { ...problem, count: (this.unsent.get(code)?.count ?? 0) + 1 });
    if (this.timers.has(code)) return;
    const delayMs = (this.lastSentAtMs.get(code) ?? -Infinity) + REPORT_INTERVAL_MS - performance.now();
    if (delayMs <= 0) return this.send(code);
    const timer = setTimeout(() => this.send(code), delayMs);
    timer.unref?.();
    this.timers.set(code, timer);
  }

  private send(code: string): void {
    const body = JSON.stringify({ client: 'ai-sdk', warnings: [this.unsent.get(code)] });
    this.unsent.delete(code);
    this.timers.delete(code);
    this.lastSentAtMs.set(code, performance.now());
    // The node may be down. The application has its own warning.
    this.node.postWarnings(body, REQUEST_TIMEOUT_MS).catch(() => undefined);
  }
}
