/** Turns a signal to stop into an exit status, as in the other steps of a command's check. */
import { constants } from 'node:os';
import { ExitWithStatus } from '../output';

export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

/**
 * Keeps this process alive until the task has finished.
 * @throws ExitWithStatus if this process received a signal to stop
 */
export async function deferStopSignals<Result>(task: () => Promise<Result>): Promise<Result> {
  let received: NodeJS.Signals | undefined;
  const handle = (signal: NodeJS.Signals): void => {
    received = signal;
  };
  for (const name of STOP_SIGNALS) process.on(name, handle);
  try {
    const result = await task();
    if (received) throw new ExitWithStatus(128 + constants.signals[received]);
    return result;
  } finally {
    for (const name of STOP_SIGNALS) process.off(name, handle);
  }
}
