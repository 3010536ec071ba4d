/** Random sources for tests and tools. The seeded sources are UNSAFE, because the seed reveals all of their output. */
import { createCipheriv, createHash, randomFillSync } from 'node:crypto';

type RandomBytes = (length: number) => Uint8Array;

/** Random bytes from the operating system. */
export const random: RandomBytes = (length) => randomFillSync(new Uint8Array(length));

/** UNSAFE: reproducible bytes from AES-256-CTR, keyed with the hash of a seed. */
export function unsafeSeededRandom(seed: string): RandomBytes {
  const cipher = createCipheriv('aes-256-ctr', createHash('sha256').update(seed).digest(), new Uint8Array(16));
  return (length) => new Uint8Array(cipher.update(new Uint8Array(length)));
}

/** Returns uniform random numbers in [0, 1). */
export type Uniform = () => number;

/**
 * UNSAFE: a reproducible uniform generator (mulberry32). It is adequate for synthetic traffic and keeps tests
 * deterministic.
 */
export function uniform(seed: number): Uniform {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** Hashes a string to a 32-bit seed with FNV-1a. */
export function hashSeed(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash >>> 0;
}

/** Shuffles an array in place. */
export function shuffle<T>(items: T[], next: Uniform): T[] {
  for (let i = items.length - 1; i > 0; i--) {
    const j = Math.floor(next() * (i + 1));
    [items[i], items[j]] = [items[j], items[i]];
  }
  return items;
}

/** Generates standard normal numbers, consuming two uniform numbers for each (Box–Muller). */
export const gaussianFrom =
  (next: Uniform): (() => number) =>
  () =>
    Math.sqrt(-2 * Math.log(1 - next())) * Math.cos(2 * Math.PI * next());

/** UNSAFE: reproducible random choices that depend only on the seed. */
export class UnsafeDraw {
  private readonly state: Uint32Array;

  constructor(seed: string) {
    // Expand the hash into four state words, and mix them with sfc32 (Doty-Humphrey).
    const hash = hashSeed(seed);
    this.state = Uint32Array.from([hash, hash ^ 0x9e3779b9, Math.imul(hash, 0x85ebca6b), 1]);
    for (let i = 0; i < 12; i++) this.word();
  }

  /** Returns 32 random bits. */
  word(): number {
    const s = this.state;
    const result = (s[0] + s[1] + s[3]) >>> 0;
    s[3]++;
    s[0] = s[1] ^ (s[1] >>> 9);
    s[1] = s[2] + (s[2] << 3);
    s[2] = ((s[2] << 21) | (s[2] >>> 11)) + result;
    return result;
  }

  /** Returns an integer in [0, n), or 0 if n is 0. */
  below(n: number): number {
    return n > 0 ? this.word() % n : 0;
  }

  chance(probability: number): boolean {
    return this.word() < probability * 2 ** 32;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)];
  }

  bytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => this.word() & 0xff);
  }
}
