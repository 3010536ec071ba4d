/** Keeps the rows that wait for a round within their limits. */
import { type JobOptions, type Jobs, type Urgency } from '@secagg/host/threads/jobs';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type StoredBatch } from '../../store/observations/sample/sampler';

export class WaitingSample {
  constructor(private readonly tables: Pick<ObservationTables, 'sample'>) {}

  /** Adds a batch to the sample, and evicts the rows that exceed its limits, in the caller's transaction. */
  trim(batch: StoredBatch): void {
    const { sample } = this.tables;
    sample.sampler.addBatch(batch, sample.size);
  }

  /**
   * Discards the state derived from the waiting rows: the highest draws that a full store admits, and an eviction in
   * progress.
   *
   * Call this in every job step that changes which rows wait or how they are limited, except for reports: a new
   * policy, a claim and its settlement, renaming, expiry and clearing. Do not call it otherwise, because it abandons
   * an eviction that spans several commits.
   */
  reset(): void {
    this.tables.sample.sampler.reset();
  }

  /** Runs a job that repeats `step` until it returns true, and resets the sample after each step. */
  changeInSteps(jobs: Jobs, urgency: Urgency, step: () => boolean, options?: JobOptions): Promise<void> {
    const runStep = (): { done: undefined } | undefined => {
      const isDone = step();
      this.reset();
      return isDone ? { done: undefined } : undefined;
    };
    return jobs.do(urgency, runStep, options);
  }
}
