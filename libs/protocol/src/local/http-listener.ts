/** Serves the coordinator class over HTTP. The types are structural, so this library imports no server. */
import { SecaggError } from '@secagg/schema';
import { problems } from '@secagg/schema/internal/problems';
import { type CoordinatorEndpoint } from './coordinator-endpoint';
import { MAX_JSON_LENGTH } from './json';
import { emitWarning } from './system';
import { type TransportResponse } from './transport-messages';

/** The parts of a request of `node:http` or Express that the coordinator uses. */
export interface ListenerRequest extends AsyncIterable<Uint8Array | string> {
  readonly method?: string | undefined;
  readonly readableEnded: boolean;
  /** The result of a body parser that has already read the request. */
  readonly body?: unknown;
}

/** The parts of a response of `node:http` or Express that the coordinator uses. */
export interface ListenerResponse {
  writeHead(status: number, headers: Record<string, string>): unknown;
  end(body: string): unknown;
}

/** A request listener for `node:http`, which is also a route handler for Express. */
export type CoordinatorListener = (request: ListenerRequest, response: ListenerResponse) => void;

const HEADERS = { 'content-type': 'application/json', 'cache-control': 'no-store', allow: 'POST' };

export function createListener(endpoint: CoordinatorEndpoint): CoordinatorListener {
  async function respond(request: ListenerRequest): Promise<TransportResponse> {
    let message: unknown;
    try {
      message = await readMessage(request);
    } catch (error) {
      // A stream fails only if the client has disconnected.
      return endpoint.reject(error instanceof SecaggError ? error : new SecaggError('malformed', 'incomplete body'));
    }
    return endpoint.respond(message);
  }

  async function serve(request: ListenerRequest, response: ListenerResponse): Promise<void> {
    const reply = await respond(request).catch(reportFailure);
    // A node retries a response that is not a message, such as this one after a failure.
    if (!reply) response.writeHead(500, HEADERS);
    else response.writeHead(reply.error ? problems[reply.error.code].status : 200, HEADERS);
    response.end(JSON.stringify(reply ?? { title: 'internal error' }));
  }

  // A rejected promise would end the application's process.
  return (request, response) => void serve(request, response).catch(reportFailure);
}

function reportFailure(error: unknown): undefined {
  emitWarning(`the coordinator could not respond to a request: ${String(error)}`, 'secagg_request_failed');
  return undefined;
}

async function readMessage(request: ListenerRequest): Promise<unknown> {
  if (request.method !== 'POST')
    throw new SecaggError('method_not_allowed', `expected a POST request, got ${request.method}`);
  // Express 4 sets `body` to an empty object even if no parser has read the request.
  if (!request.readableEnded) return readBody(request);
  if (request.body !== undefined) return request.body;
  throw new SecaggError(
    'malformed',
    "a middleware has read the body without setting request.body; mount the coordinator's listener before it",
  );
}

/** Reads an oversized body to its end without storing it, because a client that is still sending misses the response. */
async function readBody(request: ListenerRequest): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of request) {
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk;
    length += bytes.length;
    if (length <= MAX_JSON_LENGTH) chunks.push(bytes);
    else chunks.length = 0;
  }
  if (length <= MAX_JSON_LENGTH) return Buffer.concat(chunks);
  throw new SecaggError('too_large', `invalid message: expected at most ${MAX_JSON_LENGTH} bytes, got ${length}`);
}
