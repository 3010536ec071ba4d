/** Tests that a real node names the cause of a misconfigured request, in its response and in its status. */
import { type RequestRankAnswer, type RouterNodeStatus } from '@secagg/client';
import { useTestNode } from '../../support/use-test-node';

const node = useTestNode();
const post = (path: string, body: unknown) => node.call('POST', path, JSON.stringify(body));
const listWarnings = async () => ((await node.call('GET', '/v1/status')).json as RouterNodeStatus).warnings;
const rank = (fields: object) => post('/v1/rank', { task: 'chat', candidates: ['small', 'Large'], ...fields });
const price = (usd: number) => ({ input_usd_per_token: usd, output_usd_per_token: usd });
const createKeys = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${i}`, 0]));

beforeEach(() => node.start());

it('rejects prices per million tokens, and warns about it', async () => {
  expect(await listWarnings()).toEqual([]);
  const detail = expect.stringMatching(/prices\.small\.input_usd_per_token: .* price per million tokens/) as unknown;
  for (const usd of [0.15, 10])
    expect(await rank({ prices: { small: price(usd) } })).toMatchObject({ status: 422, json: { detail } });
  expect(await listWarnings()).toMatchObject([{ code: 'ranking_rejected', detail, count: 2 }]);
});

describe('with the default spending ceiling', () => {
  it.each([
    ['does not warn about a priced default model', 1e-6, []],
    ['warns if the default model is free', 0, [{ code: 'ceiling_default_free' }]],
  ])('%s', async (_, usd, expected) => {
    await rank({ default_model: 'small', prices: { small: price(usd) } });
    expect(await listWarnings()).toMatchObject(expected);
  });
});

describe('when the letter case differs from the candidate', () => {
  it('finds the default model and the price', async () => {
    const { json } = await rank({ default_model: 'large', prices: { LARGE: price(1e-6) } });
    expect((json as RequestRankAnswer).ranking[0]).toMatchObject({ model: 'Large', expected_cost_usd: 6e-4 });
  });

  it('prefers an exact match', async () => {
    const { json } = await rank({ default_model: 'Large', prices: { Large: price(0), large: price(1e-6) } });
    expect((json as RequestRankAnswer).ranking[0]).toMatchObject({ model: 'Large', expected_cost_usd: 0 });
  });
});

it('rejects oversized objects and lists without validating their entries', async () => {
  const list = new Array<number>(80_000).fill(0);
  const responses = [
    await rank({ prices: createKeys(80_000) }),
    await rank(createKeys(80_000)),
    await rank({ candidates: list }),
    await rank({ conversation: { continues: list } }),
    await post('/v1/names', { models: createKeys(80_000) }),
  ];
  expect(responses.map(({ json }) => json?.detail)).toEqual([
    'prices: too many keys (limit: 1000)',
    'the body: too many keys (limit: 1000)',
    'candidates: too many entries (80000)',
    'conversation.continues: too many entries (80000)',
    'models: too many keys (limit: 1000)',
  ]);
  const messages = [...list, { role: 'user', content: [{ input: createKeys(2000) }] }];
  expect((await rank({ messages })).status).toBe(200);
});

it('limits the size of validation errors on every JSON route', async () => {
  const long = { ['k'.repeat(20_000)]: 0 };
  const responses = [
    await rank(long),
    await rank({ prices: long }),
    await post('/v1/names', long),
    await post('/v1/names', { models: long }),
    await post('/v1/scores', { id: 'a', quality: 1, ...long }),
    await post('/v1/observations', { model: 'm', task: 't', success: true, latency_s: 1, ...long }),
  ];
  for (const { text } of responses) expect([text.includes('kkk'), text.length < 1000]).toEqual([true, true]);
});

it("adds up a client's reports of its own problem", async () => {
  const warning = { code: 'ranking_timeout', detail: 'rankings timed out', action: 'raise the timeout' };
  for (const count of [2, 3]) {
    const { status } = await post('/v1/warnings', { client: 'litellm', warnings: [{ ...warning, count, newer: 1 }] });
    expect(status).toBe(204);
  }
  expect((await post('/v1/warnings', { client: 'litellm', warnings: [{ code: 'no_fix' }] })).status).toBe(422);
  expect(await listWarnings()).toMatchObject([{ ...warning, source: 'litellm', count: 5 }]);
});

it('warns about reported costs that come from prices per million tokens', async () => {
  const row = { model: 'm', task: 't', success: true, latency_s: 1, tokens: 100, cost_usd: 250 };
  await post('/v1/observations', [row, row, row]);
  expect(await listWarnings()).toMatchObject([{ code: 'implausible_values' }]);
});
