/** Derives a service's readiness from its recurring polls of the coordinator. */
import { type Condition } from '@secagg/conditions/condition';
import { type SecaggError } from '@secagg/schema';
import { CONTACT_CONDITIONS } from './contact-conditions';
import { contactProblem } from './contact-problem';

const ATTEMPTS = 3;

interface PollFailure {
  readonly sinceMs: number;
  readonly attempts: number;
  readonly problem: Condition;
}

/** Tracks failing polls. A poll counts as failed after repeated errors, or immediately if it has never succeeded. */
export class Polls<Poll extends string = string> {
  private readonly failing = new Map<Poll, PollFailure>();
  private readonly succeededOnce = new Set<Poll>();

  /** @param monotonicMs a monotonic clock, unaffected by changes to the system time */
  constructor(
    private readonly forMs: number,
    private readonly monotonicMs: () => number = () => performance.now(),
  ) {}

  get isFirstPending(): boolean {
    return this.succeededOnce.size === 0 && this.failing.size === 0;
  }

  succeeded(poll: Poll): void {
    this.succeededOnce.add(poll);
    this.failing.delete(poll);
  }

  failed(poll: Poll, error: SecaggError): void {
    const { sinceMs = this.monotonicMs(), attempts = 0 } = this.failing.get(poll) ?? {};
    this.failing.set(poll, { sinceMs, attempts: attempts + 1, problem: contactProblem(error) });
  }

  /** Forgets a poll that has stopped because the roster no longer gives this node the corresponding role. */
  ended(poll: Poll): void {
    this.failing.delete(poll);
  }

  problems(): Condition[] {
    const bad = [...this.failing].filter(
      ([poll, { attempts, sinceMs }]) =>
        !this.succeededOnce.has(poll) || (attempts >= ATTEMPTS && this.monotonicMs() - sinceMs >= this.forMs),
    );
    if (bad.length === 0 && this.succeededOnce.size === 0)
      return [CONTACT_CONDITIONS.coordinator_unreachable('the coordinator has not responded since startup')];
    const byReason = new Map(bad.map(([, { problem }]) => [problem.reason, problem]));
    return [...byReason.values()];
  }
}
