import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type Call } from './change-detection';
import { type OutageFailures } from './outcomes';

/** Failures that do not fit remain in the priors. */
const MAX_ENTRIES = 1000;

/** Totals the failures of one model's outage by task and hour, so that they can be removed from the priors later. */
export class OutageLedger {
  private readonly entries = new Map<string, OutageFailures>();

  /** @param isOfOneCaller true if all calls come from the same caller */
  constructor(
    private readonly model: string,
    private readonly isOfOneCaller = false,
  ) {}

  add(call: Call): void {
    const { failure, task, isInPriors, latencyMs, isUntimed = false, reportedAtMs } = call;
    if (!failure || !isInPriors || task === undefined) return;
    call.isInPriors = false;
    const hourMs = reportedAtMs - (reportedAtMs % HOUR_MS);
    const key = `${hourMs}:${task}`;
    if (this.entries.size >= MAX_ENTRIES && !this.entries.has(key)) return;
    const { count = 0, sum = 0, squares = 0, untimed = 0 } = this.entries.get(key) ?? {};
    const seconds = latencyMs / 1000;
    this.entries.set(key, {
      model: this.model,
      task,
      ...(this.isOfOneCaller && call.callerKey !== undefined && { callerKey: call.callerKey }),
      hourMs,
      count: count + 1,
      sum: sum + seconds,
      squares: squares + seconds * seconds,
      ...((isUntimed || untimed > 0) && { untimed: untimed + Number(isUntimed) }),
    });
  }

  /** Returns the totals and empties the ledger. */
  drain(): OutageFailures[] {
    const totals = [...this.entries.values()];
    this.entries.clear();
    return totals;
  }
}
