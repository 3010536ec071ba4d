/** Keeps the rows that wait for a round within their limits. It caches their numbers, because counting is slow. */
import { type JobOptions, type Jobs, type Urgency } from '@secagg/host';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type StoredBatch } from '../../store/observations/sample/sampler';

export interface WaitingLimits {
  readonly maxUnlistedObservations: number;
}

interface WaitingCounts {
  listed: number;
  unlisted: number;
}

export class WaitingSample {
  /** Undefined if the rows have to be counted again. */
  private cached: WaitingCounts | undefined;

  constructor(
    private readonly tables: Pick<ObservationTables, 'observations' | 'sample' | 'trackMemory'>,
    private readonly limits: WaitingLimits,
  ) {
    tables.trackMemory(() => () => this.forgetCounts());
  }

  get isFullOfUnlisted(): boolean {
    return this.count().unlisted >= this.limits.maxUnlistedObservations;
  }

  /** Counts the waiting rows before a batch changes them, so that {@link countStored} adds each new row once. */
  beginBatch(): void {
    this.count();
  }

  countStored(isListed: boolean): void {
    this.count()[isListed ? 'listed' : 'unlisted'] += 1;
  }

  /** Call this if a commit adds or removes rows without {@link countStored} or {@link trim}. */
  forgetCounts(): void {
    this.cached = undefined;
  }

  /** Adds a batch to the sample, and evicts the rows that exceed its limits, in the caller's transaction. */
  trim(batch: StoredBatch): void {
    const { observations, sample } = this.tables;
    const expected = this.count();
    // Linking reports of one call can withdraw rows that were already counted.
    if (expected.listed + expected.unlisted !== observations.counts().waiting) this.forgetCounts();
    const counts = this.count();
    counts.listed -= sample.sampler.addBatch(batch, counts.listed);
  }

  /**
   * Discards the state derived from the waiting rows: their counts, the highest draws that a full store admits, and an
   * eviction in progress.
   *
   * Call this in every job step that changes which rows wait or how they are limited, except for reports: a new
   * policy or catalogue, a claim and its settlement, renaming, expiry and clearing. Do not call it otherwise, because
   * it abandons an eviction that spans several commits.
   */
  reset(): void {
    this.forgetCounts();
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

  private count(): WaitingCounts {
    if (this.cached) return this.cached;
    const listed = this.tables.sample.size;
    this.cached = { listed, unlisted: this.tables.observations.counts().waiting - listed };
    return this.cached;
  }
}
