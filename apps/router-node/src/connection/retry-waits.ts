/**
 * Limits the node's waits between retries while a round or an epoch's setup is in progress. Otherwise, one maintenance
 * page with a long Retry-After would make the whole committee sleep through its deadline.
 */
import { limitWait, Pauses, STEP_WAIT_SHARE } from '@secagg/coordinator-api/http/backoff';
import { type RoundConfig } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { EPOCH_STEP_MS, getStepMs } from './step-deadlines';

type Round = Pick<RoundConfig, 'cluster' | 'round' | 'round_time_ms' | 'deadline_ms'>;

/** The coordinator's default `undecidedTimeoutMs`. */
const AFTER_DEADLINE_MS = 5 * MINUTE_MS;
/** Covers both steps of a setup, also after the coordinator has doubled its timeout. */
const SETUP_MS = MINUTE_MS;

export class RetryWaits {
  /** The latest round of each cluster. */
  private readonly rounds = new Map<string, Round & { isSettled?: true }>();
  private setupEndsAtMs = -Infinity;
  private readonly pauses = new Pauses();

  constructor(private readonly now: () => number) {}

  /** Records a verified announcement. If the round is new, the waits in progress end. */
  beginRound({ cluster, round, round_time_ms, deadline_ms }: Round): void {
    const latest = this.rounds.get(cluster);
    if (latest && round <= latest.round && round_time_ms <= latest.round_time_ms) return;
    this.rounds.set(cluster, { cluster, round, round_time_ms, deadline_ms });
    this.pauses.endAll();
  }

  /** Records that the node has a verified outcome of the round. */
  endRound({ cluster, round }: { readonly cluster: string; readonly round: number }): void {
    const latest = this.rounds.get(cluster);
    if (latest?.round === round) latest.isSettled = true;
  }

  /** Records that this member has taken a seat, and must deliver it and then sign the epoch. */
  beginSetup(): void {
    this.setupEndsAtMs = this.now() + SETUP_MS;
  }

  endSetup(): void {
    this.setupEndsAtMs = -Infinity;
  }

  /**
   * Waits for `waitMs`, or less if that would endanger a deadline.
   * @param deadlineMs the request's own deadline. Until then, the wait leaves at least half of the remaining time.
   */
  wait(waitMs: number, signal: AbortSignal, deadlineMs?: number): Promise<void> {
    const remainingMs = deadlineMs === undefined ? 0 : deadlineMs - this.now();
    const limitMs = remainingMs > 0 ? remainingMs / 2 : this.findShortestStepMs() * STEP_WAIT_SHARE;
    // eslint-disable-next-line no-restricted-properties -- jitter
    return this.pauses.wait(limitWait(waitMs, limitMs, Math.random()), signal);
  }

  /** Returns Infinity if nothing is in progress. */
  private findShortestStepMs(): number {
    const nowMs = this.now();
    const active = [...this.rounds.values()].filter(
      ({ isSettled, deadline_ms }) => !isSettled && nowMs < deadline_ms + AFTER_DEADLINE_MS,
    );
    return Math.min(nowMs < this.setupEndsAtMs ? EPOCH_STEP_MS : Infinity, ...active.map(getStepMs));
  }
}
