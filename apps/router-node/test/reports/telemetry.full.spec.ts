/** Tests OpenTelemetry's SDK and exporters against a real router-node process in its production build. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { messageType } from '@secagg/gateway-formats/otlp/definitions';
import { request } from 'undici';
import { freePort } from '@secagg/test-support/ports';
import { describeWithPreviousSdks, PREVIOUS_SDKS } from '@secagg/testbed/sources/previous-sdks';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { NodeFleet } from '../support/fleet';
import { answerType } from '../support/otlp-responses';
import { ownSums } from '../support/own-sums';
import { TestNode } from '../support/test-node';

let fleet: NodeFleet;
let node: TestNode;
beforeEach(async () => {
  fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
  const settings = { SECAGG_EVALUATION: 'relevance', SECAGG_EVALUATION_SCALE: '0..1' };
  node = await TestNode.start(fleet.environment('router-0', await freePort(), settings));
});
afterEach(async () => {
  await node.stop();
  fleet.remove();
});

const url = (path: string) => `http://127.0.0.1:${node.port}${path}`;
const post = async (path: string, body: string | Uint8Array, headers: Record<string, string>) => {
  const answer = await request(url(path), { method: 'POST', body, headers });
  return {
    status: answer.statusCode,
    type: answer.headers['content-type'],
    bytes: Buffer.from(await answer.body.arrayBuffer()),
  };
};
const waiting = async () =>
  Object.fromEntries((await node.client.names()).keys.map(({ key, waiting: count }) => [key, count]));

const application = join(__dirname, '../support/instrumented-application.mjs');

/** @param directory the installation of the SDK, unless it is the workspace's */
function testExporters(directory?: string): void {
  it.each([
    ['protobuf', ['protobuf']],
    ['JSON', ['json']],
    ['gzipped protobuf', ['protobuf', 'gzip']],
    ['gzipped JSON', ['json', 'gzip']],
  ])('counts the spans that an exporter sends as %s', async (_, options) => {
    const { stderr } = await promisify(execFile)(process.execPath, [application, url('/v1/traces'), ...options], {
      env: { ...process.env, SDK_DIRECTORY: directory },
    });
    expect(stderr).toBe('');
    expect(await waiting()).toEqual({ 'gpt-4o:writing': 30, 'claude:v1:0:code': 30 });
    const metrics = await scrapeMetrics(url(''));
    expect(metrics).toContain('router_ingest_rows_total{source="traces",outcome="accepted",reason=""} 60');
    expect(metrics).toContain('router_ingest_rows_total{source="traces",outcome="skipped",reason="no_model_call"} 180');
    expect(metrics).toContain('router_observations_waiting{catalogue="unknown"} 60');
    expect(JSON.stringify(node.log)).not.toContain('correct horse');
    // One fifth of the calls failed, and one tenth have a score in their span.
    await node.stop();
    const sums = await ownSums(fleet.environment('router-0', await freePort()));
    expect(sums).toMatchObject({
      'gpt-4o:writing': { requests: 30, successes: 24, scored: 0 },
      'claude:v1:0:code': { requests: 30, successes: 24, scored: 6 },
    });
  });
}

describe("with OpenTelemetry's SDK 3", () => testExporters());
describeWithPreviousSdks()("with OpenTelemetry's SDK 2", () => testExporters(PREVIOUS_SDKS));

const attribute = (key: string, value: string | number) => ({
  key,
  value: typeof value === 'string' ? { stringValue: value } : { doubleValue: value },
});
const span = (change: object = {}, attributes: object[] = []) => ({
  traceId: '0af7651916cd43dd8448eb211c80319c',
  spanId: 'b7ad6b7169203331',
  name: 'chat m',
  startTimeUnixNano: '1800000000000000000',
  endTimeUnixNano: '1800000001000000000',
  attributes: [attribute('gen_ai.operation.name', 'chat'), attribute('gen_ai.request.model', 'm'), ...attributes],
  ...change,
});
const traces = (...spans: object[]) => ({
  resourceSpans: [{ resource: {}, scopeSpans: [{ scope: { name: 'x' }, spans }] }],
});
const asJson = { 'content-type': 'application/json' };
const asProtobuf = { 'content-type': 'application/x-protobuf' };
const bad = span({ spanId: 'c7ad6b7169203331', endTimeUnixNano: '1700000000000000000' });

it('reports partial success in both encodings and counts each span once', async () => {
  const json = await post('/v1/traces', JSON.stringify(traces(span(), span(), bad)), asJson);
  expect([json.status, JSON.parse(json.bytes.toString())]).toEqual([
    200,
    {
      partialSuccess: { rejectedSpans: '1', errorMessage: expect.stringContaining('item 2: invalid: ') },
      accepted: 1,
      skipped: { duplicate: 1 },
      rejected: [{ index: 2, code: 'invalid', path: 'endTimeUnixNano', message: expect.any(String) }],
      tasks: { given: 0, found: {}, default: 1 },
    },
  ]);
  const type = messageType('ExportTraceServiceRequest');
  const bytes = (id: string) => Buffer.from(id, 'hex');
  const inBytes = (one: ReturnType<typeof span>) => ({
    ...one,
    traceId: bytes(one.traceId),
    spanId: bytes(one.spanId),
  });
  const body = type.encode(type.fromObject(traces(inBytes(span()), inBytes(bad)))).finish();
  const response = answerType('ExportTraceServiceResponse');
  for (const [packed, headers] of [
    [body, asProtobuf],
    [gzipSync(body), { ...asProtobuf, 'content-encoding': 'gzip' }],
  ] as const) {
    const reply = await post('/v1/traces', packed, headers);
    expect([reply.status, reply.type]).toEqual([200, 'application/x-protobuf']);
    expect(response.toObject(response.decode(reply.bytes), { longs: Number })).toEqual({
      partialSuccess: { rejectedSpans: 1, errorMessage: expect.stringContaining('item 1: invalid') },
    });
  }
  // The specification requires an empty response if nothing was rejected.
  const good = type.encode(type.fromObject(traces(inBytes(span())))).finish();
  expect((await post('/v1/traces', good, asProtobuf)).bytes).toHaveLength(0);
  expect(await waiting()).toEqual({ 'm:general': 1 });
});

it.each([
  ['invalid protobuf', Buffer.from([0x0a, 0x7f]), asProtobuf, 400],
  ['invalid JSON', Buffer.from('{"resourceSpans":[{'), asJson, 400],
  [
    'invalid protobuf with a charset parameter',
    Buffer.from([7, 7, 7]),
    { 'content-type': 'application/x-protobuf; charset=x' },
    400,
  ],
  ['an unsupported content type', Buffer.from('x'), { 'content-type': 'text/plain' }, 400],
  ['an oversized protobuf body', Buffer.alloc(33 * 1024 * 1024), asProtobuf, 413],
])('rejects %s', async (_, body, headers, status) => {
  const answer = await post('/v1/traces', body, headers);
  const isProtobuf = headers['content-type'].startsWith('application/x-protobuf');
  const type = answerType('RpcStatus');
  expect([answer.status, answer.type]).toEqual([status, isProtobuf ? 'application/x-protobuf' : 'application/json']);
  // The body is a google.rpc.Status, which exporters display.
  expect(isProtobuf ? type.toObject(type.decode(answer.bytes)) : JSON.parse(answer.bytes.toString())).toEqual({
    code: status === 413 ? 8 : 3,
    message: expect.stringMatching(/^(malformed|too_large): /),
  });
});

it('joins later log record scores by span or response id', async () => {
  const spans = [span({}, [attribute('gen_ai.response.id', 'r1')]), span({ spanId: 'd7ad6b7169203331' })];
  await post('/v1/traces', JSON.stringify(traces(...spans)), asJson);
  const record = (change: object, ...attributes: object[]) => ({
    eventName: 'gen_ai.evaluation.result',
    attributes: [attribute('gen_ai.evaluation.name', 'relevance'), ...attributes],
    ...change,
  });
  const score = attribute('gen_ai.evaluation.score.value', 0.5);
  const records = [
    record({ traceId: '0af7651916cd43dd8448eb211c80319c', spanId: 'd7ad6b7169203331' }, score),
    record({}, score, attribute('gen_ai.response.id', 'r1')),
    record({}, score),
    record({}, attribute('gen_ai.response.id', 'r1')),
    { body: { stringValue: 'something else' } },
  ];
  const logs = { resourceLogs: [{ scopeLogs: [{ logRecords: records }] }] };
  const reply = await post('/v1/logs', JSON.stringify(logs), asJson);
  expect(JSON.parse(reply.bytes.toString())).toMatchObject({
    partialSuccess: { rejectedLogRecords: '1' },
    accepted: 2,
    skipped: { no_score: 2 },
    rejected: [{ index: 2, code: 'invalid', path: 'gen_ai.response.id' }],
  });
});

it('warns in the status about scores outside the scale', async () => {
  const evaluation = (value: number) => ({
    attributes: [attribute('gen_ai.evaluation.name', 'relevance'), attribute('gen_ai.evaluation.score.value', value)],
  });
  const events = [{ name: 'gen_ai.evaluation.result', ...evaluation(4) }];
  await post('/v1/traces', JSON.stringify(traces(span({ events }))), asJson);
  const { traceId, spanId } = span();
  const logRecords = [5, 1].map((value) => ({
    eventName: 'gen_ai.evaluation.result',
    traceId,
    spanId,
    ...evaluation(value),
  }));
  const reply = await post('/v1/logs', JSON.stringify({ resourceLogs: [{ scopeLogs: [{ logRecords }] }] }), asJson);
  expect(JSON.parse(reply.bytes.toString())).toMatchObject({
    accepted: 1,
    rejected: [{ path: 'gen_ai.evaluation.score.value' }],
  });
  expect((await node.client.status()).values?.warnings).toEqual([
    expect.stringMatching(/dropped 1 evaluation score .* set evaluationScale/),
  ]);
});
