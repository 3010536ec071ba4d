/** Tracks the recent failures to store reports. The state is only in memory, because a full disk could not store it. */
import { describeSystemError } from '@secagg/host/faults';
import { SecaggError } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type FailedWrites } from '../../conditions/machine-conditions';

/** One successful write does not clear the failures, because a nearly full disk still accepts some small writes. */
const RECOVERY_MS = MINUTE_MS;
/** The failures also clear without a successful write, because the gateway may have nothing more to report. */
const EXPIRY_MS = 10 * MINUTE_MS;

export class WriteFailures {
  private recent: FailedWrites | undefined;
  private lastFailureMs = 0;

  constructor(private readonly monotonicMs: () => number = () => performance.now()) {}

  recordSuccess(): void {
    this.recent &&= { ...this.recent, consecutive: 0 };
  }

  recordFailure(error: unknown): void {
    const { failures = 0, consecutive = 0 } = this.describe() ?? {};
    // The message of an unknown error could quote a report.
    const cause = isStoreUnavailable(error) ? error.message : describeSystemError(error);
    this.recent = { failures: failures + 1, consecutive: consecutive + 1, cause };
    this.lastFailureMs = this.monotonicMs();
  }

  /** Runs a write and records its outcome. The rejection of invalid input is neither a success nor a failure. */
  track<T>(write: () => T): T {
    try {
      const result = write();
      this.recordSuccess();
      return result;
    } catch (error) {
      if (!(error instanceof SecaggError) || isStoreUnavailable(error)) this.recordFailure(error);
      throw error;
    }
  }

  /** Returns undefined if no write has failed, or if the failures have cleared. */
  describe(): FailedWrites | undefined {
    const lifetimeMs = this.recent?.consecutive === 0 ? RECOVERY_MS : EXPIRY_MS;
    return this.monotonicMs() - this.lastFailureMs < lifetimeMs ? this.recent : undefined;
  }
}

/** Returns true if another process has locked the database, or if the store has stopped. */
const isStoreUnavailable = (error: unknown): error is SecaggError =>
  error instanceof SecaggError && error.code === 'unavailable';
