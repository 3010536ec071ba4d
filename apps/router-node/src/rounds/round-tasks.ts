/** Runs the participant's tasks in the background, so that its polling loop never waits for them. */
import { type Node } from '../node';
import { TASKS } from '../tasks';

export class RoundTasks {
  private readonly running = new Set<Promise<void>>();

  constructor(private readonly node: Pick<Node, 'contact' | 'tasks'>) {}

  /**
   * Starts a task. If the task throws, it is restarted until it succeeds or the signal is aborted. The delays are those
   * of any other request to the coordinator.
   * @param subject identifies the task in the log
   */
  start(subject: string, task: () => Promise<void>, signal: AbortSignal): void {
    const finished = this.runWithRestarts(subject, task, signal)
      // Only the abort can reach this point, and it is not an error.
      .catch(() => undefined)
      .finally(() => this.running.delete(finished));
    this.running.add(finished);
  }

  /** Waits for the tasks that are running now. */
  async waitForAll(): Promise<void> {
    await Promise.allSettled(this.running);
  }

  private async runWithRestarts(subject: string, task: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const { contact, tasks } = this.node;
    for (let attempt = 1; !(await tasks.attempt(TASKS.participation, task, { subject, signal })); attempt++)
      await contact.backOff(attempt, signal);
  }
}
