/** Checks that a call enters rounds once, however many attempts LiteLLM logs. */
import { createPayload } from '@secagg/test-support/mock-gateway';
import { ORDINARY, PAIR, SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

const NO_SHARING = { shareModels: undefined };
const folder = useTestFolder();
let store: SharingStore;
beforeEach(async () => {
  store = SharingStore.withPairs(folder());
  await store.open(NO_SHARING);
  await store.runRound();
});
afterEach(() => store.service.close());

/** The attempts at seconds 0 and 2 are in different five-minute intervals. */
function attempt(second: number, status: number, change: object = {}) {
  const startTime = 1_800_000_298 + second;
  const failure = status !== 200 && { status: 'failure', error_information: { error_code: String(status) } };
  const own = { id: `response-${second}`, litellm_call_id: 'call', startTime, endTime: startTime + 1 };
  return { ...createPayload(0), ...own, ...failure, ...change };
}
const [failure, retry, success] = [attempt(0, 500), attempt(2, 500), attempt(4, 200)];

async function count(...batches: object[][]) {
  for (const batch of batches) await store.report(batch);
  const { samples = 0, successes = 0 } = (await store.runRound())[ORDINARY] ?? {};
  return { samples, successes };
}

const ORDERS: [string, object[][]][] = [
  ['in one batch', [[failure, retry, success]]],
  ['in reverse order', [[success, retry, failure]]],
  ['separately', [[failure], [retry], [success]]],
  ['after the success', [[success], [failure], [retry]]],
  ['twice', [[success], [failure], [success, failure, retry], [retry, failure]]],
];

it.each(ORDERS)('counts one failure if the attempts arrive %s', async (_, batches) => {
  expect(await count(...batches)).toEqual({ samples: 1, successes: 0 });
  expect((await store.service.status()).rowCounts.laterAttempts).toBe(2);
});

it.each([
  ['failure', failure, success],
  ['success', success, failure],
])('adds nothing after a restart if a round used the %s', async (_, first, second) => {
  await count([first]);
  await store.restart(NO_SHARING);
  expect((await count([second])).samples).toBe(0);
});

it('links a retry that runs for an hour', async () => {
  expect((await count([failure], [{ ...success, endTime: success.endTime + 3600 }])).samples).toBe(1);
});

it('links the retry of an attempt that ran for an hour', async () => {
  const longFailure = attempt(-3600, 500, { endTime: failure.endTime });
  expect(await count([longFailure], [success])).toEqual({ samples: 1, successes: 0 });
});

it('counts the next attempt if the first is skipped', async () => {
  expect(await count([attempt(0, 400), success])).toEqual({ samples: 1, successes: 1 });
});

const OTHER_CALLS: [string, object][] = [
  ['another key', attempt(4, 200, { metadata: { user_api_key_hash: 'other' } })],
  ['a call ten minutes later', attempt(601, 200)],
];

it.each(OTHER_CALLS)('counts the same call id of %s separately', async (_, other) => {
  expect(await count([failure], [other])).toEqual({ samples: 2, successes: 1 });
});

it('gives a call one draw for shared comparisons', async () => {
  await store.restart({ shareDailyRequests: 50 });
  expect((await count([failure], [success])).samples).toBe(0);
  expect(await store.jobs.describe()).toMatchObject({ eligibleToday: 1, drawn: 1 });
});

describe('if every call is drawn for a comparison', () => {
  const ALWAYS_DRAW = { shareDailyRequests: 50 };
  const verdicts = (count: number) => ({ [PAIR]: expect.objectContaining({ quality_samples: count }) });
  beforeEach(() => store.restart(ALWAYS_DRAW));

  /** Reports the batches, completes their comparisons, and returns the sums of the next round. */
  async function compare(...batches: object[][]) {
    for (const batch of batches)
      for (const { id } of (await store.report(batch)).draws)
        await store.jobs.settle({ id, outcome: { quality: 1, usd: 0 } });
    return store.runRound();
  }

  it.each<[string, object[][]]>([...ORDERS, ['after the drawn retry', [[retry], [failure], [success]]]])(
    'counts only one verdict if the attempts arrive %s',
    async (_, batches) => {
      expect(await compare(...batches)).toEqual(verdicts(1));
      expect(await store.jobs.describe()).toMatchObject({ drawn: 1 });
    },
  );

  it('retains a pending comparison if the failure arrives before the verdict', async () => {
    const { draws } = await store.report([success]);
    await store.report([failure]);
    await store.jobs.settle({ id: draws[0].id, outcome: { quality: 1, usd: 0 } });
    expect(await store.runRound()).toEqual(verdicts(1));
  });

  it('counts no late failure after the comparison has failed', async () => {
    const { draws } = await store.report([success]);
    await store.jobs.settle({ id: draws[0].id, outcome: { failure: 'denied', usd: 0 } });
    expect(await compare([failure])).toEqual({});
  });

  it.each([
    ['failure', failure, success],
    ['success', success, failure],
  ])('adds nothing after a restart if a round compared the %s', async (_, first, second) => {
    expect(await compare([first])).toEqual(verdicts(1));
    await store.restart(ALWAYS_DRAW);
    expect(await compare([second])).toEqual({});
  });

  it('links a retry that runs for an hour', async () =>
    expect(await compare([{ ...success, endTime: success.endTime + 3600 }], [failure])).toEqual(verdicts(1)));

  it('draws the next attempt if the first is skipped', async () =>
    expect(await compare([attempt(0, 400), success])).toEqual(verdicts(1)));

  it.each(OTHER_CALLS)('draws the same call id of %s separately', async (_, other) =>
    expect(await compare([other], [failure])).toEqual(verdicts(2)),
  );

  it('withdraws the verdict if the hook has routed the drawn attempt', async () =>
    expect(await compare([success], [{ ...success, secagg: { ranking_id: 'private' } }], [failure])).toEqual({}));
});

it('limits the draws of a key whatever end users it names', async () => {
  await store.restart({ shareDailyRequests: 50 });
  await store.report(Array.from({ length: 120 }, (_, i) => ({ ...createPayload(i), end_user: `user-${i}` })));
  expect(await store.jobs.describe()).toMatchObject({ drawn: 50, aboveCallerLimit: 70 });
});

describe.each([
  ['the default format', 'metadata.user_api_key_hash', true],
  ['the second format', 'litellm.api_key.hash', false],
])('spans in %s', (_, keyAttribute, repeatsCallId) => {
  // An id of this length would link any two reports if it were a response id.
  const CALL_ID = '11111111-2222-4333-8444-555555555555';
  const logFailure = (key: string, change: object = {}): object =>
    attempt(0, 500, { id: CALL_ID, litellm_call_id: CALL_ID, metadata: { user_api_key_hash: key }, ...change });

  async function reportSpan(position: number, status: number, key?: string): Promise<void> {
    const values = {
      'gen_ai.operation.name': 'chat',
      'gen_ai.request.model': 'usual',
      'litellm.call_id': CALL_ID,
      ...(key !== undefined && { [keyAttribute]: key }),
      ...(status !== 200 && { 'error.code': String(status), ...(repeatsCallId && { 'gen_ai.response.id': CALL_ID }) }),
    };
    const startMs = 1000 * failure.startTime + 100 * position;
    const span = {
      traceId: String(position).repeat(32),
      spanId: String(position).repeat(16),
      startTimeUnixNano: `${startMs}000000`,
      endTimeUnixNano: `${startMs + 50}000000`,
      attributes: Object.entries(values).map(([name, stringValue]) => ({ key: name, value: { stringValue } })),
    };
    await store.report({ resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] }, 'traces');
  }

  it.each([
    ['a key', ['a', 'a', 'a']],
    ['no key', [undefined, '', 'None']],
  ])('counts one failure for the attempts of a call with %s', async (_name, keys) => {
    for (const [i, status] of [500, 500, 200].entries()) await reportSpan(i + 1, status, keys[i]);
    expect(await count()).toEqual({ samples: 1, successes: 0 });
  });

  it('separates the simultaneous failures of callers who share an id', async () => {
    await reportSpan(1, 500, 'a');
    await reportSpan(2, 500, 'b');
    expect(await count([logFailure('c')])).toEqual({ samples: 3, successes: 0 });
  });

  it('links a span to a logged attempt of its call', async () => {
    await reportSpan(1, 200, 'a');
    expect(await count([logFailure('a')])).toEqual({ samples: 1, successes: 0 });
  });

  it("links a span with the master key to the hook's row, which hashes that key", async () => {
    await reportSpan(1, 500, 'litellm_proxy_master_key');
    const row = logFailure('7426681c1f7a1b8cdae9ab36f3079f6b5dfd9ef42e53d05e6874156436635f3a');
    expect(await count([row])).toEqual({ samples: 1, successes: 0 });
  });

  it('excludes every attempt of a call that the hook routed', async () => {
    for (const [i, status] of [500, 500, 200].entries()) await reportSpan(i + 1, status, 'a');
    expect((await count([logFailure('a', { secagg: { ranking_id: 'private' } })])).samples).toBe(0);
  });
});

describe("a fallback's span without a key", () => {
  const RESPONSE_ID = `resp_${'1'.repeat(32)}`;

  function createSpan(second: number, values: Record<string, string>, trace = 'a'): object {
    const startMs = 1000 * (failure.startTime + second);
    const all = { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'usual', ...values };
    return {
      traceId: trace.repeat(32),
      spanId: String(second + 1).padStart(16, '0'),
      startTimeUnixNano: `${startMs}000000`,
      endTimeUnixNano: `${startMs + 1000}000000`,
      attributes: Object.entries(all).map(([key, stringValue]) => ({ key, value: { stringValue } })),
    };
  }
  const send = (...spans: object[]) => store.report({ resourceSpans: [{ scopeSpans: [{ spans }] }] }, 'traces');
  const FAILED = { 'litellm.call_id': 'call', 'litellm.api_key.hash': 'a', 'error.code': '500' };
  const ANSWERED = { 'litellm.call_id': 'call', 'gen_ai.response.id': RESPONSE_ID };
  const [failed, fallback] = [createSpan(0, FAILED), createSpan(4, ANSWERED)];

  it.each([
    ['in one batch', [[failed, fallback]]],
    ['in one batch, in reverse order', [[fallback, failed]]],
    ['separately', [[failed], [fallback]]],
    ['twice', [[failed, fallback], [fallback], [failed]]],
  ])('does not count if the spans arrive %s', async (_, batches) => {
    for (const batch of batches) await send(...batch);
    expect(await count()).toEqual({ samples: 1, successes: 0 });
  });

  it('is reported as a duplicate', async () => {
    expect((await send(fallback, failed)).answer).toMatchObject({ accepted: 1, skipped: { duplicate: 1 } });
  });

  it('does not count after a round and a restart', async () => {
    await send(failed);
    await count();
    await store.restart(NO_SHARING);
    await send(fallback);
    expect((await count()).samples).toBe(0);
  });

  it('does not count if the failed attempt was routed', async () => {
    await send(createSpan(0, { ...FAILED, 'secagg.ranking_id': 'private' }));
    await send(fallback);
    expect((await count()).samples).toBe(0);
  });

  it.each([
    ['another trace', createSpan(4, ANSWERED, 'b')],
    ['another call id', createSpan(4, { ...ANSWERED, 'litellm.call_id': 'other' })],
    ['a start ten minutes later', createSpan(601, ANSWERED)],
    ['a key after all', createSpan(4, { ...ANSWERED, 'litellm.api_key.hash': 'b' })],
  ])('counts if it has %s', async (_, other) => {
    await send(failed, other);
    expect(await count()).toEqual({ samples: 2, successes: 1 });
  });

  describe('if another caller imitates the failed attempt', () => {
    const logged = attempt(4, 200, { id: RESPONSE_ID, metadata: { user_api_key_hash: 'b' } });

    it('leaves a later row with a key', async () => {
      await send(failed, fallback);
      expect(await count([logged])).toEqual({ samples: 2, successes: 1 });
    });

    it('leaves an earlier row with a key', async () => {
      await store.report([logged]);
      await send(fallback);
      await send(failed, fallback);
      expect(await count()).toEqual({ samples: 2, successes: 1 });
    });
  });
});
