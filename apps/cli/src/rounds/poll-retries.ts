/** Lets a command that waits for the coordinator continue through an outage, because the awaited work continues too. */
import { type CallOptions } from '@secagg/client';
import { backoffDelay, limitWait, pause, waitAfter } from '@secagg/coordinator-api/http/backoff';
import { isTlsCode } from '@secagg/host/contact-problem';
import { SecaggError } from '@secagg/schema';
import { isOutcomeUnknown } from '../base/failure';

const BACKOFF = { firstMs: 500, mostMs: 5000 };
/** The client's own retries would ignore the end of the wait. */
const ONE_ATTEMPT: CallOptions = { attempts: 1 };

export class PollRetries {
  private readonly endMs: number;
  private hasResponded = false;

  /**
   * @param waitMs the time from now during which failed polls are retried
   * @param warn receives each new cause of a failure
   */
  constructor(
    waitMs: number,
    private readonly warn: (text: string) => void,
  ) {
    this.endMs = performance.now() + waitMs;
  }

  get remainingMs(): number {
    return Math.max(0, Math.ceil(this.endMs - performance.now()));
  }

  /**
   * Sends the poll until it succeeds.
   * @throws the poll's error if it is permanent, or if the wait has ended
   */
  async send<T>(poll: (call: CallOptions) => Promise<T>): Promise<T> {
    let reported: string | undefined;
    for (let attempt = 1; ; attempt++) {
      try {
        const result = await poll(ONE_ATTEMPT);
        this.hasResponded = true;
        return result;
      } catch (error) {
        if (!(error instanceof SecaggError) || !this.isTransient(error) || this.remainingMs === 0) throw error;
        if (error.message !== reported) this.warn(`waiting for the coordinator: ${error.message}`);
        reported = error.message;
        // eslint-disable-next-line no-restricted-properties -- jitter
        const uniform = Math.random();
        const waitMs = waitAfter(error, backoffDelay(BACKOFF, attempt, uniform), uniform);
        await pause(limitWait(waitMs, this.remainingMs / 2, uniform));
      }
    }
  }

  /** Many proxies respond with 404 while a service restarts. Before any response, that status suggests a wrong URL. */
  private isTransient({ code, details: { foreign, network } }: SecaggError): boolean {
    if (foreign === true && this.hasResponded) return true;
    return isOutcomeUnknown(code) && !isTlsCode(network as string | undefined);
  }
}
