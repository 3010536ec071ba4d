/** Decompresses and decodes a text file, one chunk at a time. */
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { InvalidValueError } from '@secagg/host';

const SIGNATURE_BYTES = 4;
/** Matches the signatures of xz, Zstandard and bzip2. */
const OTHER_COMPRESSION = /^(fd377a58|28b52ffd|425a683[1-9])/;
/** Each conversion of a Windows file to Windows line endings adds a carriage return. */
const LINE_BREAK = /\r{1,8}\n|\r/g;
const FINAL_LINE_BREAK = /\r{0,8}\n?$/;
const MAX_LINE_BREAK_LENGTH = 9;

export interface TextRules {
  /** Receives the number of bytes that have been decompressed so far, and throws if they are too many. */
  readonly checkSize: (bytes: number) => void;
  /** The fix for a ZIP file. */
  readonly archiveAdvice: string;
  /** The fix for a file in another encoding. */
  readonly encodingAdvice: string;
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
 * Yields the text with `\n` as its line separator.
 * @throws InvalidValueError if the content is too large, damaged or not text
 */
export async function* streamText(file: AsyncIterable<Buffer>, rules: TextRules): AsyncGenerator<string> {
  // Files that were joined have a byte order mark at the start of a line.
  const normalise = (text: string): string => text.replace(LINE_BREAK, '\n').replaceAll('\n\uFEFF', '\n');
  let pending = '';
  for await (const chunk of decode(decompress(file), rules)) {
    const text = pending + chunk;
    [pending] = FINAL_LINE_BREAK.exec(text.slice(-MAX_LINE_BREAK_LENGTH))!;
    yield normalise(text.slice(0, text.length - pending.length));
  }
  yield normalise(pending);
}

async function* decompress(file: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const [head, chunks] = await peek(file, SIGNATURE_BYTES);
  const isCompressed = Buffer.concat(head).toString('hex', 0, 2) === '1f8b';
  try {
    // The iteration throws any error that the callback receives.
    yield* isCompressed ? pipeline(chunks, createGunzip(), () => undefined) : chunks;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw String(code).startsWith('Z_') ? new InvalidValueError('is a damaged gzip file') : error;
  }
}

/**
 * PowerShell and Excel's "Unicode text" write UTF-16 with a byte order mark. Without that mark, the zero bytes of ASCII
 * characters reveal the byte order.
 * @param signature the first four bytes, in hexadecimal
 */
function detectEncoding(signature: string): string {
  if (/^(fffe|(?!00)..00(?!00)..00)/.test(signature)) return 'utf-16le';
  return /^(feff|00(?!00)..00(?!00))/.test(signature) ? 'utf-16be' : 'utf-8';
}

async function* decode(bytes: AsyncIterable<Buffer>, rules: TextRules): AsyncGenerator<string> {
  const [head, chunks] = await peek(bytes, SIGNATURE_BYTES);
  const signature = Buffer.concat(head).toString('hex', 0, SIGNATURE_BYTES);
  if (signature === '504b0304') throw new InvalidValueError(`is a spreadsheet or an archive; ${rules.archiveAdvice}`);
  if (OTHER_COMPRESSION.test(signature))
    throw new InvalidValueError('is compressed with another format than gzip; decompress it first');
  const encoding = detectEncoding(signature);
  const decoder = new TextDecoder(encoding, { fatal: encoding === 'utf-8' });
  let size = 0;
  let line = 1;
  const decodeChunk = (chunk?: Buffer): string => {
    try {
      const text = decoder.decode(chunk, { stream: chunk !== undefined });
      line += countLineBreaks(text);
      return text;
    } catch {
      // A chunk can start in the middle of a valid character.
      const [valid] = (chunk ?? '')
        .toString()
        .replace(/^\uFFFD+/, '')
        .split('\uFFFD', 1);
      throw new InvalidValueError(
        `is not saved as UTF-8 (invalid byte at line ${line + countLineBreaks(valid)}); ${rules.encodingAdvice}`,
      );
    }
  };
  for await (const chunk of chunks) {
    size += chunk.length;
    rules.checkSize(size);
    yield decodeChunk(chunk);
  }
  yield decodeChunk();
}

const countLineBreaks = (text: string): number => text.split('\n').length - 1;
