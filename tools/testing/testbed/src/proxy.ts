/** An HTTP proxy that tests can use to observe, drop or truncate traffic. */
import {
  type Agent,
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  request as startRequest,
  type Server,
  type ServerResponse,
} from 'node:http';
import { buffer } from 'node:stream/consumers';
import { listen } from '@secagg/test-support/ports';

export interface ProxiedRequest {
  readonly method: string;
  /** Includes the query string. */
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** Aborted when the client disconnects. */
  readonly gone: AbortSignal;
}

export interface ProxiedAnswer {
  readonly status: number;
  readonly headers?: IncomingHttpHeaders;
  readonly body: Buffer;
  /** Whether to close the connection after sending half of the body. */
  readonly isCut?: boolean;
}

export class TestProxy {
  private constructor(
    private readonly server: Server,
    readonly origin: string,
  ) {}

  /**
   * @param answer produces the response to a complete request. If it returns undefined or throws, the connection is
   * closed, as if the upstream server were down.
   */
  static async start(answer: (request: ProxiedRequest) => Promise<ProxiedAnswer | undefined>): Promise<TestProxy> {
    const server = createServer({ keepAliveTimeout: 75_000 }, (incoming, response) => {
      serve(incoming, response, answer).catch(() => response.destroy());
    });
    return new TestProxy(server, await listen(server));
  }

  async stop(): Promise<void> {
    const closed = new Promise((resolve) => this.server.close(resolve));
    this.server.closeAllConnections();
    await closed;
  }
}

/** Forwards a request. Throws if the upstream server is unreachable or disconnects before the response is complete. */
export async function forwardRequest(
  { method, path, headers, body, gone }: ProxiedRequest,
  origin: string,
  agent: Agent | false = false,
): Promise<ProxiedAnswer> {
  const { connection: _connection, host: _host, ...passed } = headers;
  const onward = startRequest(new URL(path, origin), { method, headers: passed, agent, signal: gone });
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    onward.once('response', resolve).on('error', reject);
    onward.end(body);
  });
  return { status: answer.statusCode ?? 502, headers: answer.headers, body: await buffer(answer) };
}

async function serve(
  incoming: IncomingMessage,
  response: ServerResponse,
  answer: (request: ProxiedRequest) => Promise<ProxiedAnswer | undefined>,
): Promise<void> {
  const disconnected = new AbortController();
  response.once('close', () => disconnected.abort());
  const { method = '', url: path = '/', headers } = incoming;
  const given = await answer({ method, path, headers, body: await buffer(incoming), gone: disconnected.signal });
  if (!given) return void response.destroy();
  const { status, body, isCut } = given;
  const { connection: _connection, 'transfer-encoding': _encoding, ...passed } = given.headers ?? {};
  response.writeHead(status, { ...passed, ...(status === 204 ? {} : { 'content-length': body.length }) });
  if (isCut) response.write(body.subarray(0, body.length >> 1), () => response.destroy());
  else response.end(body);
}
