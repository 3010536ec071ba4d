/**
 * Simulates how a node delivers a contribution: it resends the same bytes until it gets a receipt, honouring
 * Retry-After.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { type CoordinatorClient } from '@secagg/client';
import { backoffDelay, waitAfter } from '@secagg/coordinator-api/http/backoff';
import { count, type Counts } from '@secagg/sandbox/report';
import { SecaggError } from '@secagg/schema';

export const createRequestCounts = () => ({
  sent: 0,
  accepted: 0,
  /** Rejections that included a retry delay. */
  toldToRetry: 0,
  /** Counts of all other failures, by problem code or error message. */
  failed: {} as Counts,
  /** Time from the first attempt to the receipt, in milliseconds. */
  latenciesMs: [] as number[],
  /** The `performance.now()` timestamp of each receipt. */
  acceptedAtMs: [] as number[],
});

/** Counts request outcomes. */
export type RequestCounts = ReturnType<typeof createRequestCounts>;

const REQUEST_TIMEOUT_MS = 30_000;

/** @returns whether a receipt arrived before `untilMs`, which is a `performance.now()` timestamp */
export async function contributeUntilAccepted(
  client: CoordinatorClient,
  cluster: string,
  round: number,
  body: () => Uint8Array,
  untilMs: number,
  counts: RequestCounts,
): Promise<boolean> {
  const startedMs = performance.now();
  for (let attempt = 1; performance.now() < untilMs; attempt++) {
    counts.sent += 1;
    let delayMs = backoffDelay({ firstMs: 100, mostMs: 5000 }, attempt, Math.random());
    try {
      await client.contribute(cluster, round, body(), { attempts: 1, timeoutMs: REQUEST_TIMEOUT_MS });
      counts.accepted += 1;
      counts.acceptedAtMs.push(performance.now());
      counts.latenciesMs.push(performance.now() - startedMs);
      return true;
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      if (typeof error.details.retryAfterMs === 'number') counts.toldToRetry += 1;
      else count(counts.failed, error.details.unreachable === true ? error.message : error.code);
      delayMs = waitAfter(error, delayMs, Math.random());
    }
    await pause(Math.min(delayMs, Math.max(0, untilMs - performance.now())));
  }
  return false;
}
