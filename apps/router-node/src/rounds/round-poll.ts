/**
 * Times the long poll for the next round, so that the node can still join that round if the network loses the poll.
 * The node expects the next round to resemble the last one. The timing never depends on the node's data.
 */
import { type RoundConfig } from '@secagg/schema';
import { preparationMs, type SlotConfig } from './slot';

/** The limit for a round and a node with default settings. It applies until the node has accepted a round. */
const DEFAULT_SILENCE_MS = 15_000;
/** Prevents very short rounds from causing frequent polls. */
const MIN_SILENCE_MS = 10_000;
/** How late the response to a poll may be. */
const RESPONSE_GRACE_MS = 5000;
/** The time reserved for polling again and uploading the contribution. */
const RECOVERY_MS = 2000;

export class RoundPollTiming {
  private silenceMs = DEFAULT_SILENCE_MS;

  /** @param round a verified announcement */
  observe(round: RoundConfig, config: SlotConfig): void {
    const { round_time_ms, send_from_ms, deadline_ms } = round;
    const latestSendMs = Math.max(send_from_ms, round_time_ms + preparationMs(round, config)) + config.sendSpreadMs;
    this.silenceMs = Math.max(MIN_SILENCE_MS, Math.floor(deadline_ms - latestSendMs - RECOVERY_MS));
  }

  /** Returns how long the coordinator may hold the next poll, and after how long the poll counts as lost. */
  plan(pollWaitMs: number): { waitMs: number; silenceMs: number } {
    const { silenceMs } = this;
    return { waitMs: Math.min(pollWaitMs, silenceMs - RESPONSE_GRACE_MS), silenceMs };
  }
}
