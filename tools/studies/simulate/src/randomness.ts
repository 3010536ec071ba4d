/** Supplies the simulator's randomness, and replays it to reconstruct a router's noise when checking a sum. */
import { type RandomBytes } from '@secagg/schema';
import { random, unsafeSeededRandom } from '@secagg/test-support/random';

/**
 * UNSAFE: a random source that can record its output. A router erases its noise after use, so sampling the noise again
 * from the same bytes is the only way to compute the expected sum.
 */
export class UnsafeRecorder {
  private record: Uint8Array[] | undefined;

  /** @param seed makes the output reproducible; defaults to the operating system's generator */
  constructor(seed?: string) {
    this.source = seed === undefined ? random : unsafeSeededRandom(seed);
  }

  private readonly source: RandomBytes;

  readonly random: RandomBytes = (length) => {
    const bytes = this.source(length);
    this.record?.push(new Uint8Array(bytes));
    return bytes;
  };

  /** Runs `draw`, and returns its result together with a source that replays the bytes it consumed, in order. */
  recording<T>(draw: () => T): { result: T; again: RandomBytes } {
    const record: Uint8Array[] = [];
    this.record = record;
    try {
      const result = draw();
      let next = 0;
      return { result, again: (length) => replay(record[next++], length) };
    } finally {
      this.record = undefined;
    }
  }
}

function replay(bytes: Uint8Array | undefined, length: number): Uint8Array {
  if (bytes?.length !== length)
    throw new Error('cannot replay randomness: the requests differ from the recorded sequence');
  return new Uint8Array(bytes);
}
