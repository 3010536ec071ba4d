/** Reads and decompresses request bodies, either whole or as a stream. */
import { type IncomingMessage } from 'node:http';
import { pipeline, Readable, type Transform } from 'node:stream';
import { finished } from 'node:stream/promises';
import { createBrotliDecompress, createGunzip, createInflate } from 'node:zlib';
import { SecaggError } from '@secagg/schema';
import { type Admission } from './admission';
import { CBOR_TYPE, JSON_LINES_TYPE, JSON_TYPE, PROTOBUF_TYPE } from './content';
import { type Operation } from './operation';

type Headers = Readonly<Record<string, string | string[] | undefined>>;

/**
 * Returns the body's media type without parameters, or an empty string if the operation has no body. Throws `malformed`
 * if the operation does not accept the type.
 */
export function acceptedType({ request }: Pick<Operation, 'request'>, headers: Headers): string {
  if (request === undefined) return '';
  // The content type defaults to CBOR (docs/design/protocol.md, "HTTP").
  const header = String(headers['content-type'] ?? CBOR_TYPE);
  const types = request.map((content) => content.type);
  const named = types.includes(header) ? header : header.split(';')[0].trim().toLowerCase();
  if (types.includes(named)) return named;
  const wanted = types.length === 1 ? types[0] : `one of ${types.join(', ')}`;
  throw new SecaggError('malformed', `unsupported content type: expected ${wanted}`);
}

/** The media types that may be compressed. */
const PACKABLE: ReadonlySet<string> = new Set([JSON_TYPE, JSON_LINES_TYPE, PROTOBUF_TYPE]);
const DECOMPRESS: ReadonlyMap<string, () => Transform> = new Map([
  ['gzip', createGunzip],
  ['x-gzip', createGunzip],
  ['deflate', createInflate],
  ['br', createBrotliDecompress],
]);

interface Pace {
  /** The time allowed for receiving the body, in milliseconds. Time spent processing chunks does not count. */
  readonly allowedMs: number;
  /** The additional time allowed for each byte received. */
  readonly msPerByte: number;
  /** Aborts the read. */
  readonly signal?: AbortSignal;
}

/**
 * Streams a decompressed body. Throws:
 * - `too_large` if it exceeds `limit` bytes before or after decompression, immediately if Content-Length shows that
 * - `malformed` if its length differs from Content-Length, or if it cannot be decompressed
 * - `too_slow` if it misses its deadline
 * - `unavailable` if the service is shutting down
 */
export function bodyStream(request: IncomingMessage, type: string, limit: number, pace: Pace): AsyncIterable<Buffer> {
  const { 'content-length': announced, 'content-encoding': encoding = 'identity' } = request.headers;
  if (announced !== undefined && Number(announced) > limit) throw tooLarge(limit);
  const packed = arriving(request, limit, pace);
  if (encoding.toLowerCase() === 'identity') return packed;
  const decompress = PACKABLE.has(type) ? DECOMPRESS.get(encoding.toLowerCase()) : undefined;
  if (!decompress) throw new SecaggError('malformed', 'unsupported content encoding');
  return unpack(packed, decompress(), limit);
}

async function* unpack(packed: AsyncIterable<Buffer>, unpacked: Transform, limit: number): AsyncGenerator<Buffer> {
  // Errors surface in the iteration below, so the callback ignores them.
  pipeline(Readable.from(packed), unpacked, () => undefined);
  let length = 0;
  try {
    for await (const piece of unpacked as AsyncIterable<Buffer>) {
      length += piece.length;
      if (length > limit) throw tooLarge(limit);
      yield piece;
    }
  } catch (error) {
    if (error instanceof SecaggError) throw error;
    throw new SecaggError('malformed', 'the body cannot be decompressed');
  }
}

/**
 * Collects a body into one buffer, which counts against the admission limit until `free` is called. Throws
 * `unavailable` if the limit is exceeded.
 */
export async function readBody(
  pieces: AsyncIterable<Buffer>,
  admission: Pick<Admission, 'reserveBytes' | 'freeBytes'>,
): Promise<{ readonly bytes: Buffer; free(): void }> {
  const held: Buffer[] = [];
  let length = 0;
  const free = (): void => {
    admission.freeBytes(length);
    length = 0;
  };
  try {
    for await (const piece of pieces) {
      admission.reserveBytes(piece.length);
      length += piece.length;
      held.push(piece);
    }
  } catch (error) {
    free();
    throw error;
  }
  return { bytes: held.length === 1 ? held[0] : Buffer.concat(held, length), free };
}

const tooLarge = (limit: number) =>
  new SecaggError('too_large', `the body is too large (limit: ${limit} bytes)`, { limit });

const malformedRequests = new WeakSet<IncomingMessage>();

/**
 * Makes reading the body fail. Call this if the HTTP parser rejects the bytes that follow the body, which happens if
 * the body is longer than its Content-Length.
 */
export function rejectBody(request: IncomingMessage): void {
  malformedRequests.add(request);
}

async function* arriving(request: IncomingMessage, limit: number, pace: Pace): AsyncGenerator<Buffer> {
  const { allowedMs, msPerByte, signal } = pace;
  const { 'content-length': header } = request.headers;
  const declared = header === undefined ? undefined : Number(header);
  const requireComplete = (length: number): void => {
    if (!request.complete || length < (declared ?? 0)) throw endedEarly();
    if (malformedRequests.has(request) || length > (declared ?? Infinity))
      throw new SecaggError('malformed', 'the body is longer than its declared length');
  };

  // Fast path: most bodies arrive right after the headers, and streaming them would cost more than many requests do.
  await new Promise(setImmediate);
  if (request.complete && declared && request.readableLength === declared) {
    // Pass the size, because without it Node.js 26 returns only the first buffered chunk.
    const whole = request.read(declared) as Buffer | null;
    requireComplete(whole?.length ?? 0);
    if (whole) yield whole;
    return;
  }
  // Do not destroy the socket on an early exit, because the response still has to be sent on it.
  const pieces = request.iterator({ destroyOnReturn: false });
  let leftMs = allowedMs;
  let length = 0;
  try {
    for (;;) {
      const since = performance.now();
      const next = await withLimits(pieces.next() as Promise<IteratorResult<Buffer>>, leftMs, signal);
      if (next.done) {
        requireComplete(length);
        return;
      }
      length += next.value.length;
      if (length > limit) throw tooLarge(limit);
      leftMs += msPerByte * next.value.length - (performance.now() - since);
      yield next.value;
    }
  } finally {
    // Do not await this, because it blocks while a read is pending. Drain the rest of the body, which would otherwise
    // stall the next request on the connection.
    void pieces.return?.().then(() => request.resume());
  }
}

const endedEarly = () => new SecaggError('malformed', 'the body is shorter than its declared length');

function withLimits<T>(piece: Promise<T>, ms: number, signal?: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => {
      clearTimeout(timer);
      reject(new SecaggError('unavailable', 'the service is shutting down'));
    };
    const timer = setTimeout(
      () => reject(new SecaggError('too_slow', 'timed out reading the request body')),
      Math.max(0, ms),
    );
    signal?.addEventListener('abort', onAbort, { once: true });
    if (signal?.aborted) onAbort();
    piece
      .then(resolve, () => reject(endedEarly()))
      .finally(() => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', onAbort);
      });
  });
}

/**
 * Discards the rest of an unwanted body, for at most `ms`. Many clients read the response only after they have finished
 * sending, so closing earlier would give them a broken connection instead of the error.
 */
export async function discardRest(request: IncomingMessage, ms: number): Promise<void> {
  request.resume();
  await finished(request, { signal: AbortSignal.timeout(ms) }).catch(() => undefined);
}
