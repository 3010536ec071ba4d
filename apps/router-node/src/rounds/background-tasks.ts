/** Runs the participant's tasks in the background, so that its polling loop never waits for them. */
import { type Node } from '../node';

export class BackgroundTasks {
  private readonly running = new Set<Promise<void>>();

  constructor(private readonly node: Pick<Node, 'contact' | 'log'>) {}

  /** Starts a task. If the task throws, it is restarted with backoff until it succeeds or the signal is aborted. */
  start(task: () => Promise<void>, signal: AbortSignal): void {
    const finished = this.runWithRestarts(task, signal)
      // Only the abort can reach this point, and it is not an error.
      .catch(() => undefined)
      .finally(() => this.running.delete(finished));
    this.running.add(finished);
  }

  /** Waits for the tasks that are running now. */
  async waitForAll(): Promise<void> {
    await Promise.allSettled(this.running);
  }

  private async runWithRestarts(task: () => Promise<void>, signal: AbortSignal): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await task();
      } catch (error) {
        signal.throwIfAborted();
        this.node.log.error({ error }, 'a participant task failed; restarting it');
        await this.node.contact.backOff(attempt, signal);
      }
    }
  }
}
