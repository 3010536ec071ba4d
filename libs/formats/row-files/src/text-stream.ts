/** Decompresses and decodes a text file, one chunk at a time. */
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { createTextDecoder } from '@secagg/schema/internal/text-encoding';
import { explainBinaryFormat, SIGNATURE_BYTES } from './binary-formats';

const GZIP_SIGNATURE = Buffer.from('1f8b', 'hex');
/** Ends the text of a log that is known to be incomplete. No text contains this character, so its row is damaged. */
export const CUT_MARK = '\0';

function normalise(text: string): string {
  // Replacing a fixed string is several times faster, and few files need more.
  const usual = text.includes('\r') ? text.replace(/\r\n/g, '\n') : text;
  // On Windows, writing CRLF to a file in text mode produces CR CR LF, which is still one line break.
  return (usual.includes('\r') ? text.replace(/\r\r?\n|\r/g, '\n') : usual).replaceAll('\uFEFF', '');
}

export interface TextOptions {
  /** Receives the number of bytes that have been decompressed so far, and throws if they are too many. */
  readonly checkSize?: (bytes: number) => void;
  /** Follows the error for a file in another encoding. */
  readonly encodingHint?: string;
  /** Accepts the zero bytes that rotation leaves at a file's start, and marks a cut with {@link CUT_MARK}. */
  readonly isLog?: boolean;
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
  const { checkSize, encodingHint, isLog = false } = options;
  let isCut = false;
  const bytes = decompress(file, () => (isCut = isLog));
  const [head, chunks] = await peek(isLog ? skipLeadingZeros(bytes) : bytes, SIGNATURE_BYTES);
  const start = Buffer.concat(head);
  const binaryFormat = explainBinaryFormat(start);
  if (binaryFormat) throw new InvalidValueError(binaryFormat);
  const decode = createTextDecoder(start, (problem) => {
    throw new InvalidValueError(encodingHint ? `${problem} (${encodingHint})` : problem);
  });
  let size = 0;
  let pending = '';
  for await (const chunk of chunks) {
    size += chunk.length;
    checkSize?.(size);
    const text = pending + decode(chunk, false);
    // A chunk can end in the middle of a line break.
    [pending] = /\r*$/.exec(text.slice(-2))!;
    yield normalise(text.slice(0, text.length - pending.length));
  }
  try {
    // The decoder throws if the file ends in the middle of a character.
    decode(new Uint8Array(), true);
  } catch (error) {
    if (!isLog) throw error;
    isCut = true;
  }
  yield normalise(pending) + (isCut ? CUT_MARK : '');
}

async function* skipLeadingZeros(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let hasStarted = false;
  for await (const chunk of chunks) {
    const start: number = hasStarted ? 0 : chunk.findIndex((byte) => byte !== 0);
    hasStarted = start >= 0;
    if (hasStarted) yield chunk.subarray(start);
  }
}

/** @param acceptCut is called if the compressed data ends early, and returns false if that is an error */
async function* decompress(file: AsyncIterable<Buffer>, acceptCut: () => boolean): AsyncGenerator<Buffer> {
  const [head, chunks] = await peek(file, GZIP_SIGNATURE.length);
  if (!GZIP_SIGNATURE.equals(Buffer.concat(head).subarray(0, GZIP_SIGNATURE.length))) {
    yield* chunks;
    return;
  }
  const gunzip = createGunzip();
  try {
    // The iteration throws any error that the callback receives.
    yield* pipeline(chunks, gunzip, () => undefined);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'Z_BUF_ERROR' || !acceptCut())
      throw String(code).startsWith('Z_') ? new InvalidValueError('is a damaged gzip file') : error;
    // The error overtakes the data that the stream has buffered.
    for (let rest: unknown = gunzip.read(); rest !== null; rest = gunzip.read()) yield rest as Buffer;
  }
}
