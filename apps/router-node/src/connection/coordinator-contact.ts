/** Adds readiness and failpoints to the node's calls to the coordinator, and classifies their errors. */
import { type ProblemCode, SecaggError } from '@secagg/schema';
import { failpoint } from '@secagg/host/failpoint';
import { Polls } from '@secagg/host/polls';
import { isReadDenied } from '@secagg/schema/internal/messages/read-proof';
import { type NetworkWarnings } from './network-warnings';
import { ContactTracker } from './contact-tracker';
import { DenialBreaker } from './denial-breaker';

const TRANSIENT = new Set<ProblemCode>(['unavailable', 'overloaded', 'too_slow', 'internal', 'stale_documents']);

/** A poll counts as failed once it has been failing for this many times the maximum retry delay. */
const PAUSES_UNTIL_FAILED = 3;

/**
 * Returns true if a retry may succeed: the coordinator is unreachable or has an internal problem, or newer documents
 * are expected. A proxy's own error is also transient, because many proxies return 404 while a service restarts. So is
 * a denied read, because a restored coordinator may lack the roster that lists this node.
 */
export const isTransient = (error: unknown): boolean =>
  error instanceof SecaggError && (TRANSIENT.has(error.code) || error.details.foreign === true || isReadDenied(error));

/** Throws the abort reason if the signal is aborted, and rethrows any error that is not a SecaggError. */
export function assertSecaggError(error: unknown, signal: AbortSignal): asserts error is SecaggError {
  signal.throwIfAborted();
  if (!(error instanceof SecaggError)) throw error;
}

export class CoordinatorContact extends ContactTracker {
  readonly polls: Polls<Poll>;
  /** Every read must pass through the breaker, either directly or through {@link ask}. */
  readonly breaker: DenialBreaker;

  constructor(now: () => number, retryMaxMs: number, network?: NetworkWarnings) {
    super(now, retryMaxMs, network);
    this.polls = new Polls(PAUSES_UNTIL_FAILED * retryMaxMs);
    this.breaker = new DenialBreaker(retryMaxMs);
  }

  /** Like {@link ask}, but for recurring polls, whose outcome affects readiness. */
  async poll<T>(name: Poll, what: string, call: () => Promise<T>): Promise<T> {
    try {
      const result = await this.ask(what, call);
      this.polls.succeeded(name);
      return result;
    } catch (error) {
      if (error instanceof SecaggError) this.polls.failed(name, error);
      throw error;
    }
  }

  /** Like {@link track}, with the breaker, and with failpoints before and after the call. */
  async ask<T>(what: string, call: () => Promise<T>): Promise<T> {
    failpoint(`before-send:${what}`);
    const reply = await this.breaker.send(() => this.track(call(), what));
    failpoint(`after-send:${what}`);
    return reply;
  }
}

/** The recurring polls: for fleet documents until the node has them, for rounds, and for committee work. */
type Poll = 'documents' | 'rounds' | 'work';
