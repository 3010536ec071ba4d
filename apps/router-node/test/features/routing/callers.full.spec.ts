/** Tests on a real node that one caller cannot steer the others, and that honest callers still learn. */
import { randomUUID } from 'node:crypto';
import { type PriorsPack, type RequestRank, type RequestRankAnswer } from '@secagg/client';
import { eventually } from '@secagg/test-support/wait';
import { payload } from '../../support/litellm-payloads';
import { useTestNode } from '../../support/use-test-node';
import { fixPauseBetweenPriors } from '../../support/prior-pause';

fixPauseBetweenPriors();

const node = useTestNode();
const post = (path: string, body: unknown) => node.call('POST', path, JSON.stringify(body));
const repeat = <T>(count: number, create: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => create(i));
const row = (requester: string, model: string, fields: object = {}) => ({
  model,
  task: 'chat',
  success: true,
  latency_s: 1,
  requester,
  ...fields,
});

/** Returns priors that include everything reported so far. */
async function readPriors(): Promise<PriorsPack['priors']> {
  const model = randomUUID();
  await post('/v1/observations', { model, task: 'mark', success: true, latency_s: 1 });
  let priors: PriorsPack['priors'] = [];
  await eventually('the priors are recomputed', async () => {
    priors = ((await node.call('GET', '/v1/priors')).json as Partial<PriorsPack>).priors ?? [];
    return priors.some((prior) => prior.model === model);
  });
  return priors;
}

/** Returns the model with the highest score. A shadow request is never a probe. */
async function choose(caller: string | undefined, fields: Partial<RequestRank> = {}): Promise<string> {
  const request = { task: 'chat', candidates: ['cheap', 'costly'], default_model: 'cheap', taken: 'cheap', caller };
  return ((await post('/v1/rank', { ...request, ...fields })).json as RequestRankAnswer).best;
}

/** Reports failed calls to `cheap` with their times, so that they can open a breaker. */
async function reportFailures(caller: string, count: number): Promise<void> {
  const now = Date.now() / 1000;
  const createFailure = () => ({
    ...payload(1),
    id: randomUUID(),
    litellm_call_id: randomUUID(),
    model_group: 'cheap',
    request_tags: ['task:chat'],
    status: 'failure',
    error_information: { error_code: '500' },
    startTime: now,
    endTime: now,
    metadata: { user_api_key_hash: caller },
  });
  await post('/v1/ingest/litellm', repeat(count, createFailure));
}

beforeEach(() => node.start());

describe('when one in seven requests of a busy caller fails', () => {
  it.each(['chat', 'extraction'])('moves only that caller, if it uses the task %s', async (task) => {
    await post('/v1/observations', [
      ...repeat(100, () => row('a', 'cheap')),
      ...repeat(600, () => row('b', 'costly', { task })),
      ...repeat(700, (i) => row('b', 'cheap', { task, success: i % 7 !== 0 })),
    ]);
    await readPriors();
    for (const caller of ['a', 'newcomer'])
      expect([await choose(caller), await choose(caller, { task })]).toEqual(['cheap', 'cheap']);
    expect(await choose('b', { task })).toBe('costly');
  });
});

it("applies one caller's late scores only to that caller, also after a restart", async () => {
  const models = ['cheap', 'costly'];
  await post('/v1/observations', [
    ...repeat(100, () => row('a', 'cheap')),
    ...repeat(400, (i) => row('b', models[i % 2], { id: `request-${i}` })),
  ]);
  await node.stop();
  await node.start();
  await post(
    '/v1/scores',
    repeat(400, (i) => ({ id: `request-${i}`, quality: i % 2 })),
  );
  await readPriors();
  expect([await choose('a'), await choose('b')]).toEqual(['cheap', 'costly']);
});

it("ignores one caller's extreme costs and answer lengths", async () => {
  const usual = { cost_usd: 2e-4, tokens: 200, output_tokens: 100 };
  const estimateCost = async (): Promise<number> => {
    await readPriors();
    const request = { task: 'chat', candidates: ['cheap'], caller: 'user-0' };
    return ((await post('/v1/rank', request)).json as RequestRankAnswer).ranking[0].expected_cost_usd ?? NaN;
  };
  await post(
    '/v1/observations',
    repeat(100, (i) => row(`user-${i % 4}`, 'cheap', usual)),
  );
  const before = await estimateCost();
  await post(
    '/v1/observations',
    repeat(1000, () => row('b', 'cheap', { cost_usd: 50, tokens: 50_100, output_tokens: 50_000 })),
  );
  expect((await estimateCost()) / before).toBeCloseTo(1, 1);
});

it('learns at full speed if rankings do not use the ids of the reports', async () => {
  await post('/v1/observations', [
    ...repeat(20, (i) => row(`user-${i}`, 'cheap')),
    ...repeat(200, (i) => row('busy-user', 'cheap', { quality: i % 2 })),
    ...repeat(200, (i) => row('busy-user', 'costly', { quality: Number(i % 10 > 0) })),
  ]);
  const priors = (await readPriors()).filter(({ task }) => task === 'chat');
  expect(priors.map(({ scores = 0 }) => scores > 190)).toEqual([true, true]);
  expect([await choose(undefined), await choose('tenant')]).toEqual(['costly', 'costly']);
  // A second application that does use those ids has no effect on rankings without a caller.
  expect([await choose('user-1'), await choose(undefined)]).toEqual(['cheap', 'costly']);
});

it("compares a caller's failures with that caller's normal rate", async () => {
  await post('/v1/observations', [
    ...repeat(300, () => row('a', 'cheap')),
    ...repeat(1000, (i) => row('b', 'cheap', { success: i % 3 > 0 })),
  ]);
  await readPriors();
  const findHealth = async (caller: string) => {
    await reportFailures(caller, 6);
    const { json } = await post('/v1/rank', { task: 'chat', candidates: ['cheap'], caller });
    return (json as RequestRankAnswer).ranking[0].health;
  };
  expect(await findHealth('b')).toBe('healthy');
  expect(await findHealth('a')).not.toBe('healthy');
});

it("does not erase other callers' failures with one caller's incident", async () => {
  await post('/v1/observations', [
    ...repeat(400, (i) => row(`team-${i % 2}`, 'costly')),
    ...repeat(400, (i) => row(`team-${i % 2}`, 'cheap', { success: i % 5 > 0 })),
  ]);
  await readPriors();
  await post('/v1/rank', { task: 'chat', candidates: ['cheap'], caller: 'b' });
  await reportFailures('b', 100);
  // The failures are removed after the response, so the first priors may still contain them.
  await readPriors();
  await readPriors();
  expect(await choose('team-0')).toBe('costly');
});

describe.each([
  ['a single caller', () => 'app'],
  ['a single caller and a few test calls', (i: number) => (i < 3 ? 'operator' : 'app')],
  ['a different caller for each request', (i: number) => `user-${i}`],
])('with %s', (_, getCaller) => {
  it('learns at full speed', async () => {
    await post('/v1/observations', [
      ...repeat(200, (i) => row(getCaller(i), 'cheap', { quality: i % 2 })),
      ...repeat(200, (i) => row(getCaller(i), 'costly', { quality: Number(i % 10 > 0) })),
    ]);
    for (const prior of (await readPriors()).filter(({ task }) => task === 'chat')) {
      expect(prior.own_requests).toBeGreaterThan(190);
      expect(prior.scores).toBeGreaterThan(180);
    }
    expect(await choose(undefined)).toBe('costly');
  });
});

it('lets each of 30 teams learn about a task that only it uses', async () => {
  const reportTeam = (team: number) =>
    repeat(100, (i) =>
      row(`team-${team}`, i % 2 ? 'costly' : 'cheap', { task: `task-${team}`, quality: (i + team) % 2 }),
    );
  await post('/v1/observations', repeat(30, reportTeam).flat());
  await readPriors();
  const choices = await Promise.all(repeat(30, (team) => choose(`team-${team}`, { task: `task-${team}` })));
  expect(choices).toEqual(repeat(30, (team) => (team % 2 ? 'cheap' : 'costly')));
});

describe.each([
  ['user', 'user_api_key_user_id'],
  ['team', 'user_api_key_team_id'],
])('when logins have a %s but no key hash', (kind, field) => {
  const createPayload = (id: string, isFailure: boolean) => ({
    ...payload(1),
    id: randomUUID(),
    model_group: 'cheap',
    request_tags: ['task:chat'],
    startTime: Date.now() / 1000,
    endTime: Date.now() / 1000,
    end_user: randomUUID(),
    metadata: { user_api_key_hash: null, [field]: id },
    ...(isFailure && { status: 'failure', error_information: { error_code: '500' } }),
  });
  const createSpan = (id: string, isFailure: boolean) => ({
    traceId: randomUUID().replaceAll('-', ''),
    spanId: randomUUID().slice(-12).padStart(16, '1'),
    startTimeUnixNano: `${Date.now()}000000`,
    endTimeUnixNano: `${Date.now()}000000`,
    attributes: Object.entries({
      'gen_ai.operation.name': 'chat',
      'gen_ai.request.model': 'cheap',
      'metadata.user_api_key_hash': '',
      [`metadata.${field}`]: id,
      ...(isFailure && { 'error.type': '500' }),
    }).map(([key, stringValue]) => ({ key, value: { stringValue } })),
  });
  const createReports = <T>(create: (id: string, isFailure: boolean) => T): T[] =>
    repeat(30, (i) => create(i < 20 ? 'a' : 'b', i >= 20));

  it.each([
    ['/v1/ingest/litellm', () => createReports(createPayload)],
    ['/v1/traces', () => ({ resourceSpans: [{ scopeSpans: [{ spans: createReports(createSpan) }] }] })],
  ])('separates their failures in %s', async (path, createBody) => {
    await post(path, createBody());
    expect([await choose(`${kind}:a`), await choose(`${kind}:b`)]).toEqual(['cheap', 'costly']);
  });
});
