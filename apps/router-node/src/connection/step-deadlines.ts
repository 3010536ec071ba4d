/**
 * Derives the deadlines of a member's requests. An announcement states only when a round closes, so the member plans to
 * decide within another round length, or within the coordinator's default `proposalTimeoutMs` if that is shorter.
 */
import { type RoundConfig } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';

type RoundTimes = Pick<RoundConfig, 'round_time_ms' | 'deadline_ms'>;

const DECISION_MS = 30_000;
const MIN_POLL_MS = 2000;
/** Half of the coordinator's default `epochSetupTimeoutMs`, because the setup has two steps. */
export const EPOCH_STEP_MS = 7500;
/** An answer follows the decision, when the round can no longer be aborted, and can be many megabytes long. */
export const ANSWER_STEP_MS = MINUTE_MS;

/** Returns the time for one request. It leaves room for the round's other steps. */
export const getStepMs = ({ round_time_ms, deadline_ms }: RoundTimes): number =>
  Math.min(DECISION_MS, deadline_ms - round_time_ms) / 2;

/** Shortens the polls for work around the end of a round, because a lost long poll would outlast the decision. */
export class WorkPollTiming {
  private readonly rounds = new Map<string, RoundTimes>();

  /** @param round a verified announcement */
  observe({ cluster, round_time_ms, deadline_ms }: RoundTimes & { readonly cluster: string }): void {
    if (deadline_ms > (this.rounds.get(cluster)?.deadline_ms ?? 0))
      this.rounds.set(cluster, { round_time_ms, deadline_ms });
  }

  /** Returns how long the coordinator may hold the next poll, and after how long the poll counts as lost. */
  plan(pollWaitMs: number, nowMs: number): { waitMs: number; silenceMs?: number } {
    const closing = [...this.rounds.values()].filter(
      ({ deadline_ms }) => nowMs > deadline_ms - DECISION_MS - pollWaitMs && nowMs < deadline_ms + DECISION_MS,
    );
    if (closing.length === 0) return { waitMs: pollWaitMs };
    const shortMs = Math.max(MIN_POLL_MS, Math.ceil(Math.min(...closing.map(getStepMs)) / 3));
    const waitMs = Math.min(pollWaitMs, shortMs);
    return { waitMs, silenceMs: waitMs + shortMs };
  }
}
