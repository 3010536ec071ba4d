/** Tests a complete server: unmatched requests, connection reuse and shutdown. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { SecaggError } from '@secagg/schema';
import { problems } from '@secagg/schema/internal/problems';
import { until } from '@secagg/test-support/wait';
import { request } from 'undici';
import { EVENTS_TYPE } from './content';
import { limitsSchema } from './limits';
import { bytesReply, defineOperation, jsonReply, noContent, type Operation } from './operation';
import { integerText } from './parameters';
import { createHttpServer, type HttpServer } from './servers';

const MIB = 1024 * 1024;
/** Larger than what the operating system buffers for a client that does not read. */
const LONG = 32 * MIB;
const CBOR: Operation['request'] = [{ type: 'application/cbor' }];
const operations: Operation[] = [
  defineOperation({
    id: 'get-item',
    method: 'get',
    path: '/v1/items/:item',
    summary: '',
    params: { item: integerText(1, 100) },
    query: { limit: integerText(1, 10).default(5) },
    replies: {},
    handle: async ({ params: { item }, query: { limit } }) => jsonReply({ item, limit }),
  }),
  defineOperation({
    id: 'put-item',
    method: 'put',
    path: '/v1/items/:item',
    summary: '',
    params: { item: integerText(1, 100) },
    request: CBOR,
    replies: {},
    handle: async (call) => {
      await call.body(1000);
      return noContent;
    },
  }),
  defineOperation({
    id: 'post-item',
    method: 'post',
    path: '/v1/items',
    summary: '',
    request: CBOR,
    replies: {},
    handle: async () => noContent,
  }),
  defineOperation({
    id: 'put-whole',
    method: 'put',
    path: '/v1/whole',
    summary: '',
    request: CBOR,
    replies: {},
    handle: async (call) => {
      await call.body(2 * MIB);
      return noContent;
    },
  }),
  defineOperation({
    id: 'put-pieces',
    method: 'put',
    path: '/v1/pieces',
    summary: '',
    request: CBOR,
    replies: {},
    handle: async (call) => {
      for await (const piece of call.stream(2 * MIB, MIB))
        if (piece.includes('!')) throw new SecaggError('malformed', '!');
      return noContent;
    },
  }),
  defineOperation({
    id: 'get-long',
    method: 'get',
    path: '/v1/long',
    summary: '',
    replies: {},
    handle: async () => bytesReply(Buffer.alloc(LONG)),
  }),
  defineOperation({
    id: 'get-events',
    method: 'get',
    path: '/v1/events',
    summary: '',
    waits: null,
    replies: {},
    handle: async ({ signal }) => ({ status: 200, type: EVENTS_TYPE, stream: heartbeats(signal) }),
  }),
];

async function* heartbeats(signal: AbortSignal): AsyncIterable<string> {
  for (; !signal.aborted; await pause(20)) yield ': alive\n\n';
}

let server: HttpServer;
let port: number;
let sockets: Socket[];
const rejected: SecaggError[] = [];

const start = async (overrides: object = {}, host = '127.0.0.1'): Promise<void> => {
  rejected.length = 0;
  sockets = [];
  server = createHttpServer(operations, {
    onProblem: (problem) => rejected.push(problem),
    access: { allowedHosts: ['X'] },
    closing: new AbortController().signal,
    limits: limitsSchema().parse(overrides),
    largestBodyBytes: 1000,
  });
  ({ port } = (await server.listen({ port: 0, host })) as { port: number });
};
afterEach(async () => {
  for (const socket of sockets) socket.destroy();
  await server.close(0);
});

async function call(method: string, path: string) {
  const answer = await request(`http://127.0.0.1:${port}${path}`, { method });
  const text = await answer.body.text();
  return { status: answer.statusCode, headers: answer.headers, json: text === '' ? undefined : JSON.parse(text) };
}

/** Opens a connection and sends the text. `ended` resolves with everything received once the server closes it. */
async function open(text: string): Promise<{ socket: Socket; ended: Promise<string> }> {
  const socket = connect(port, '127.0.0.1');
  sockets.push(socket);
  const chunks: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', () => undefined);
  const ended = once(socket, 'close').then(() => Buffer.concat(chunks).toString());
  await once(socket, 'connect');
  if (text !== '') socket.write(text);
  return { socket, ended };
}

describe('when no operation accepts a request', () => {
  beforeEach(() => start());

  it.each([
    ['POST', '/v1/items/1', 'GET, HEAD, PUT'],
    ['DELETE', '/v1/items/1', 'GET, HEAD, PUT'],
    ['GET', '/v1/items', 'POST'],
  ])('responds to %s %s with 405 and the allowed methods', async (method, path, allow) => {
    expect(await call(method, path)).toMatchObject({
      status: 405,
      headers: { allow },
      json: { code: 'method_not_allowed', status: 405 },
    });
  });

  it('supports OPTIONS and HEAD', async () => {
    expect(await call('OPTIONS', '/v1/items/1')).toMatchObject({ status: 204, headers: { allow: 'GET, HEAD, PUT' } });
    expect(await call('HEAD', '/v1/items/1')).toMatchObject({ status: 200, json: undefined });
    expect(rejected).toEqual([]);
  });

  it.each(['/V1/items/1', '/v1/Items/1', '/v1/items/1/', '/v1//items/1', '/nowhere', '/'])(
    'responds to %s with 404, because paths must match exactly',
    async (path) => {
      expect(await call('GET', path)).toMatchObject({ status: 404, json: { code: 'not_found' } });
    },
  );

  it.each([
    ['limit[]=1', 'limit[]'],
    ['limit=1&limit=2', 'limit'],
    ['limits=1', 'limits'],
    ['limit=0', 'limit'],
    ['limit=1e1', 'limit'],
    ['limit=', 'limit'],
    ['limit=%2B1', 'limit'],
    ['__proto__=1', '__proto__'],
  ])('responds to the query %s with 422 and names the parameter', async (query, path) => {
    expect(await call('GET', `/v1/items/1?${query}`)).toMatchObject({ status: 422, json: { code: 'invalid', path } });
  });

  it.each(['0', '101', '1.5', '-1', '0x1', 'x', '%31%30%31'])('responds to the item %s with 422', async (item) => {
    expect(await call('GET', `/v1/items/${item}`)).toMatchObject({
      status: 422,
      json: { code: 'invalid', path: 'item' },
    });
  });

  it('responds to an undecodable path with 400', async () => {
    const answer = await call('GET', '/v1/items/%ff');
    expect(answer).toMatchObject({ status: 400, json: { code: 'malformed', detail: 'the path cannot be decoded' } });
    expect(answer.json.title).not.toContain('body');
  });

  it.each([
    ['data that is not HTTP', 'hello\r\n\r\n', 'malformed'],
    ['oversized headers', `GET / HTTP/1.1\r\nhost: x\r\nx: ${'x'.repeat(20_000)}\r\n\r\n`, 'too_large'],
    [
      'conflicting Content-Length headers',
      'POST /v1/items HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\n',
      'malformed',
    ],
    ['a CONNECT request', 'CONNECT x:443 HTTP/1.1\r\nhost: x\r\n\r\n', 'method_not_allowed'],
    ['an unknown Expect header', 'GET / HTTP/1.1\r\nhost: x\r\nexpect: tea\r\n\r\n', 'malformed'],
    ['a URL without a path', 'GET x://y HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n', 'malformed'],
  ] as const)('responds with a problem for %s', async (_what, text, code) => {
    const { ended } = await open(text);
    const answer = await ended;
    expect(answer).toMatch(new RegExp(`^HTTP/1.1 ${problems[code].status} `));
    expect(answer).toContain('content-type: application/problem+json');
    expect(answer).toContain('cache-control: no-store');
    expect(JSON.parse(answer.slice(answer.indexOf('\r\n\r\n')))).toMatchObject({ code, status: problems[code].status });
    expect(rejected.map((problem) => problem.code)).toEqual([code]);
  });
});

it('drains a rejected body so that the client receives the error', async () => {
  await start({ bodyGraceMs: 60_000 });
  const length = 4 * 1024 * 1024;
  const { socket, ended } = await open(
    `PUT /v1/items/1 HTTP/1.1\r\nhost: x\r\ncontent-type: application/cbor\r\ncontent-length: ${length}\r\n\r\n`,
  );
  await once(socket, 'data');
  const failed = jest.fn();
  socket.on('error', failed).write(Buffer.alloc(length));
  expect(await ended).toMatch(/^HTTP\/1.1 413 .*"code":"too_large"/s);
  expect(failed).not.toHaveBeenCalled();
});

describe('connection reuse', () => {
  const PUT = (path: string, length: number) =>
    `PUT ${path} HTTP/1.1\r\nhost: x\r\ncontent-type: application/cbor\r\ncontent-length: ${length}\r\n\r\n`;
  const NEXT = 'GET /v1/items/1 HTTP/1.1\r\nhost: x\r\n\r\n';

  async function answersTo(first: string | Buffer, rest: Buffer = Buffer.alloc(0)): Promise<string> {
    const { socket } = await open('');
    let received = '';
    socket.on('data', (data: Buffer) => (received += data.toString()));
    socket.write(first);
    await until(() => received.includes('\r\n\r\n'));
    socket.write(rest);
    socket.write(NEXT);
    await until(() => received.includes('"item":1') || socket.destroyed);
    return received;
  }

  it('works after a body exceeded the buffer limit', async () => {
    await start({ bodyBytes: MIB, bodyGraceMs: 60_000 });
    let other: Awaited<ReturnType<typeof open>> | undefined;
    // The buffer is full only once the server has read the other client's body.
    for (let isFull = false; !isFull; await pause(20)) {
      // The server rejects the other client instead if its last chunk arrives while a probe is in the buffer.
      if (!other || other.socket.bytesRead > 0) {
        other = await open(PUT('/v1/whole', 2 * MIB));
        other.socket.write(Buffer.alloc(MIB - 50_000));
      }
      isFull = /^HTTP\/1.1 503/.test(
        await answersTo(Buffer.concat([Buffer.from(PUT('/v1/whole', 60_000)), Buffer.alloc(60_000)])),
      );
    }
    const large = Buffer.concat([Buffer.from(PUT('/v1/whole', 900_000)), Buffer.alloc(100_000)]);
    expect(await answersTo(large, Buffer.alloc(800_000))).toMatch(/^HTTP\/1.1 503 .*HTTP\/1.1 200 /s);
  });

  it('works after a body was rejected at its first chunk', async () => {
    await start({ bodyGraceMs: 60_000 });
    const first = Buffer.concat([Buffer.from(PUT('/v1/pieces', 900_000)), Buffer.from('!')]);
    expect(await answersTo(first, Buffer.alloc(899_999))).toMatch(/^HTTP\/1.1 400 .*HTTP\/1.1 200 /s);
  });

  it('works after a HEAD request for an event stream', async () => {
    await start();
    expect(await answersTo('HEAD /v1/events HTTP/1.1\r\nhost: x\r\n\r\n')).toMatch(
      /^HTTP\/1.1 200 .*content-type: text\/event-stream.*HTTP\/1.1 200 /is,
    );
  });
});

it('times out slow headers with 408 and closes silent connections', async () => {
  // The client must get to send its first bytes within this time, even on a busy machine.
  await start({ headersTimeoutMs: 3000 });
  const slow = await open('GET / HTTP/1.1\r\nhost: x\r\n');
  const silent = await open('');
  expect(await slow.ended).toMatch(/^HTTP\/1.1 408 .*"code":"too_slow"/s);
  expect(await silent.ended).toBe('');
  expect(rejected.map(({ code }) => code)).toEqual(['too_slow']);
});

describe('when a client stops reading', () => {
  const stall = async (): Promise<{ socket: Socket; ended: Promise<string> }> => {
    const stalled = await open('GET /v1/long HTTP/1.1\r\nhost: x\r\n\r\n');
    await once(stalled.socket, 'data');
    stalled.socket.pause();
    return stalled;
  };
  const fetchLong = async () => {
    const { statusCode, body } = await request(`http://127.0.0.1:${port}/v1/long`);
    await body.dump({ limit: 2 * LONG });
    return statusCode;
  };

  it('blocks only other large responses', async () => {
    await start({ replyBytes: MIB, requestsAtWork: 1, bodyGraceMs: 60_000 });
    await stall();
    expect(await fetchLong()).toBe(503);
    expect(await call('GET', '/v1/items/1')).toMatchObject({ status: 200 });
  });

  it('closes the connection after a timeout', async () => {
    await start({ replyBytes: MIB, bodyGraceMs: 500, bodyBytesPerSecond: MIB });
    const { socket, ended } = await stall();
    await until(async () => (await fetchLong().catch(() => 0)) === 200);
    socket.resume();
    expect((await ended).length).toBeLessThan(LONG);
  });
});

it('accepts IPv4 and IPv6 clients on ::', async () => {
  await start({}, '::');
  const loopback = Object.values(networkInterfaces()).flatMap((all) => all?.filter(({ internal }) => internal) ?? []);
  expect(loopback.length).toBeGreaterThan(0);
  for (const { address, family } of loopback) {
    const host = family === 'IPv6' ? `[${address}]` : address;
    expect((await request(`http://${host}:${port}/v1/items/1`)).statusCode).toBe(200);
  }
});

it('keeps idle connections open longer than common proxies do', async () => {
  await start();
  const [, seconds] = /timeout=(\d+)/.exec(String((await call('GET', '/v1/items/1')).headers['keep-alive'])) ?? [];
  expect(Number(seconds)).toBeGreaterThan(600);
});

describe('shutdown', () => {
  const HALF_HEAD = 'GET /v1/items/1 HTTP/1.1\r\nhost: x\r\n';
  const HALF_BODY = 'PUT /v1/items/1 HTTP/1.1\r\nhost: x\r\ncontent-length: 10\r\n\r\n12345';

  it('immediately closes connections without a complete request', async () => {
    await start();
    const all = await Promise.all([open(''), open(HALF_HEAD)]);
    await call('GET', '/v1/items/1');
    await server.close(3_600_000);
    for (const { ended } of all) expect(await ended).toBe('');
  });

  it('closes a request with an incomplete body after the grace period', async () => {
    await start();
    const { ended } = await open(HALF_BODY);
    await call('GET', '/v1/items/1');
    await server.close(50);
    expect(await ended).not.toContain(' 204 ');
  });
});
