/** Retains the prompts with the lowest hashes, which are a random sample that does not depend on the file's order. */
import { type Sample } from '@secagg/comparison/logged-call';
import { parseSample, serializeSample } from '@secagg/comparison/sample-json';

const LIMITS = { prompts: 20_000, bytes: 24 * 1024 * 1024 };
/** The sample may exceed its limits by this factor, so that it is rarely sorted. */
const SLACK = 1.125;

export interface Prompt extends Sample {
  /** The hash of the request. */
  readonly id: string;
}

export class PromptSample {
  /** The rows beyond the limits. Duplicates among them are not detected. */
  private unsampled = 0;
  /** Buffers are outside the heap, which would grow to several times the size of its content. */
  private readonly entries = new Map<string, Buffer>();
  private bytes = 0;
  private lowestDroppedId: string | undefined;

  constructor(private readonly limits = LIMITS) {}

  has(id: string): boolean {
    return this.entries.has(id);
  }

  add(prompt: Prompt): void {
    if (this.lowestDroppedId !== undefined && prompt.id >= this.lowestDroppedId) {
      this.unsampled += 1;
      return;
    }
    const json = serializeSample(prompt);
    // Unlike `Buffer.from`, this does not use a shared pool, which would keep dropped entries in memory.
    const entry = Buffer.alloc(Buffer.byteLength(json), json);
    this.entries.set(prompt.id, entry);
    this.bytes += entry.length;
    if (this.exceedsLimits(SLACK)) this.trim();
  }

  finish(): { prompts: Prompt[]; unsampled: number } {
    const prompts = this.trim().map((id) => ({ ...parseSample(this.entries.get(id)!.toString()), id }));
    return { prompts, unsampled: this.unsampled };
  }

  private exceedsLimits(factor: number): boolean {
    return this.entries.size > factor * this.limits.prompts || this.bytes > factor * this.limits.bytes;
  }

  /** Returns the remaining ids in ascending order. */
  private trim(): string[] {
    const ids = [...this.entries.keys()].sort();
    while (this.exceedsLimits(1)) {
      const id = ids.pop()!;
      this.bytes -= this.entries.get(id)!.length;
      this.entries.delete(id);
      this.lowestDroppedId = id;
      this.unsampled += 1;
    }
    return ids;
  }
}
