/** Sends responses in chunks as the client reads them, so that a stalled client cannot pin them in memory. */
import { type Response } from 'express';
import { type Limits } from './limits';
import { type Reply } from './operation';

/** The chunk size for large responses. The operating system buffers anything smaller immediately. */
export const PIECE_BYTES = 128 * 1024;

interface SendOptions {
  /** If this is aborted, the connection is closed after the response. */
  readonly closing: AbortSignal;
  /** Each chunk has the same timeout as a request body of its size. */
  readonly limits: Pick<Limits, 'bodyGraceMs' | 'bodyBytesPerSecond'>;
}

/**
 * Resolves once the response has been sent or the client has disconnected. Closes the connection if the client reads
 * too slowly.
 * @param last Awaited after the body is written and before the response is ended.
 */
export async function sendReply(
  response: Response,
  { status, headers, type, body, stream }: Reply,
  { closing, limits }: SendOptions,
  last?: Promise<void>,
): Promise<void> {
  if (closing.aborted) response.setHeader('connection', 'close');
  response.statusCode = status;
  for (const [name, value] of Object.entries(headers ?? {})) response.setHeader(name, value);
  if (type !== undefined) response.setHeader('content-type', type);
  const length = body === undefined ? undefined : Buffer.byteLength(body);
  if (length !== undefined) response.setHeader('content-length', length);
  if (stream) response.flushHeaders();
  // A HEAD response ends after its headers, which frees the connection for the next request.
  const isHead = response.req.method === 'HEAD';
  if (!isHead && !last && length !== undefined && length <= PIECE_BYTES) response.end(body);
  else {
    for await (const piece of isHead ? [] : (stream ?? splitIntoChunks(body)))
      if (!response.destroyed && !response.write(piece)) await waitForClient(response, 'drain', limits);
    await last;
    response.end();
  }
  if (!response.writableFinished) await waitForClient(response, 'finish', limits);
}

function* splitIntoChunks(body: Reply['body'] = ''): Iterable<Uint8Array> {
  const bytes = typeof body === 'string' ? Buffer.from(body) : body;
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) yield bytes.subarray(at, at + PIECE_BYTES);
}

const waitForClient = (
  response: Response,
  event: 'drain' | 'finish',
  { bodyGraceMs, bodyBytesPerSecond }: SendOptions['limits'],
): Promise<void> =>
  new Promise((resolve) => {
    const allowedMs = bodyGraceMs + (1000 * PIECE_BYTES) / bodyBytesPerSecond;
    // A response without a socket is queued behind an earlier one on the same connection, so do not time it out.
    const timer = response.socket ? setTimeout(() => response.destroy(), allowedMs) : undefined;
    const over = () => {
      clearTimeout(timer);
      response.off(event, over).off('close', over);
      resolve();
    };
    response.once(event, over).once('close', over);
    if (response.destroyed) over();
  });
