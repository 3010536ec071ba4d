/** Pauses the calls to a model after a failure, so that tests neither add to an outage nor waste the budget. */
import { backoffDelay } from '@secagg/coordinator-api/http/backoff';
import { type CallFailure } from '@secagg/comparison/call';
import { HOUR_MS } from '@secagg/schema/internal/time-units';

const BACKOFF = { firstMs: 250, mostMs: HOUR_MS };
/** This many failures in a row are worth a warning. */
const LASTING_FAILURES = 3;

export class ModelPauses {
  private readonly pauses = new Map<string, { failure: CallFailure; count: number; atMs: number; delayMs: number }>();

  constructor(private readonly now: () => number) {}

  addFailure(failure: CallFailure): void {
    const count = (this.pauses.get(failure.model)?.count ?? 0) + 1;
    const delayMs = Math.max(failure.retryAfterMs ?? 0, backoffDelay(BACKOFF, count, 1));
    this.pauses.set(failure.model, { failure, count, atMs: this.now(), delayMs });
  }

  /** A concurrent call's success does not cancel the delay that a rate limit requested. */
  addSuccess(model: string): void {
    const pause = this.pauses.get(model);
    if (pause && this.find(model)?.problem === 'rate_limit') pause.count = 0;
    else this.pauses.delete(model);
  }

  /** Returns the failure for which a model is paused, if it is. */
  find(model: string): CallFailure | undefined {
    const pause = this.pauses.get(model);
    return pause && Math.abs(this.now() - pause.atMs) < pause.delayMs ? pause.failure : undefined;
  }

  listLastingFailures(): CallFailure[] {
    return [...this.pauses.values()]
      .filter(({ count, atMs }) => count >= LASTING_FAILURES && this.now() - atMs < 2 * BACKOFF.mostMs)
      .map(({ failure }) => failure);
  }
}
