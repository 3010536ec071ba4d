/** The clock, timer, random source, network and warnings of the high-level API. The rest of the library uses no globals. */
import { randomFillSync } from 'node:crypto';
import { type RandomBytes } from '@secagg/schema';

export const systemRandom: RandomBytes = (length) => randomFillSync(new Uint8Array(length));

// eslint-disable-next-line no-restricted-properties -- the high-level API has a default clock
export const systemClock = (): number => Date.now();

// eslint-disable-next-line no-restricted-globals -- the high-level API measures durations for its metrics
const readMonotonicMs = (): number => performance.now();

// eslint-disable-next-line no-restricted-globals -- a node of the high-level API can connect with a URL
export const systemFetch = (url: URL, init: RequestInit): Promise<Response> => fetch(url, init);

/** Prints a warning to standard error, unless the application handles or disables Node's warnings. */
export function emitWarning(message: string, code: string): void {
  // eslint-disable-next-line no-restricted-globals -- the high-level API has no logger
  process.emitWarning(message, { code });
}

const emittedCodes = new Set<string>();

/** Like {@link emitWarning}, but only for the first warning with this code in the process. */
export function emitWarningOnce(message: string, code: string): void {
  if (emittedCodes.has(code)) return;
  emittedCodes.add(code);
  emitWarning(message, code);
}

/** Returns a function that reports the seconds since this call. */
export function startStopwatch(): () => number {
  const startMs = readMonotonicMs();
  return () => (readMonotonicMs() - startMs) / 1000;
}

/** Resolves after `ms`, or as soon as the signal is aborted. */
export function sleep(ms: number, abortSignal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      clearTimeout(timer);
      abortSignal?.removeEventListener('abort', finish);
      resolve();
    };
    // eslint-disable-next-line no-restricted-globals -- the high-level API waits between polls
    const timer = setTimeout(finish, abortSignal?.aborted ? 0 : ms);
    abortSignal?.addEventListener('abort', finish);
  });
}
