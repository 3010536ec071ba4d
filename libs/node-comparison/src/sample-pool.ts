/** Holds sampled requests in bounded memory until a test uses them. */
import { findBest, type LiveContest } from '@secagg/comparison';

export const POOL_CHARACTERS = 4 * 1024 * 1024;
/** A sample counts as at least this large, which limits the pool to 1,024 samples. */
const MIN_CHARACTERS = 4096;
const MAX_AGE_MS = 3_600_000;

export interface PooledSample {
  readonly contest: LiveContest;
  /** The model that answered the request, and what it billed. */
  readonly served: string;
  readonly usd: number;
  readonly caller: string;
  readonly json: string;
  readonly addedAtMs: number;
}

const getSize = ({ json }: PooledSample): number => Math.max(MIN_CHARACTERS, json.length);

export class SamplePool {
  private readonly samples: PooledSample[] = [];
  private readonly sizeByCaller = new Map<string, number>();
  private size = 0;

  /** A full pool drops the oldest sample of its largest caller, so that one caller cannot displace the others. */
  add(sample: PooledSample): void {
    this.samples.push(sample);
    this.resize(sample.caller, getSize(sample));
    while (this.size > POOL_CHARACTERS) {
      const [largest] = findBest(this.sizeByCaller, ([, size]) => size)!;
      this.remove(this.samples.find(({ caller }) => caller === largest)!);
    }
  }

  findLatest(isUsable: (sample: PooledSample) => boolean): PooledSample | undefined {
    return this.samples.findLast(isUsable);
  }

  remove(sample: PooledSample): void {
    this.samples.splice(this.samples.indexOf(sample), 1);
    this.resize(sample.caller, -getSize(sample));
  }

  dropExpired(nowMs: number): void {
    for (const sample of this.samples.filter(({ addedAtMs }) => Math.abs(nowMs - addedAtMs) > MAX_AGE_MS))
      this.remove(sample);
  }

  private resize(caller: string, change: number): void {
    const size = (this.sizeByCaller.get(caller) ?? 0) + change;
    this.size += change;
    if (size > 0) this.sizeByCaller.set(caller, size);
    else this.sizeByCaller.delete(caller);
  }
}
