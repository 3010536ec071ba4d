/**
 * Declares what the store requires of its two kinds of sample. In a `Reservoir`, all pairs share one limit. In a
 * `QuotaSampler`, each pair has places of its own. `Sample` selects the kind that the policy requires.
 */
import { type PairQuota } from '@secagg/schema/internal/layout/quotas';
import { type StoredRow } from '../rows/observations';

/** The reports that one call has added to the store. */
export interface StoredBatch {
  /** The lowest id that a row of the batch can have. */
  readonly firstId: number;
  /** The rows of listed keys that the batch has stored. A later report of the batch may have withdrawn them. */
  readonly rows: readonly StoredRow[];
  readonly nowMs: number;
}

/** All methods that write run in the caller's transaction. */
export interface Sampler {
  /** The limits of each signed pair, or undefined if the pairs share the store. */
  readonly quota: PairQuota | undefined;
  /** The most rows that a round counts from one bucket. */
  readonly bucketLimit: number;
  /** The most rows that the node's own limit allows in a round, across all buckets. */
  readonly nodeLimit: number;
  /** True if a report of one signed pair can now displace a row of another. */
  readonly isFull: boolean;

  /** Returns false if no round could select a new report with this served key and draw. */
  admits(key: string, draw: number): boolean;

  /**
   * Adds a batch to the sample, and evicts some of the rows that no round can select.
   * @param size the number of waiting rows, including the batch
   * @returns the number of evicted rows
   */
  addBatch(batch: StoredBatch, size: number): number;

  /** Call this after an aborted round has returned its rows, which may have missed a change of their pairs. */
  reviewReturnedRows(): void;

  /** Evicts every waiting row that no round can select. The time of earlier evictions then has no effect. */
  evictSpareRows(): void;

  /** Frees the space of the rows that arrived before `beforeMs`. Call this before retention deletes any of them. */
  release(beforeMs: number): void;

  /** Call this after an alias may have changed the pair that a waiting row matches. */
  reviewPairs(): void;

  /** Discards the state in memory, so that every report is admitted again. */
  reset(): void;

  /** Returns a function that makes the state in memory valid again if the next transaction is rolled back. */
  saveState(): () => void;
}
