/** Shows where random values come from, by replacing the platform's generator with a seeded stream. */
import crypto from 'node:crypto';
import { unsafeSeededRandom } from './random';

/** Every short length, and the lengths around each power of two up to Web Crypto's limit. */
export const RANDOM_LENGTHS = [
  ...Array(1024).keys(),
  ...[10, 11, 12, 13, 14, 15].flatMap((bits) => [2 ** bits, 2 ** bits + 1, 2 ** (bits + 1) - 1]),
  2 ** 16,
];

/**
 * Runs a function while the platform's generator returns the bytes of `unsafeSeededRandom(seed)`.
 * @returns the function's result, and all the bytes that it drew
 */
export async function withSeededPlatform<T>(
  seed: string,
  work: () => T,
): Promise<{ result: Awaited<T>; drawn: Buffer }> {
  const next = unsafeSeededRandom(seed);
  const drawn: Uint8Array[] = [];
  const fill = (array: ArrayBufferView): ArrayBufferView => {
    const bytes = next(array.byteLength);
    drawn.push(bytes);
    new Uint8Array(array.buffer, array.byteOffset).set(bytes);
    return array;
  };
  const { randomFillSync, randomBytes } = crypto;
  Object.assign(crypto, { randomFillSync: fill, randomBytes: (length: number) => fill(Buffer.alloc(length)) });
  Object.assign(globalThis.crypto, { getRandomValues: fill });
  try {
    return { result: await work(), drawn: Buffer.concat(drawn) };
  } finally {
    Object.assign(crypto, { randomFillSync, randomBytes });
    Reflect.deleteProperty(globalThis.crypto, 'getRandomValues');
  }
}

/** Returns `platform` if the platform's generator alone determines a function's result, which must be JSON. */
export async function findRandomSource(work: () => unknown): Promise<'platform' | 'another source' | 'none'> {
  const run = async (seed: string): Promise<string> => JSON.stringify((await withSeededPlatform(seed, work)).result);
  const first = await run('first');
  if (first !== (await run('first'))) return 'another source';
  return first === (await run('second')) ? 'none' : 'platform';
}
