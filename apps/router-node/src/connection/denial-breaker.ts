/**
 * A circuit breaker for a coordinator that rejects this node's key. All of the node's loops share it, so that together
 * they send one request per pause. A rejection is unsigned and may come from an outdated roster, so it is never final.
 */
import { SecaggError } from '@secagg/schema';
import { isReadDenied } from '@secagg/schema/internal/messages/read-proof';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';

/** The successive pauses, in multiples of `retryMaxMs`. The last one repeats. */
const PAUSE_FACTORS: readonly number[] = [1, 4, 18, 72];
/** Allows ten requests per hour, which is half of the threshold of the alert `SecaggFailedAuthentications`. */
const MAX_PAUSE_MS = 6 * MINUTE_MS;

/** Excludes a signature with a wrong time, and a key that may still read the documents because it awaits approval. */
const isKeyRejection = (error: unknown): error is SecaggError =>
  error instanceof SecaggError &&
  isReadDenied(error) &&
  (error.code === 'revoked' || (error.code === 'bad_token' && error.details.now_ms === undefined));

interface Denial {
  readonly error: SecaggError;
  /** The number of pauses since the last success, including the current one. */
  readonly pauses: number;
  /** The earliest time of the next request, on the monotonic clock. */
  notBeforeMs: number;
}

export class DenialBreaker {
  private denial: Denial | undefined;

  constructor(private readonly retryMaxMs: number) {}

  /**
   * Sends a request, unless a pause is in progress. It fails instead of waiting, so that the callers continue to observe
   * their deadlines and to report the problem.
   * @throws SecaggError the same instance of the coordinator's last rejection throughout a pause
   */
  async send<T>(request: () => Promise<T>): Promise<T> {
    const { denial } = this;
    if (denial && denial.pauses > 0) {
      if (performance.now() < denial.notBeforeMs) throw denial.error;
      // Other requests wait only briefly for this one, because an accepted long poll has no immediate response.
      denial.notBeforeMs = performance.now() + this.getPauseMs(1);
    }
    try {
      const response = await request();
      this.denial = undefined;
      return response;
    } catch (error) {
      // Concurrent requests start only one pause.
      if (this.denial === denial) this.recordFailure(error);
      throw error;
    }
  }

  private recordFailure(error: unknown): void {
    const { denial } = this;
    if (!isKeyRejection(error)) {
      // The coordinator has not judged the key, for example because it is restarting.
      if (denial) denial.notBeforeMs = 0;
    } else if (!denial && error.code === 'bad_token') {
      // A renewal can replace the key during a long poll. The next request has the new key, and must not be delayed.
      this.denial = { error, pauses: 0, notBeforeMs: 0 };
    } else {
      const pauses = (denial?.pauses ?? 0) + 1;
      this.denial = { error, pauses, notBeforeMs: performance.now() + this.getPauseMs(pauses) };
    }
  }

  private getPauseMs(pauses: number): number {
    return Math.min(MAX_PAUSE_MS, this.retryMaxMs * PAUSE_FACTORS[Math.min(pauses, PAUSE_FACTORS.length) - 1]);
  }
}
