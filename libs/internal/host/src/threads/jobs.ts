/** Runs jobs one step at a time in priority order, so that a round waits for at most the step in progress. */

export type Urgency = 'round' | 'release' | 'other';

/**
 * Runs one step of a job, which must take well under a second.
 * @returns the job's result, or undefined if more steps remain
 */
export type Step<T> = () => { readonly done: T } | undefined;

const ORDER: readonly Urgency[] = ['round', 'release', 'other'];

export class Jobs {
  private readonly waiting: Readonly<Record<Urgency, (() => boolean)[]>> = { round: [], release: [], other: [] };
  private isRunning = false;

  do<T>(urgency: Urgency, step: Step<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.waiting[urgency].push(() => {
        try {
          const result = step();
          if (result) resolve(result.done);
          return result !== undefined;
        } catch (error) {
          reject(error);
          return true;
        }
      });
      if (this.isRunning) return;
      this.isRunning = true;
      setImmediate(() => this.run());
    });
  }

  private run(): void {
    const queue = ORDER.map((urgency) => this.waiting[urgency]).find(({ length }) => length > 0);
    this.isRunning = queue !== undefined;
    if (!queue) return;
    if (queue[0]()) queue.shift();
    // Yield before the next step, because a more urgent job may have arrived.
    setImmediate(() => this.run());
  }
}
