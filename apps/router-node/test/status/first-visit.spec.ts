/** Tests what a node reports before its gateway's requests count. */
import { type RouterNodeStatus } from '@secagg/client';
import { listAccountLines } from '@secagg/conditions/layout';
import { SKIP_REASONS } from '@secagg/gateway-formats/rows';
import { freePort } from '@secagg/test-support/ports';
import { useTestNode } from '../support/use-test-node';

const TOKEN = 'the-token-of-the-node';
const HEADERS = { 'content-type': 'application/json', authorization: `Bearer ${TOKEN}` };
const ROW = { model: 'm1', task: 't1', success: true, latency_s: 1 };
const node = useTestNode();

const readStatus = async (): Promise<RouterNodeStatus> =>
  (await (await fetch(`${node.url}/v1/status`, { headers: HEADERS })).json()) as RouterNodeStatus;
const report = (rows: readonly object[]) => node.call('POST', '/v1/observations', JSON.stringify(rows), HEADERS);

describe('a new node', () => {
  beforeEach(async () => node.start({ SECAGG_TOKEN: TOKEN, SECAGG_PORT: String(await freePort()) }));

  it('redirects its root address to its page, without a token', async () => {
    const { status, headers } = await fetch(node.url, { redirect: 'manual' });
    expect([status, headers.get('location')]).toEqual([302, 'dashboard/']);
  });

  it("explains how to connect a gateway, without the token's value", async () => {
    const text = JSON.stringify((await readStatus()).connection);
    expect(text).toContain(`${node.url}/v1/traces`);
    expect(text).toContain('/v1/observations');
    expect(text).toContain('SECAGG_TOKEN');
    expect(text).not.toContain(TOKEN);
  });

  it('omits that explanation after the first request', async () => {
    await report([ROW]);
    expect(await readStatus()).not.toHaveProperty('connection');
  });

  it('reports a failing model without claiming to route', async () => {
    await report(Array.from({ length: 12 }, () => ({ ...ROW, success: false })));
    const { due } = await readStatus();
    expect(due.filter(({ reason }) => reason.startsWith('model_'))).toMatchObject([
      { reason: 'model_failing', severity: 'note' },
    ]);
  });
});

it.each(SKIP_REASONS)('has words for the skip reason %s', (reason) =>
  expect(listAccountLines({ reports: { rejected: {}, skipped: { [reason]: 1 } } })[0]).not.toContain(`(${reason})`),
);
