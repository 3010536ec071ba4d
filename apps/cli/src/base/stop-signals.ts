/** Turns a signal to stop into an exit status, so that a command can clean up first. */
import { constants } from 'node:os';
import { ExitWithStatus } from './output';

export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

/**
 * Keeps this process alive until the task has finished. Node.js delivers signals only while it waits, so a task that
 * no longer waits for anything finishes normally.
 * @param task receives a signal that is aborted if the task should finish early
 * @throws ExitWithStatus if this process received a signal to stop
 */
export async function deferStopSignals<Result>(task: (stop: AbortSignal) => Result | Promise<Result>): Promise<Result> {
  const stop = new AbortController();
  const handle = (signal: NodeJS.Signals): void => stop.abort(new ExitWithStatus(128 + constants.signals[signal]));
  for (const name of STOP_SIGNALS) process.on(name, handle);
  try {
    const result = await task(stop.signal);
    stop.signal.throwIfAborted();
    return result;
  } finally {
    for (const name of STOP_SIGNALS) process.off(name, handle);
  }
}
