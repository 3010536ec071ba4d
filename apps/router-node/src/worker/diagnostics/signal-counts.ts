/** Counts the listed and unlisted requests in the waiting signals, and updates the counts as signals arrive. */
import { type SignalTotals } from '@secagg/schema/internal/signal/totals';

export type KeyCount = [key: string, requests: number];

/** Sorts the largest count first. */
export const compareCounts = ([, a]: KeyCount, [, b]: KeyCount): number => b - a;

export class SignalCounts {
  listed = 0;
  unlisted = 0;
  /** The requests of each unlisted pair. */
  readonly unlistedByKey = new Map<string, number>();
  /** The unlisted pairs that have the most requests. */
  largestUnlisted: readonly KeyCount[] = [];

  /** @param maxLargest the maximum length of `largestUnlisted` */
  constructor(
    private readonly isListed: (key: string) => boolean,
    private readonly maxLargest: number,
  ) {}

  add({ pairs }: SignalTotals): void {
    // Counts only increase, so a pair can join the largest only when it changes.
    const candidates = new Map(this.largestUnlisted);
    for (const [key, { requests = 0 }] of Object.entries(pairs)) {
      if (this.isListed(key)) {
        this.listed += requests;
        continue;
      }
      const total = (this.unlistedByKey.get(key) ?? 0) + requests;
      this.unlisted += requests;
      this.unlistedByKey.set(key, total);
      candidates.set(key, total);
    }
    this.largestUnlisted = [...candidates].sort(compareCounts).slice(0, this.maxLargest);
  }
}
