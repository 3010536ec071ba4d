/** Lets a benchmark end a node's ten-minute wait between cleanups, so that expiry keeps pace with faster traffic. */
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { eventually } from '@secagg/test-support/wait';

const WAITING = 'waiting for the next cleanup';
const TIMEOUT_MS = 600_000;

/** The node preloads this script, because a released build has no other way to start a cleanup. */
export const CLEANUP_PRELOAD = `
  const original = setTimeout;
  globalThis.setTimeout = Object.assign((callback, ms, ...args) => {
    if (ms !== 600000) return original(callback, ms, ...args);
    process.once('SIGUSR2', () => callback(...args));
    console.log('${WAITING}');
    return original(() => {}, ms);
  }, original);`;

export class CleanupTimer {
  private isWaiting = false;

  readonly onLine = (line: string): void => {
    this.isWaiting ||= line === WAITING;
  };

  /** Runs one cleanup to its end. */
  async fire(node: ServiceProcess): Promise<void> {
    await this.untilWaiting();
    this.isWaiting = false;
    node.signal('SIGUSR2');
    await this.untilWaiting();
  }

  async untilWaiting(): Promise<void> {
    await eventually('the node to finish its cleanup', () => this.isWaiting, TIMEOUT_MS);
  }
}
