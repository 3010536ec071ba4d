/** Sends bodies with millions of values to a node whose heap is too small to build them. */
import { freePort } from '@secagg/test-support/ports';
import { request } from 'undici';
import { type DenseBody, ENVELOPE_SHAPES, READ_SHAPES, UNREAD_SHAPES } from '../support/dense-bodies';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const BYTES = 6_000_000;
const HEAP_MB = 112;
const LIMIT = 'has too many values (limit: 250000)';

let fleet: NodeFleet;
let node: TestNode;
beforeAll(async () => {
  fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
  const overrides = { NODE_OPTIONS: `--max-old-space-size=${HEAP_MB}`, SECAGG_PRIVACY_UNIT: 'router' };
  node = await TestNode.spawn(fleet.environment('router-0', await freePort(), overrides));
});
afterAll(async () => {
  await node.stop();
  fleet.remove();
});

async function send({ method, path, type, body }: DenseBody) {
  const options = { method: method ?? 'POST', body, headers: { 'content-type': type } };
  const response = await request(`http://127.0.0.1:${node.port}${path}`, options);
  return { status: response.statusCode, text: await response.body.text() };
}

const isProtobuf = ({ type }: DenseBody): boolean => type === 'application/x-protobuf';

describe('when the node reads the dense part of an item', () => {
  it.each(Object.entries(READ_SHAPES))('rejects only that item: %s', async (_, create) => {
    const body = create(BYTES);
    const { text } = await send(body);
    expect(text).toContain(LIMIT);
    // A protobuf response starts with the length of the partial success, then the number of rejected spans.
    if (isProtobuf(body)) expect([...Buffer.from(text).subarray(2, 4)]).toEqual([0x08, 1]);
    else expect(JSON.parse(text)).toMatchObject({ accepted: 1, rejected: [{ index: 0, code: 'too_large' }] });
  });
});

describe('when the node does not read the dense part', () => {
  it.each(Object.entries(UNREAD_SHAPES))('responds as it does without that part: %s', async (_, create) => {
    const expected = await send(create(0));
    expect(expected.text).toMatch(/^$|"rejected":\[\]/);
    expect(await send(create(BYTES))).toEqual(expected);
  });
});

describe('when the dense part is in no item', () => {
  it.each(Object.entries(ENVELOPE_SHAPES))('responds with 413 and the limit: %s', async (_, create) => {
    const text = expect.stringMatching(/has too many values \(limit: \d+\)/);
    expect(await send(create(BYTES))).toEqual({ status: 413, text });
  });
});

it('does not accumulate observations that are each below the limit', async () => {
  const row = `[${'{},'.repeat(100_000)}{}]`;
  const body = `[${Array<string>(20).fill(row).join()}]`;
  const { text } = await send({ path: '/v1/observations', type: 'application/json', body });
  expect(JSON.parse(text)).toHaveProperty('rejected.length', 20);
});
