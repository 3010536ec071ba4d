/**
 * Tests affinity and health on a real node. Reports are sent through every ingest route, and `/v1/rank` must reflect
 * them.
 */
import { randomBytes } from 'node:crypto';
import { type PriorsPack, type RequestRank, type RequestRankAnswer, type RouterNodeStatus } from '@secagg/client';
import { eventually } from '@secagg/test-support/wait';
import { payload, SECRET } from '../../support/litellm-payloads';
import { useTestNode } from '../../support/use-test-node';
import { fixPauseBetweenPriors } from '../../support/prior-pause';

fixPauseBetweenPriors();

const node = useTestNode();
const task = 'writing';
const randomId = (bytes: number): string => randomBytes(bytes).toString('hex');
const repeat = <T>(count: number, create: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => create(i));
const post = (path: string, body: unknown) => node.call('POST', path, JSON.stringify(body));
const get = async <T>(path: string): Promise<T> => (await node.call('GET', path)).json as T;
const getStatus = () => get<RouterNodeStatus>('/v1/status');
const getHealth = async (model: string) => (await getStatus()).routing?.models.find((entry) => entry.model === model);
const getPrior = async (model: string) =>
  (await get<Partial<PriorsPack>>('/v1/priors')).priors?.find((prior) => prior.model === model);

const rank = async (fields: Partial<RequestRank> = {}) =>
  (await post('/v1/rank', { task, candidates: ['second', 'first'], ...fields })).json as RequestRankAnswer;
/** A shadow request is never a probe, so its result does not depend on how long the test has taken. */
const peek = async (fields: Partial<RequestRank> = {}) => (await rank({ taken: 'first', ...fields })).best;

const observe = (model: string, success: boolean) => ({ model, task, success, latency_s: 0 });

function createPayload(fields: Record<string, unknown> = {}, caller = 'key-a') {
  const now = Date.now() / 1000;
  const call = { id: randomId(16), model_group: 'first', request_tags: [`task:${task}`], startTime: now, endTime: now };
  return { ...payload(1), ...call, metadata: { user_api_key_hash: caller }, ...fields };
}

const createFailure = (code: number, message = '', caller?: string) =>
  createPayload({ status: 'failure', error_information: { error_code: `${code}`, error_message: message } }, caller);

function createTraces(count: number, errorType: string) {
  const time = `${Date.now()}000000`;
  const values = { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'first', 'error.type': errorType };
  const attributes = Object.entries(values).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const spans = repeat(count, () => ({
    traceId: randomId(16),
    spanId: randomId(8),
    startTimeUnixNano: time,
    endTimeUnixNano: time,
    attributes,
  }));
  return { resourceSpans: [{ scopeSpans: [{ spans }] }] };
}

beforeEach(async () => {
  await node.start();
  // The history is sorted by result, so it ends in a run of failures that is not an incident.
  await post('/v1/observations', [
    ...repeat(400, (i) => observe('first', i < 392)),
    ...repeat(400, (i) => observe('second', i < 372)),
  ]);
  await eventually('the history is in the priors', async () => (await getPrior('second')) !== undefined);
});

describe('without failures', () => {
  it('ranks by score and lists the fallbacks', async () => {
    expect(await rank()).toMatchObject({
      best: 'first',
      reason: 'ranked',
      fallbacks: ['second'],
      ranking: [{ health: 'healthy' }, { health: 'healthy' }],
    });
  });
});

describe('when a model fails', () => {
  it.each([
    [
      'observations',
      'error',
      () =>
        post(
          '/v1/observations',
          repeat(5, () => observe('first', false)),
        ),
    ],
    [
      'LiteLLM payloads',
      'error',
      () =>
        post(
          '/v1/ingest/litellm',
          repeat(6, (i) => createFailure(503, '', `key-${i}`)),
        ),
    ],
    ['spans', 'error', () => post('/v1/traces', createTraces(5, '500'))],
    ['spans', 'account', () => post('/v1/traces', createTraces(5, 'openai.AuthenticationError'))],
  ])('avoids it after a few %s with cause %s', async (_format, cause, report) => {
    await report();
    expect(await peek({ caller: 'key-a' })).toBe('second');
    expect(await getHealth('first')).toMatchObject({ cause, incidents: 1 });
  });

  it.each([
    [400, 'Your credit balance is too low to access the Anthropic API.', 'account'],
    [401, 'Incorrect API key provided', 'account'],
    [402, '', 'account'],
    [404, 'The model does not exist', 'not_found'],
  ])('counts status %d locally, but not for the fleet', async (code, message, cause) => {
    const waiting = await node.waiting();
    await post(
      '/v1/ingest/litellm',
      repeat(10, (i) => createFailure(code, message, `key-${i % 2}`)),
    );
    expect(await peek({ caller: 'another-key' })).toBe('second');
    expect(await getHealth('first')).toMatchObject({ cause });
    expect(await node.waiting()).toEqual(waiting);
  });

  it('reports the model in the metrics', async () => {
    await post('/v1/traces', createTraces(5, '500'));
    await rank({ candidates: ['second'] });
    const { text } = await node.call('GET', '/metrics');
    expect(text).toMatch(/^router_models_unhealthy\{.*cause="error".*\} 1$/m);
    expect(text).toMatch(/^router_routing_decisions_total\{.*reason="ranked".*\} 1$/m);
  });

  it('restores its rank after recovery, and retains every row for the round', async () => {
    await rank();
    for (let i = 0; i < 60; i++) await post('/v1/observations', observe('first', false));
    await eventually(
      'the failures are in the priors',
      async () => ((await getPrior('first'))?.own_requests ?? 0) > 440,
    );
    await eventually('a probe', async () => (await rank()).reason === 'probe');
    for (let i = 0; i < 5; i++) await post('/v1/observations', observe('first', true));
    await eventually('the model ranks first again', async () => (await peek()) === 'first');
    expect((await node.waiting())[`first:${task}`]).toBe(465);
  });
});

describe('reports that are no evidence of an outage', () => {
  it.each([500, 401])('counts a replayed failure with status %d once', async (code) => {
    const failure = createFailure(code);
    for (let i = 0; i < 10; i++) await post('/v1/ingest/litellm', [failure]);
    expect(await getHealth('first')).toMatchObject({ health: 'healthy', affected_callers: 0 });
  });

  it('ignores failures from ten minutes ago', async () => {
    const time = Date.now() / 1000 - 600;
    await post(
      '/v1/ingest/litellm',
      repeat(10, () => ({ ...createFailure(401), startTime: time, endTime: time })),
    );
    expect(await peek({ caller: 'key-a' })).toBe('first');
    expect((await getStatus()).routing?.late_reports).toBe(10);
  });

  it("applies one caller's rejected requests only to that caller", async () => {
    await post(
      '/v1/ingest/litellm',
      repeat(50, () => createFailure(400)),
    );
    const choices = [await peek({ caller: 'key-a' }), await peek({ caller: 'key-b' }), await peek()];
    expect(choices).toEqual(['second', 'first', 'first']);
  });

  it('does not route around a content policy', async () => {
    const error = { error_code: '400', error_class: 'ContentPolicyViolationError' };
    await post(
      '/v1/ingest/litellm',
      repeat(10, () => createPayload({ status: 'failure', error_information: error })),
    );
    expect(await peek({ caller: 'key-a' })).toBe('first');
  });
});

describe('conversations', () => {
  const opening = [{ role: 'user', content: SECRET }];
  const continued = [
    { role: 'system', content: 'The time is 12:01.' },
    { role: 'user', content: [{ type: 'text', text: SECRET, cache_control: { type: 'ephemeral' } }] },
    { role: 'assistant', content: 'Done.' },
    { role: 'user', content: 'Shorter, please.' },
  ];

  it('recognises a conversation by its opening messages', async () => {
    await rank({ candidates: ['second'], conversation: {}, messages: opening });
    expect(await rank({ conversation: {}, messages: continued })).toMatchObject({ best: 'second', reason: 'affinity' });
  });

  it('applies no affinity to a request without a conversation field', async () => {
    await rank({ candidates: ['second'], messages: opening });
    expect((await rank({ messages: continued })).best).toBe('first');
  });

  it('stays on a fallback only while a response ties it there', async () => {
    await rank({ caller: 'key-a', conversation: { session: 's' } });
    const secagg = { conversation: { session: 's' }, response_ids: ['resp_1'] };
    await post('/v1/ingest/litellm', [createPayload({ model_group: 'second', secagg })]);
    expect(await peek({ caller: 'key-a', conversation: { session: 's' } })).toBe('first');
    expect(await peek({ caller: 'key-a', conversation: { session: 's', continues: ['resp_1'] } })).toBe('second');
    expect(await peek({ caller: 'key-a', conversation: { continues: ['resp_1'] } })).toBe('second');
  });

  it('lists decisions without prompt text or ids', async () => {
    await rank({ caller: SECRET, conversation: {}, messages: opening });
    await rank({ caller: SECRET, conversation: {}, messages: continued });
    const { json, text } = await node.call('GET', '/v1/rank/decisions?limit=2');
    expect(json).toMatchObject({
      decisions: [
        { id: 2, reason: 'affinity' },
        { id: 1, reason: 'ranked' },
      ],
    });
    expect(text + node.logged() + JSON.stringify(await getStatus())).not.toContain(SECRET);
  });
});
