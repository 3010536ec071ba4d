/** Sends deeply nested bodies to every route that parses JSON or protobuf, on a node with a small heap. */
import protobuf from 'protobufjs';
import { messageType } from '@secagg/gateway-formats/otlp/definitions';
import { request } from 'undici';
import { freePort } from '@secagg/test-support/ports';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

/** Parsing this many levels takes several hundred megabytes. */
const LEVELS = 1_500_000;
const HEAP_MB = 64;
const TOKEN = 'a-token-for-this-test-only-0123456789';
const JSON_LIMIT = 'nested too deeply (limit: 128 levels)';
const PROTOBUF_LIMIT = 'nested too deeply (limit: 100 levels)';

let fleet: NodeFleet;
let node: TestNode;
beforeAll(async () => {
  fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
  node = await TestNode.spawn(
    fleet.environment('router-0', await freePort(), {
      NODE_OPTIONS: `--max-old-space-size=${HEAP_MB}`,
      SECAGG_PRIVACY_UNIT: 'router',
      SECAGG_TOKEN_FILE: fleet.write('token', Buffer.from(TOKEN), 0o600),
    }),
  );
});
afterAll(async () => {
  await node.stop();
  fleet.remove();
});

async function send(route: string, body: string | Uint8Array, type = 'application/json') {
  const [method, path] = route.split(' ');
  const headers = { 'content-type': type, authorization: `Bearer ${TOKEN}` };
  const response = await request(`http://127.0.0.1:${node.port}${path}`, { method, body, headers });
  return { status: response.statusCode, text: await response.body.text() };
}

const brackets = (levels = LEVELS): string => `${'['.repeat(levels)}${']'.repeat(levels)}`;
const attribute = (key: string, stringValue: string) => ({ key, value: { stringValue } });
let spans = 0;
const span = (...attributes: object[]) => ({
  name: `span ${(spans += 1)}`,
  startTimeUnixNano: '1800000000000000000',
  endTimeUnixNano: '1800000001000000000',
  attributes: [attribute('gen_ai.operation.name', 'chat'), attribute('gen_ai.request.model', 'm'), ...attributes],
});
const traces = (...rows: string[]): string => `{"resourceSpans":[{"scopeSpans":[{"spans":[${rows.join()}]}]}]}`;
const payload = { model: 'm', status: 'success', startTime: 1.8e9, endTime: 1.8e9 + 1 };

describe('when the body is nested too deeply', () => {
  /** The number of nesting levels that fit within each route's size limit. */
  const routes: Readonly<Record<string, number>> = {
    'POST /v1/ingest/litellm': LEVELS,
    'POST /v1/logs': LEVELS,
    'POST /v1/names': LEVELS,
    'POST /v1/observations': LEVELS,
    'POST /v1/rank': 500_000,
    'POST /v1/scores': LEVELS,
    'POST /v1/session': 2000,
    'POST /v1/traces': LEVELS,
    'POST /v1/warnings': 2000,
    'PUT /v1/signal': LEVELS,
    'PUT /v1/vector': 500_000,
  };

  it.each(Object.entries(routes))('%s responds with 413 and the limit', async (route, levels) => {
    expect(await send(route, `{"resourceSpans":${brackets(levels)}}`)).toEqual({
      status: 413,
      text: expect.stringContaining(JSON_LIMIT),
    });
  });

  it('covers every route that accepts JSON', async () => {
    const response = await request(`http://127.0.0.1:${node.port}/openapi.json`, {
      headers: { authorization: `Bearer ${TOKEN}` },
    });
    type Operations = Record<string, { requestBody?: { content: object } }>;
    const { paths } = (await response.body.json()) as { paths: Record<string, Operations> };
    const described = Object.entries(paths).flatMap(([path, operations]) =>
      Object.entries(operations)
        .filter(([, { requestBody }]) => 'application/json' in (requestBody?.content ?? {}))
        .map(([method]) => `${method.toUpperCase()} ${path}`),
    );
    // The node parses a consent only after it has verified the owner's signature.
    expect(described.sort()).toEqual(['POST /v1/consent', ...Object.keys(routes)]);
  });
});

describe('when one row is nested too deeply', () => {
  const good = { span: JSON.stringify(span()), payload: JSON.stringify(payload) };
  const toolCall = { type: 'function', function: { name: 'f', arguments: brackets() } };
  const response = { choices: [{ message: { tool_calls: [toolCall] } }] };

  it.each<[string, string, () => string]>([
    ['a payload', '/v1/ingest/litellm', () => `[{"messages":${brackets()}},${good.payload}]`],
    ['a line', '/v1/ingest/litellm', () => `{"messages":${brackets()}}\n${good.payload}`],
    ['tool arguments', '/v1/ingest/litellm', () => JSON.stringify([{ ...payload, response }, payload])],
    ['a span', '/v1/traces', () => traces(`{"attributes":${brackets()}}`, good.span)],
    [
      'a string attribute',
      '/v1/traces',
      () => traces(JSON.stringify(span(attribute('gen_ai.input.messages', brackets()))), good.span),
    ],
  ])('rejects %s and accepts the next row', async (_, path, body) => {
    expect(JSON.parse((await send(`POST ${path}`, body())).text)).toMatchObject({
      accepted: 1,
      rejected: [{ index: 0, code: 'too_large', message: expect.stringContaining(JSON_LIMIT) }],
    });
  });
});

describe('when protobuf is nested too deeply', () => {
  const post = (body: Uint8Array) => send('POST /v1/traces', body, 'application/x-protobuf');

  /** Wraps `inner` in length-delimited fields, outermost first. The library refuses to encode such a depth. */
  function nest(fields: readonly number[], inner: Uint8Array = new Uint8Array()): Buffer {
    const parts = [inner];
    let { length } = inner;
    for (const field of fields.toReversed()) {
      const header = protobuf.Writer.create()
        .uint32(8 * field + 2)
        .uint32(length)
        .finish();
      parts.push(header);
      length += header.length;
    }
    return Buffer.concat(parts.reverse());
  }

  it('rejects a span of nested arrays and accepts the next', async () => {
    // Span.attributes and KeyValue.value, then AnyValue.array_value and ArrayValue.values in turn.
    const deep = nest([9, 2, ...Array.from({ length: 200_000 }, (_, i) => (i % 2 === 0 ? 5 : 1))]);
    const type = messageType('Span');
    const good = type.encode(type.fromObject(span())).finish();
    const { status, text } = await post(nest([1, 2], Buffer.concat([nest([2], deep), nest([2], good)])));
    expect(status).toBe(200);
    expect(text).toContain(`item 0: too_large: the item is ${PROTOBUF_LIMIT}`);
    // The response starts with the length of the partial success, then the number of rejected spans.
    expect([...Buffer.from(text).subarray(2, 4)]).toEqual([0x08, 1]);
  });

  it('rejects a body of nested groups', async () => {
    const startGroup = 8 * 15 + 3;
    expect(await post(Buffer.alloc(LEVELS, startGroup))).toEqual({
      status: 413,
      text: expect.stringContaining(PROTOBUF_LIMIT),
    });
  });
});
