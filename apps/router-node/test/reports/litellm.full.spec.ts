/** Tests LiteLLM's generic_api callback against a real node. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { eventually } from '@secagg/test-support/wait';
import { oddities, payload, type PayloadBatch, payloadBatch, SECRET } from '../support/litellm-payloads';
import { ownSums } from '../support/own-sums';
import { useTestNode } from '../support/use-test-node';

const node = useTestNode();
const post = (body: string | Uint8Array, headers?: Record<string, string>) =>
  node.call('POST', '/v1/ingest/litellm', body, headers);
const aliasesFile = (text: string): string => {
  const path = join(node.fleet.folder, 'aliases.json');
  writeFileSync(path, text);
  return path;
};
const answerTo = ({ accepted, skipped, rejected }: PayloadBatch) => ({
  status: 202,
  json: { accepted, skipped, rejected: rejected.map((one) => ({ ...one, message: expect.any(String) })) },
});

it('counts a batch of 512 calls correctly despite unusual payloads', async () => {
  await node.start();
  const batch = payloadBatch(512);
  expect(batch.odd).toBe(oddities.length);
  const { dropped, clipped } = batch;
  expect([dropped, clipped]).not.toContainEqual({});
  const answer = await post(batch.body);
  expect(answer).toMatchObject(answerTo(batch));
  expect(answer.json).toMatchObject({ dropped, clipped });
  expect(await node.waiting()).toEqual(batch.counts);
  // LiteLLM may resend the batch. Nothing counts twice, even after a restart.
  await node.stop();
  await node.start();
  expect((await post(batch.body)).json).toMatchObject({
    accepted: 0,
    skipped: { duplicate: batch.accepted + batch.skipped.duplicate },
  });
  expect(await node.waiting()).toEqual(batch.counts);
  // Also check the latencies in every unit, the failures and the known costs.
  await node.stop();
  expect(await ownSums(node.environment())).toEqual(batch.sums);
});

it.each<[string, () => { body: string | Uint8Array; headers?: Record<string, string>; batch: PayloadBatch }]>([
  ['lines', () => ({ body: payloadBatch(60, 'lines').body, batch: payloadBatch(60, 'lines') })],
  [
    'lines labelled as NDJSON',
    () => ({
      body: payloadBatch(60, 'lines').body,
      headers: { 'content-type': 'application/x-ndjson' },
      batch: payloadBatch(60),
    }),
  ],
  [
    'gzip',
    () => ({
      body: gzipSync(payloadBatch(60).body),
      headers: { 'content-type': 'application/json', 'content-encoding': 'gzip' },
      batch: payloadBatch(60),
    }),
  ],
  ['one payload', () => ({ body: payloadBatch(1).body.slice(1, -1), batch: payloadBatch(1) })],
])('accepts %s', async (_, make) => {
  await node.start();
  const { body, headers, batch } = make();
  expect(await post(body, headers)).toMatchObject(answerTo(batch));
  expect(await node.waiting()).toEqual(batch.counts);
});

it('reports clipped and dropped values by field and key', async () => {
  await node.start();
  const costly = { ...payload(1), response_cost: 5, total_tokens: 10 };
  const broken = { ...payload(2), response_cost: -5 };
  expect((await post(JSON.stringify([costly, broken]))).json).toEqual({
    accepted: 2,
    skipped: {},
    rejected: [],
    tasks: { given: 2, found: {}, default: 0 },
    clipped: { cost_usd: { 'claude-sonnet:writing': 1 } },
    dropped: { cost_usd: { 'ollama/llama3:8b:factual_lookup': 1 } },
  });
});

it('stores and reports the rows before a truncation', async () => {
  await node.start();
  const body = `[${JSON.stringify(payload(1))},${JSON.stringify(payload(2)).slice(0, 300)}`;
  expect(await post(body)).toMatchObject({
    status: 400,
    json: { code: 'malformed', accepted: 1, skipped: {}, rejected: [] },
  });
  expect(await node.waiting()).toEqual({ 'claude-sonnet:writing': 1 });
  for (const [other, status] of [
    ['hello', 400],
    ['', 400],
    ['{"id":', 400],
  ] as const)
    expect(await post(other)).toMatchObject({ status, json: { code: 'malformed' } });
  expect(await post('[]', { 'content-type': 'text/plain' })).toMatchObject({
    status: 400,
    json: { code: 'malformed' },
  });
});

it('accepts every call and reports the sampling rate when full', async () => {
  await node.start({ SECAGG_MAX_OBSERVATIONS: '3' });
  expect((await post(JSON.stringify([1, 2, 3, 4, 5].map((i) => payload(i))))).json).toMatchObject({ accepted: 5 });
  expect(await post(JSON.stringify([payload(6)]))).toMatchObject({ json: { accepted: 1, rejected: [] } });
  expect((await node.call('GET', '/v1/status')).json).toMatchObject({
    observations: { waiting: 3 },
    sampling: { reported: 6, sampled: 3, rate: 0.5 },
  });
});

it('accepts scores by call id', async () => {
  await node.start();
  await post(JSON.stringify([payload(1), payload(2)]));
  const scores = [
    { id: 'chatcmpl-00000001', quality: 0.5 },
    { id: 'later', quality: 1 },
    { id: 'x', quality: 2 },
    { quality: 1 },
  ];
  expect(await node.call('POST', '/v1/scores', JSON.stringify(scores))).toMatchObject({
    status: 202,
    json: {
      accepted: 2,
      skipped: {},
      rejected: [
        { index: 2, code: 'invalid', path: 'quality' },
        { index: 3, code: 'invalid', path: 'id' },
      ],
    },
  });
  expect((await post(JSON.stringify([{ ...payload(3), id: 'later' }]))).json).toMatchObject({ accepted: 1 });
});

it('never stores, logs or returns prompts and responses', async () => {
  await node.start();
  const { text } = await post(payloadBatch(100).body);
  const broken = await post(`[${JSON.stringify(payload(200)).slice(0, -40)}`);
  const status = await node.call('GET', '/v1/status');
  const metrics = await node.call('GET', '/metrics');
  expect(`${text}${broken.text}${status.text}${metrics.text}${node.logged()}`).not.toContain(SECRET);
  await node.stop();
  const directory = node.environment().SECAGG_DATA_DIR;
  const files = readdirSync(directory).filter((name) => name.includes('.db'));
  expect(files).toContain('observations.db');
  for (const name of files) {
    const bytes = readFileSync(join(directory, name));
    for (const secret of [SECRET, 'api.example', 'user-', 'key-1', 'chatcmpl-', 'InternalServerError'])
      expect([name, secret, bytes.includes(secret)]).toEqual([name, secret, false]);
  }
});

it('applies aliases and previews different ones', async () => {
  const aliases = aliasesFile(
    JSON.stringify({ models: { 'ollama/*': 'local/*', 'claude-*': 'claude' }, tasks: { writing: 'prose' } }),
  );
  await node.start({ SECAGG_ALIASES_FILE: aliases });
  await post(JSON.stringify([payload(1), payload(2), payload(3)]));
  expect(await node.waiting()).toEqual({
    'claude:prose': 1,
    'local/llama3:8b:factual_lookup': 1,
    'gpt-4o:code_generation': 1,
  });
  const dry = await node.call('POST', '/v1/names', JSON.stringify({ models: { 'gpt-*': 'gpt' } }));
  expect(dry.json).toMatchObject({
    catalogue: null,
    listed: 0,
    unlisted: 3,
    keys: expect.arrayContaining([
      { key: 'gpt-4o:code_generation', waiting: 1, counts_as: 'gpt:code_generation', verdict: 'no_catalogue' },
    ]),
  });
  expect(await node.call('POST', '/v1/names', JSON.stringify({ models: { a: 1 } }))).toMatchObject({
    status: 422,
    json: { path: 'models.a' },
  });
  // The preview changed nothing, but a restart with new aliases renames the waiting observations.
  expect(await node.waiting()).toHaveProperty(['gpt-4o:code_generation'], 1);
  await node.stop();
  await node.start({ SECAGG_ALIASES_FILE: aliasesFile('{"models":{"gpt-*":"gpt"}}') });
  for (;;) {
    const waiting = await node.waiting();
    if ('gpt:code_generation' in waiting) break;
  }
  expect(await node.waiting()).toEqual({
    'claude:prose': 1,
    'local/llama3:8b:factual_lookup': 1,
    'gpt:code_generation': 1,
  });
});

it("ranks models under the gateway's own names", async () => {
  const aliases = { models: { 'vendor/*': '*', old: 'good', good: 'good' }, tasks: { prose: 'writing' } };
  await node.start({ SECAGG_ALIASES_FILE: aliasesFile(JSON.stringify(aliases)) });
  const rows = ['vendor/good', 'vendor/bad'].flatMap((model) =>
    Array.from({ length: 50 }, () => ({ model, task: 'prose', success: model === 'vendor/good', latency_s: 1 })),
  );
  await node.call('POST', '/v1/observations', JSON.stringify(rows));
  const ranking = async (...candidates: string[]) => {
    const { json } = await node.call('POST', '/v1/rank', JSON.stringify({ task: 'prose', candidates }));
    return json?.ranking as { model: string; state: string }[] | undefined;
  };
  await eventually('the priors include the reports', async () => {
    const { json } = await node.call('GET', '/v1/choices');
    return (json?.choices as unknown[] | undefined)?.length === 1;
  });
  expect(await ranking('vendor/bad', 'old', 'vendor/good')).toMatchObject([
    { model: 'old', state: 'usable' },
    { model: 'vendor/good', state: 'usable' },
    { model: 'vendor/bad', state: 'usable' },
  ]);
});

it('fails to start with invalid aliases', async () => {
  await expect(node.start({ SECAGG_ALIASES_FILE: aliasesFile('{"models":{"a":"*"}}') })).rejects.toThrow(
    /aliasesFile \(SECAGG_ALIASES_FILE\)/,
  );
});
