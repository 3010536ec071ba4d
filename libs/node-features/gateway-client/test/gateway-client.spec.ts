import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ChatRequest } from '@secagg/comparison/chat';
import {
  createCompletion,
  MOCK_KEY,
  type MockGateway,
  type MockReply,
  startMockGateway,
} from '@secagg/test-support/mock-gateway';
import { GatewayClient, parseGatewayKey, readPriceFile } from '../src';
import { readModelGroups } from '../src/price-list';

const request: ChatRequest = { messages: [{ role: 'user', content: 'question 1' }], max_tokens: 100 };
const body = createCompletion('better', 'Hello');

describe('the gateway client', () => {
  let mock: MockGateway;
  let client: GatewayClient;
  const completeWith = (reply: MockReply) => {
    mock.override = () => reply;
    return client.complete('better', request);
  };
  beforeEach(async () => {
    mock = await startMockGateway();
    client = new GatewayClient({ url: `${mock.url}/v1/`, key: parseGatewayKey(` Bearer ${MOCK_KEY}\r\n`, 'key') });
    await client.refreshPrices();
  });
  afterEach(() => client.close().then(() => mock.close()));

  it('disables the cache, fallbacks and retries', async () => {
    await client.complete('better', request);
    expect(mock.calls[0].body).toMatchObject({
      cache: { 'no-cache': true, 'no-store': true },
      disable_fallbacks: true,
      num_retries: 0,
    });
  });

  it('sends a new tag with each call', async () => {
    for (let i = 0; i < 2; i++) await client.complete('better', request);
    expect(new Set(JSON.stringify(mock.calls).match(/secagg-[\da-f]{16}-/g)).size).toBe(2);
  });

  it('omits those fields if another gateway rejects them', async () => {
    mock.override = (call) =>
      call.body.cache ? { status: 400, body: { error: 'Unknown parameter: cache' } } : 'Hello';
    for (let i = 0; i < 2; i++) expect(await client.complete('better', request)).toMatchObject({ text: 'Hello' });
    expect(mock.calls).toHaveLength(3);
  });

  it('uses the billed cost, and reserves more after a surprise', async () => {
    expect(await completeWith({ status: 200, body, headers: { 'x-litellm-response-cost': '0.5' } })).toMatchObject({
      usd: 0.5,
    });
    expect(client.getMaxCost('better', request)).toBeGreaterThanOrEqual(0.5);
  });

  it.each<[string, MockReply]>([
    ['model_error', { status: 500 }],
    ['model_error', { status: 400 }],
    ['rate_limit', { status: 429 }],
    ['denied', { status: 403 }],
    ['denied', { status: 400, body: { error: { message: 'Budget has been exceeded!' } } }],
    ['unreachable', { status: 502, body: '<html>Bad gateway</html>' }],
    ['unreachable', { status: 307, headers: { location: '/v1/chat/completions' } }],
    ['substituted', { status: 200, body, headers: { 'x-litellm-attempted-fallbacks': '1' } }],
    ['unpriced', { status: 200, body: { ...body, usage: null } }],
  ])('reports %s after a single call (case %#)', async (problem, reply) => {
    expect(await completeWith(reply)).toMatchObject({ problem });
    expect(mock.calls).toHaveLength(1);
  });

  it('charges the highest cost if the connection breaks', async () => {
    mock.override = () => Promise.reject(new Error('broken'));
    expect(await client.complete('better', request)).toMatchObject({ usd: client.getMaxCost('better', request) });
  });

  it('never calls a model without a price', async () => {
    expect(await client.complete('unknown', request)).toMatchObject({ problem: 'unpriced' });
    expect(mock.calls).toEqual([]);
  });
});

describe('prices', () => {
  const read = (content: object) => {
    const path = join(mkdtempSync(join(tmpdir(), 'prices-')), 'prices.json');
    writeFileSync(path, JSON.stringify(content));
    return readPriceFile(path, ['a']);
  };

  it('treats a price of 0 as unknown unless it was declared', () => {
    const zero = { input_cost_per_token: 0, output_cost_per_token: 0 };
    const data = [
      { model_group: 'unknown', ...zero },
      { model_group: 'free', ...zero, deployment_pricing: [{}] },
    ];
    expect([...readModelGroups({ data }).keys()]).toEqual(['free']);
  });

  it('reads prices per token and per million tokens', () => {
    expect(read([{ model: 'a', usd_per_million_in: 1, usd_per_million_out: '2' }])).toEqual(
      read({ a: { input_cost_per_token: 1e-6, output_cost_per_token: 2e-6 }, other: {} }),
    );
  });

  it('rejects a price in the wrong unit', () => {
    expect(() => read({ a: { input_cost_per_token: 2.5, output_cost_per_token: 10 } })).toThrow('no valid price for a');
  });
});
