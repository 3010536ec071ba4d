/**
 * Checks contributions in the background while their round is open, so that the member can report soon after it closes.
 * Errors are only logged here, because the check after the close finds and reports them.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { EarlyViews, viewChecker } from '@secagg/protocol/internal/core/member/check-views';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { type MemberIndex, type RoundConfig, SecaggError } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { preparationMs } from '../rounds/slot';
import { getEpochSecrets } from './epochs';
import { type Member, memberState } from './member';

const MIN_POLL_INTERVAL_MS = 500;
/** Polls never stop completely, because a node with other settings sends at another time. */
const MAX_POLL_INTERVAL_MS = 5000;
/** How long the results of early checks are retained after a round's deadline. */
const RETENTION_MS = MINUTE_MS;
/** The maximum number of rounds that are checked concurrently, however many the coordinator announces. */
const MAX_FOLLOWED = 32;

interface EarlyCheck {
  readonly stopped: AbortController;
  readonly views: EarlyViews;
  readonly epoch: number;
  readonly untilMs: number;
}

export class EarlyChecks {
  /** Keyed by the hexadecimal hash of the round's announcement. */
  private readonly running = new Map<string, EarlyCheck>();

  constructor(private readonly member: Member) {}

  isFollowing = (configHash: Uint8Array): boolean => this.running.has(getHashKey({ configHash }));

  follow(round: VerifiedRound, index: MemberIndex, signal: AbortSignal): void {
    if (this.running.size >= MAX_FOLLOWED) return;
    const { epoch, deadline_ms } = round.config;
    const untilMs = deadline_ms + RETENTION_MS;
    const checking: EarlyCheck = { stopped: new AbortController(), views: new EarlyViews(), epoch, untilMs };
    this.running.set(getHashKey(round), checking);
    this.check(round, index, checking.views, AbortSignal.any([signal, checking.stopped.signal])).catch(
      (error: unknown) => {
        const { code, message } = error instanceof SecaggError ? error : { code: 'internal', message: String(error) };
        if (!checking.stopped.signal.aborted)
          this.member.log.debug(
            { round: round.config.round, code, detail: message },
            'stopped checking contributions early',
          );
      },
    );
  }

  take(round: VerifiedRound): EarlyViews {
    const name = getHashKey(round);
    const checking = this.running.get(name);
    this.running.delete(name);
    checking?.stopped.abort();
    return checking?.views ?? new EarlyViews();
  }

  /** Stops and wipes the checks of expired rounds and of all rounds in the given epochs. */
  sweep(nowMs: number, erasedEpochs: readonly number[] = []): void {
    for (const [name, { stopped, views, epoch, untilMs }] of this.running) {
      if (nowMs <= untilMs && !erasedEpochs.includes(epoch)) continue;
      stopped.abort();
      views.wipe();
      this.running.delete(name);
    }
  }

  private async check(round: VerifiedRound, index: MemberIndex, early: EarlyViews, signal: AbortSignal) {
    const { client, contact } = this.member;
    const { cluster, round: number, epoch, max_participants: most } = round.config;
    const check = viewChecker(round, index, getEpochSecrets(this.member, epoch).kemSecret);
    const dueMs = this.predictFirstArrival(round.config);
    let lastArrivalMs = -Infinity;
    // At most one view per router is retained, however many the coordinator sends.
    for (let from = 0; from < most;) {
      const { views } = await contact.ask('arrivals', () =>
        client.arrivals(cluster, number, index, from, { signal, attempts: 1 }),
      );
      signal.throwIfAborted();
      for (const entry of views) {
        early.add(entry, check(entry));
        // Yield to the event loop between views.
        await yieldToEventLoop();
        signal.throwIfAborted();
      }
      from += views.length;
      if (views.length > 0) lastArrivalMs = contact.coordinatorNowMs;
      else await pause(choosePollInterval(contact.coordinatorNowMs, dueMs, lastArrivalMs), signal);
    }
  }

  /** Returns when a node with this node's settings would send, on the coordinator's clock. It depends on no data. */
  private predictFirstArrival(config: RoundConfig): number {
    const { clusters } = memberState(this.member).view.policy;
    const pairs = clusters.find(({ cluster }) => cluster === config.cluster)?.layout?.pairs;
    const neededMs = preparationMs(config, { ...this.member.config, pairs });
    return Math.max(config.send_from_ms, config.round_time_ms + neededMs);
  }
}

/**
 * Polls often when contributions are due and while they arrive. At other times, frequent polls could trip a rate limit.
 * The polls also slow down if nothing ever arrives, because a coordinator on PostgreSQL returns only empty pages.
 */
function choosePollInterval(nowMs: number, dueMs: number, lastArrivalMs: number): number {
  const intervalMs = Math.min((nowMs - lastArrivalMs) / 2, nowMs < dueMs ? dueMs - nowMs : (nowMs - dueMs) / 2);
  return clamp(intervalMs, MIN_POLL_INTERVAL_MS, MAX_POLL_INTERVAL_MS);
}

const getHashKey = ({ configHash }: Pick<VerifiedRound, 'configHash'>): string =>
  Buffer.from(configHash).toString('hex');
