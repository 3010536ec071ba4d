/**
 * Helpers that poll for a condition. The timeouts only guard against hangs, and are generous to allow for busy
 * machines.
 */
import { setTimeout as pause } from 'node:timers/promises';

type Condition = () => boolean | Promise<boolean>;

const LIMIT_MS = 60_000;
/** The polling interval grows, because polling takes CPU time away from the work being awaited. */
const POLL_MS = { first: 10, last: 80, growth: 1.2 };
/** A long wait polls even less often, but a pause never exceeds this share of the time that has already passed. */
const LONG_WAIT = { share: 0.05, maxPollMs: 250 };

/** Avoids `performance.now`, which a test may move to skip a service's delays. */
const readClockMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** Returns whether the condition becomes true within `limitMs`. */
export async function pollUntil(condition: Condition, limitMs: number): Promise<boolean> {
  const startMs = readClockMs();
  for (let pollMs = POLL_MS.first; !(await condition()); pollMs = Math.min(POLL_MS.last, POLL_MS.growth * pollMs)) {
    const elapsedMs = readClockMs() - startMs;
    if (elapsedMs >= limitMs) return false;
    await pause(Math.max(pollMs, Math.min(LONG_WAIT.maxPollMs, LONG_WAIT.share * elapsedMs)));
  }
  return true;
}

/** Waits for a condition and throws on timeout. */
export async function eventually(what: string, condition: Condition, limitMs = LIMIT_MS): Promise<void> {
  if (!(await pollUntil(condition, limitMs))) throw new Error(`timed out waiting for: ${what}`);
}

/** Like {@link eventually}, but uses the condition's source code as the description. */
export const until = (condition: Condition, limitMs = LIMIT_MS): Promise<void> =>
  eventually(condition.toString(), condition, limitMs);

/** Processes the items in order, with at most `limit` calls in progress. */
export async function forEachConcurrently<T>(
  items: readonly T[],
  limit: number,
  act: (item: T) => Promise<void>,
): Promise<void> {
  const left = items.values();
  const work = async (): Promise<void> => {
    for (const item of left) await act(item);
  };
  await Promise.all(Array.from({ length: limit }, work));
}
