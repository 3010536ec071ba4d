/** Tests a node with streamed bodies that compete for memory, or whose senders stall or disconnect. */
import { type ClientRequest, request } from 'node:http';
import { gzipSync } from 'node:zlib';
import { until } from '@secagg/test-support/wait';
import { useTestNode } from '../support/use-test-node';

const PATH = '/v1/ingest/litellm';
/** The node stores a body's first rows before its end if it has more than 10,000. */
const MANY_ROWS = 11_000;

const node = useTestNode();

function createRows(model: string, count: number): string {
  const endTime = Math.floor(Date.now() / 1000);
  const row = { model, status: 'success', startTime: endTime - 1, endTime };
  return Array.from({ length: count }, (_, i) => `${JSON.stringify({ id: `${model}-${i}`, ...row })}\n`).join('');
}

const padding = (mebibytes: number): string => ' '.repeat(mebibytes * 1024 * 1024);

function open(headers: object = {}): ClientRequest {
  const options = { method: 'POST', headers: { 'content-type': 'application/json', ...headers }, agent: false };
  return request(node.url + PATH, options).on('error', () => undefined);
}

const countWaiting = async (model: string): Promise<number> => (await node.waiting())[`${model}:general`] ?? 0;

describe('when a sender stalls after some of its rows were stored', () => {
  it('yields to another body, and counts each row of the retry once', async () => {
    await node.start({
      SECAGG_LIMITS_BODY_BYTES: String(4 * 1024 * 1024),
      SECAGG_LIMITS_BODY_GRACE_MS: '100',
      SECAGG_LIMITS_BODY_BYTES_PER_SECOND: '1000',
    });
    const firstPart = `{}\n${createRows('stalled', MANY_ROWS)}${padding(2)}\n`;
    const stalled = open();
    const status = new Promise((resolve) => stalled.on('response', ({ statusCode }) => resolve(statusCode)));
    stalled.write(firstPart);
    await until(async () => (await countWaiting('stalled')) > 0);

    const other = await node.call('POST', PATH, createRows('other', 3) + padding(3));
    expect([await status, other.json?.accepted]).toEqual([503, 3]);
    stalled.destroy();

    expect((await node.call('POST', PATH, firstPart)).status).toBe(202);
    expect(await node.waiting()).toEqual({ 'stalled:general': MANY_ROWS, 'other:general': 3 });
    const { text } = await node.call('GET', '/metrics');
    expect(text).toContain('router_ingest_rows_total{source="litellm",outcome="rejected",reason="invalid"} 1\n');
  });
});

describe('when a sender disconnects', () => {
  it('stops reading a compressed body that has arrived whole', async () => {
    await node.start();
    const call = open({ 'content-encoding': 'gzip' });
    call.end(gzipSync(createRows('first', MANY_ROWS) + '{}\n'.repeat(5e6) + createRows('last', 1)));
    await until(async () => (await countWaiting('first')) > 0);
    call.destroy();
    // The node counts a body's accepted rows once it has finished with the body.
    const counted = /router_ingest_rows_total\{source="litellm",outcome="accepted",reason=""\} [1-9]/;
    await until(async () => counted.test((await node.call('GET', '/metrics')).text));
    expect(await countWaiting('last')).toBe(0);
  });
});
