/** Sends every body format to a real node in randomly sized pieces, with correct and incorrect lengths. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { brotliCompressSync, deflateSync, gzipSync } from 'node:zlib';
import { messageType } from '@secagg/gateway-formats/otlp/definitions';
import { NodeFleet } from '../support/fleet';
import { payload } from '../support/litellm-payloads';
import { TestNode } from '../support/test-node';
import * as fc from 'fast-check';
import { freePort } from '@secagg/test-support/ports';

const ROWS = 3;
const JSON_TYPE = 'application/json';
const LINES_TYPE = 'application/x-ndjson';

let fleet: NodeFleet;
let node: TestNode;
beforeAll(async () => {
  fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
  node = await TestNode.spawn(fleet.environment('router-0', await freePort()));
});
afterAll(async () => {
  await node.stop();
  fleet.remove();
});

let serial = 0;
const createRows = (create: (id: number) => object) => Array.from({ length: ROWS }, () => create(++serial));
const toArray = (rows: object[]) => Buffer.from(JSON.stringify(rows));
const toLines = (rows: object[]) => Buffer.from(rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
const observation = (id: number) => ({ id: `é${id}`, model: 'm', task: 't', success: true, latency_s: 1 });
const score = (id: number) => ({ id: `é${id}`, quality: 1 });
const span = (id: number) => ({
  name: `chat é${id}`,
  startTimeUnixNano: '1800000000000000000',
  endTimeUnixNano: '1800000001000000000',
  attributes: Object.entries({ 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'm' }).map(
    ([key, stringValue]) => ({ key, value: { stringValue } }),
  ),
});
const createTraces = () => ({ resourceSpans: [{ scopeSpans: [{ spans: createRows(span) }] }] });
const traceRequest = messageType('ExportTraceServiceRequest');

const format = (path: string, type: string, create: () => Uint8Array, observations = ROWS) => ({
  path,
  type,
  create,
  observations,
});
const formats = [
  format('/v1/observations', JSON_TYPE, () => toArray(createRows(observation))),
  format('/v1/observations', LINES_TYPE, () => toLines(createRows(observation))),
  format('/v1/ingest/litellm', JSON_TYPE, () => toArray(createRows(payload))),
  format('/v1/ingest/litellm', LINES_TYPE, () => toLines(createRows(payload))),
  format('/v1/traces', JSON_TYPE, () => Buffer.from(JSON.stringify(createTraces()))),
  format('/v1/traces', 'application/x-protobuf', () =>
    traceRequest.encode(traceRequest.fromObject(createTraces())).finish(),
  ),
  format('/v1/scores', JSON_TYPE, () => toArray(createRows(score)), 0),
  format('/v1/scores', LINES_TYPE, () => toLines(createRows(score)), 0),
  format('/v1/rank', JSON_TYPE, () => Buffer.from('{"prompt":"é","candidates":["a","b"]}'), 0),
];
const encoders = { identity: Buffer.from, gzip: gzipSync, deflate: deflateSync, br: brotliCompressSync };

/** Sends the head and each piece as a write of its own, and returns the raw response. */
async function send(head: string[], pieces: Buffer[], { pauses = false, ends = false } = {}): Promise<string> {
  const socket = connect({ port: Number(node.port), host: '127.0.0.1', noDelay: true });
  await once(socket, 'connect');
  const response = socket.toArray();
  if (!pauses) socket.cork();
  socket.write([...head, 'host: localhost', 'connection: close', '', ''].join('\r\n'));
  for (const piece of pieces) {
    if (pauses) await nextTurn();
    socket.write(piece);
  }
  socket.uncork();
  if (ends) socket.end();
  return Buffer.concat(await response).toString();
}

function split(body: Buffer, cuts: number[]): Buffer[] {
  const points = [...new Set([0, ...cuts.map((cut) => cut % body.length), body.length])].sort((a, b) => a - b);
  return points.slice(1).map((end, i) => body.subarray(points[i], end));
}

const toChunk = (piece: Buffer) =>
  Buffer.concat([Buffer.from(`${piece.length.toString(16)}\r\n`), piece, Buffer.from('\r\n')]);

const countWaiting = async () => (await node.client.names()).keys.reduce((sum, { waiting }) => sum + waiting, 0);
const cuts = fc.array(fc.nat(), { minLength: 1, maxLength: 12 });

describe.each(formats)('a body of $type for $path', ({ path, type, create, observations }) => {
  const head = [`POST ${path} HTTP/1.1`, `content-type: ${type}`];

  it('is processed whole, wherever it is split', async () => {
    const encodings = fc.constantFrom(...(Object.keys(encoders) as (keyof typeof encoders)[]));
    const property = fc.property(cuts, encodings, fc.boolean(), fc.boolean(), async (at, name, chunked, pauses) => {
      const body = (encoders[name] as (bytes: Uint8Array) => Buffer)(create());
      const pieces = split(body, at);
      const before = await countWaiting();
      const response = await send(
        [
          ...head,
          `content-encoding: ${name}`,
          chunked ? 'transfer-encoding: chunked' : `content-length: ${body.length}`,
        ],
        chunked ? [...pieces, Buffer.alloc(0)].map(toChunk) : pieces,
        { pauses },
      );
      expect(response).toMatch(/^HTTP\/1.1 20[02]/);
      if (path === '/v1/scores') expect(response).toContain(`"accepted":${ROWS}`);
      expect(await countWaiting()).toBe(before + observations);
    });
    await fc.assert(property, { numRuns: 25 });
  });

  it.each(['shorter', 'longer'])('is not processed if it is %s than declared', async (kind) => {
    const before = await countWaiting();
    const property = fc.property(cuts, fc.integer({ min: 1, max: 20 }), async (at, difference) => {
      const body = Buffer.from(create());
      // The excess must be more than a final newline, because HTTP ignores empty lines after a body (RFC 9112, 2.2).
      const excess = type === LINES_TYPE ? difference + 1 : difference;
      const declared = body.length + (kind === 'shorter' ? difference : -excess);
      const response = await send([...head, `content-length: ${declared}`], split(body, at), { ends: true });
      expect(response).toMatch(/^HTTP\/1.1 400/);
    });
    await fc.assert(property, { numRuns: 5 });
    // Wait for a later body to be stored, because the response to a rejected body may precede its processing.
    const body = Buffer.from(create());
    await send([...head, `content-length: ${body.length}`], [body]);
    expect(await countWaiting()).toBe(before + observations);
  });
});
