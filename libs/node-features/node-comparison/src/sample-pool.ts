/**
 * Holds sampled requests until a test uses them. Their text is in one fixed buffer, because discarded strings would
 * accumulate on the heap between garbage collections.
 */
import { type LiveEvaluation } from '@secagg/comparison/advisor-state';
import { findBest } from '@secagg/comparison/counts';
import { HOUR_MS } from '@secagg/schema/internal/time-units';

const BLOCKS = 1024;
const BLOCK_BYTES = 4096;
export const POOL_BYTES = BLOCKS * BLOCK_BYTES;
const MAX_AGE_MS = HOUR_MS;

interface SampleFacts {
  readonly evaluation: LiveEvaluation;
  /** The model that answered the request, and what it billed. */
  readonly served: string;
  readonly usd: number;
  readonly caller: string;
  readonly addedAtMs: number;
}

export interface PooledSample extends SampleFacts {
  readonly blocks: readonly Buffer[];
  readonly bytes: number;
}

export class SamplePool {
  private readonly samples: PooledSample[] = [];
  private readonly blocksByCaller = new Map<string, number>();
  private readonly free: Buffer[];

  constructor() {
    const buffer = Buffer.alloc(POOL_BYTES);
    this.free = Array.from({ length: BLOCKS }, (_, i) => buffer.subarray(i * BLOCK_BYTES, (i + 1) * BLOCK_BYTES));
  }

  /**
   * A full pool drops the oldest sample of its largest caller, so that one caller cannot displace the others.
   * @param json a text that is smaller than the pool
   */
  add(facts: SampleFacts, json: string): void {
    const text = Buffer.from(json);
    const needed = Math.ceil(text.length / BLOCK_BYTES);
    while (this.free.length < needed) {
      const [largest] = findBest(this.blocksByCaller, ([, count]) => count)!;
      this.remove(this.samples.find(({ caller }) => caller === largest)!);
    }
    const blocks = this.free.splice(-needed);
    blocks.forEach((block, i) => text.copy(block, 0, i * BLOCK_BYTES));
    this.samples.push({ ...facts, blocks, bytes: text.length });
    this.countBlocks(facts.caller, needed);
  }

  findLatest(isUsable: (sample: PooledSample) => boolean): PooledSample | undefined {
    return this.samples.findLast(isUsable);
  }

  listLatestFirst(isUsable: (sample: PooledSample) => boolean): PooledSample[] {
    return this.samples.filter(isUsable).reverse();
  }

  read({ blocks, bytes }: PooledSample): string {
    return Buffer.concat(blocks, bytes).toString();
  }

  remove(sample: PooledSample): void {
    this.samples.splice(this.samples.indexOf(sample), 1);
    for (const block of sample.blocks) this.free.push(block.fill(0));
    this.countBlocks(sample.caller, -sample.blocks.length);
  }

  dropExpired(nowMs: number): void {
    for (const sample of this.samples.filter(({ addedAtMs }) => Math.abs(nowMs - addedAtMs) > MAX_AGE_MS))
      this.remove(sample);
  }

  private countBlocks(caller: string, change: number): void {
    const count = (this.blocksByCaller.get(caller) ?? 0) + change;
    if (count > 0) this.blocksByCaller.set(caller, count);
    else this.blocksByCaller.delete(caller);
  }
}
