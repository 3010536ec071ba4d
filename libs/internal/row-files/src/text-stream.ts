/** Decompresses and decodes a text file, one chunk at a time. */
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { InvalidValueError } from '@secagg/host';
import { createTextDecoder } from '@secagg/schema/internal';

/** The length of gzip's signature, and of a byte order mark in UTF-16. */
const SIGNATURE_BYTES = 2;

/** On Windows, writing CRLF to a file in text mode produces CR CR LF, which is still one line break. */
const normalise = (text: string): string => text.replace(/\r\r?\n|\r/g, '\n').replaceAll('\uFEFF', '');

export interface TextOptions {
  /** Receives the number of bytes that have been decompressed so far, and throws if they are too many. */
  readonly checkSize?: (bytes: number) => void;
  /** Follows the error for a file in another encoding. */
  readonly encodingHint?: string;
}

/** Returns the first chunks, which have at least `length` elements unless the stream is shorter, and the whole stream. */
export async function peek<T extends string | Buffer>(
  source: AsyncIterable<T>,
  length: number,
): Promise<[head: T[], all: AsyncIterable<T>]> {
  const iterator = source[Symbol.asyncIterator]();
  const head: T[] = [];
  for (let missing = length; missing > 0;) {
    const next = await iterator.next();
    if (next.done) break;
    head.push(next.value);
    missing -= next.value.length;
  }
  async function* replay(): AsyncGenerator<T> {
    yield* head;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  return [head, replay()];
}

/**
 * Yields the text of a file, which may use gzip, with `\n` as its line separator. It removes every byte order mark,
 * because files that were joined have one at the start of each part. The caller closes `file`.
 * @throws InvalidValueError if the content is damaged or not text, with a message that continues the file's name
 */
export async function* streamText(file: AsyncIterable<Buffer>, options: TextOptions = {}): AsyncGenerator<string> {
  const [head, chunks] = await peek(decompress(file), SIGNATURE_BYTES);
  const decode = createTextDecoder(Buffer.concat(head), (problem) => {
    throw new InvalidValueError(options.encodingHint ? `${problem} (${options.encodingHint})` : problem);
  });
  let size = 0;
  let pending = '';
  for await (const chunk of chunks) {
    size += chunk.length;
    options.checkSize?.(size);
    const text = pending + decode(chunk, false);
    // A chunk can end in the middle of a line break.
    [pending] = /\r*$/.exec(text.slice(-2))!;
    yield normalise(text.slice(0, text.length - pending.length));
  }
  // The decoder throws if the file ends in the middle of a character.
  decode(new Uint8Array(), true);
  yield normalise(pending);
}

async function* decompress(file: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const [head, chunks] = await peek(file, SIGNATURE_BYTES);
  const isCompressed = Buffer.concat(head).toString('hex', 0, SIGNATURE_BYTES) === '1f8b';
  try {
    // The iteration throws any error that the callback receives.
    yield* isCompressed ? pipeline(chunks, createGunzip(), () => undefined) : chunks;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw String(code).startsWith('Z_') ? new InvalidValueError('is a damaged gzip file') : error;
  }
}
