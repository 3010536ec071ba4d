/**
 * Handles the coordinator's unsigned responses (docs/design/protocol.md, "Unsigned answers"). None of them is treated
 * as final.
 */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { type RoundStatus } from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { type Node } from '../node';
import { assertSecaggError } from '../connection/coordinator-contact';

/** Tracks the round number above which the node polls for open rounds. */
export class RoundCursor {
  /**
   * The number of an announced round that the node rejected. Polls request only later rounds, until a poll returns no
   * round.
   */
  private skippedRound = 0;
  /** The highest round that passed all checks, whether or not its contribution was ready in time. */
  private prepared = 0;

  /** @param answered the highest round of the cluster that the node has answered, or 0 if there is none */
  after(answered: number): number {
    return Math.max(answered, this.prepared, this.skippedRound);
  }

  recordStarted(round: number): void {
    this.prepared = Math.max(round, this.prepared);
  }

  /** @param isAnnounced whether the coordinator signed the round and its number is within the allowed range */
  recordRejected(round: number, isAnnounced: boolean): void {
    if (isAnnounced) this.skippedRound = round;
  }

  /** Resets the cursor after an empty or failed poll, so that rejected rounds are considered again. */
  reset(): void {
    this.skippedRound = 0;
  }
}

const MAX_REJECTIONS = 4;
const MAX_PAUSE_MS = 30_000;

export const isRejectionFinal = (count: number, leftMs: number): boolean => count >= MAX_REJECTIONS || leftMs <= 0;

export const getRejectionDelayMs = (leftMs: number): number => Math.min(MAX_PAUSE_MS, leftMs / MAX_REJECTIONS);

/** `away` means that there was no usable response. `unknown` means that the coordinator has no record of the round. */
export type ReportedStatus = RoundStatus | 'away' | 'unknown';

/** Long-polls the status of a round until the round finishes or the poll times out. */
export async function pollRoundStatus(
  { client, contact, config }: Pick<Node, 'client' | 'contact' | 'config'>,
  cluster: string,
  round: number,
  signal: AbortSignal,
): Promise<ReportedStatus> {
  try {
    const status = await contact.ask('round-status', () =>
      client.roundStatus(cluster, round, { waitMs: config.pollWaitMs }, { signal }),
    );
    return status && status.round === round && status.cluster === cluster ? status : 'away';
  } catch (error) {
    assertSecaggError(error, signal);
    return error.code === 'no_round' || error.code === 'not_found' ? 'unknown' : 'away';
  }
}

/** Returns true if the coordinator reports the round as finished. An `undecided` round may still be decided later. */
export const isReportedFinished = (reported: ReportedStatus): boolean =>
  reported === 'unknown' || (reported !== 'away' && isFinalPhase(reported.phase));

const MAX_BACKOFF_MS = 600_000;

/** Backs off between unsuccessful attempts, waiting a quarter of the time that has elapsed since the first wait. */
export class ElapsedBackoff {
  private sinceMs: number | undefined;

  /** Milliseconds since the first wait, on the monotonic clock. */
  get elapsedMs(): number {
    return this.sinceMs === undefined ? 0 : performance.now() - this.sinceMs;
  }

  async wait(signal: AbortSignal): Promise<void> {
    this.sinceMs ??= performance.now();
    await pause(Math.min(MAX_BACKOFF_MS, this.elapsedMs / 4), signal);
  }
}

/**
 * Remembers the hash of the work that a member handled last, so that the coordinator does not resend it immediately.
 */
export class SeenWork {
  private hash: string | undefined;

  handled(hash: string): void {
    this.hash = hash;
  }

  /** Returns the hash only once, so that any work the coordinator is still waiting for is handled again later. */
  take(): string | undefined {
    const { hash } = this;
    this.hash = undefined;
    return hash;
  }
}
