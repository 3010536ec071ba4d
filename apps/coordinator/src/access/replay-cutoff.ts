/**
 * Decides which operator requests may be replays because a recovery has lost their nonces (docs/design/protocol.md,
 * "Numbers and backups", rule 5).
 *
 * The journal has the time of the recovery, but the clock may have been ahead then. The recovery also happened before
 * this process learned of it, and the monotonic clock dates that moment correctly after the wall clock is corrected.
 */
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';

export class ReplayCutoff {
  private restoredAtMs: number | undefined;
  /** When this process first saw the latest recovery, on the monotonic clock. */
  private seenAtMs = 0;

  constructor(private readonly readMonotonicMs: () => number = () => performance.now()) {}

  /** Records the state's latest recovery. A late call is safe, because it only makes the cutoff later. */
  observe({ numbering: { restoredAtMs } }: CoordinatorState): void {
    if (restoredAtMs === this.restoredAtMs) return;
    this.restoredAtMs = restoredAtMs;
    this.seenAtMs = this.readMonotonicMs();
  }

  /** Returns the latest timestamp that must be rejected, or undefined if the coordinator has never recovered. */
  find(state: CoordinatorState, nowMs: number): number | undefined {
    this.observe(state);
    if (this.restoredAtMs === undefined) return undefined;
    const elapsedMs = this.readMonotonicMs() - this.seenAtMs;
    // Add the tolerance, because the corrected clock may be that far behind the clock that dated a lost request.
    return Math.min(this.restoredAtMs, nowMs - elapsedMs + state.view.policy.clock_tolerance_ms);
  }
}
