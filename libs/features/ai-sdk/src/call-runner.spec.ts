import { type ModelEntry, type RoutedModelOptions } from './options';
import { createRoutedModel } from './routed-model';
import { type CallOptions, type GenerateResult, type SdkModel, type StreamPart } from './sdk-types';

interface Report {
  readonly [field: string]: unknown;
  readonly secagg: Record<string, unknown>;
}

const ANSWER = { type: 'text', text: 'Hello' };
const DELTA = { type: 'text-delta', id: '0', delta: 'Hello' };
const finish = (unified: string, raw?: string) => ({ type: 'finish', finishReason: { unified, raw } });
const createPending = () => new Promise<never>(() => undefined);

/** The stream stays open unless it has a `finish` part. */
const streaming = (...parts: StreamPart[]): Partial<SdkModel> => ({
  doStream: async () => ({
    stream: new ReadableStream({
      start(controller) {
        for (const part of parts) controller.enqueue(part);
        if (parts.at(-1)?.type === 'finish') controller.close();
      },
    }),
  }),
});
const returning = (result: Partial<GenerateResult>): Partial<SdkModel> => ({
  doGenerate: async () => ({ content: [ANSWER], ...finish('stop'), ...result }),
});
const createModel = (methods: Partial<SdkModel> = {}) =>
  ({ specificationVersion: 'v4', ...returning({}), ...streaming(DELTA, finish('stop')), ...methods }) as never;

function setUp(first: Partial<SdkModel>, entry: Partial<ModelEntry> = {}, options: Partial<RoutedModelOptions> = {}) {
  const [reports, rankRequests, warnings] = [[] as Report[], [] as Record<string, unknown>[], [] as string[]];
  const ranking: Record<string, unknown> = { ranking: [], reason: 'default' };
  const routed = createRoutedModel({
    node: {
      rank: async (request: { candidates: string[] }) => (
        rankRequests.push(request),
        { best: request.candidates[0], ...ranking }
      ),
      reportLitellm: async (rows: Report[]) => reports.push(...rows),
      score: async () => ({}),
    },
    models: { first: { model: createModel(first), ...entry }, backup: createModel() },
    timeoutMs: 60_000,
    onWarning: (message) => warnings.push(message),
    ...options,
  });
  const model = routed as unknown as SdkModel;
  const toCall = (fields: Partial<CallOptions> = {}) => ({ prompt: [{ role: 'user', content: 'Hi' }], ...fields });
  const open = async () => (await model.doStream(toCall())).stream;
  const listReports = async () => (await routed.flush(60_000), reports);
  return {
    ...{ ranking, rankRequests, warnings, open, listReports },
    generate: (fields?: Partial<CallOptions>) => model.doGenerate(toCall(fields)),
    stream: async () => (await open()).pipeTo(new WritableStream()),
    listOutcomes: async () => (await listReports()).map((row) => [row.model_group, row.status].join(' ')),
  };
}

const FALLBACK = ['first failure', 'backup success'];

describe.each(['error', 'interrupted', 'added-in-a-later-version'])('with the finish reason %s', (reason) => {
  it('falls back from a response', async () => {
    const rig = setUp(returning(finish(reason, 'raw')));
    await rig.generate();
    expect(await rig.listOutcomes()).toEqual(FALLBACK);
  });

  it('falls back from a stream that has only announced its reasoning', async () => {
    const rig = setUp(streaming({ type: 'reasoning-start' }, finish(reason, 'raw')));
    await rig.stream();
    expect(await rig.listOutcomes()).toEqual(FALLBACK);
  });

  it('reports a failure for a stream with content', async () => {
    const rig = setUp(streaming(DELTA, finish(reason, 'raw')));
    await rig.stream();
    expect(await rig.listOutcomes()).toEqual(['first failure']);
  });
});

describe("with a provider's own finish reason", () => {
  it('accepts an answer', async () => {
    const rig = setUp({ ...returning(finish('other', 'eos')), ...streaming(DELTA, finish('other', 'eos')) });
    await Promise.all([rig.generate(), rig.stream()]);
    expect(await rig.listOutcomes()).toEqual(['first success', 'first success']);
  });

  it('falls back if there is no answer', async () => {
    const rig = setUp(returning({ content: [], ...finish('other', 'eos') }));
    await rig.generate();
    expect(await rig.listOutcomes()).toEqual(FALLBACK);
  });
});

describe('when a model is silent', () => {
  let hasStarted: Promise<void>;
  let silent: Partial<SdkModel>;
  beforeEach(() => {
    jest.useFakeTimers();
    hasStarted = new Promise((resolve) => (silent = { doGenerate: () => (resolve(), createPending()) }));
  });
  afterEach(() => jest.useRealTimers());

  it('reports the waiting call after 30, 120 and 480 seconds', async () => {
    const rig = setUp(silent);
    void rig.generate();
    await hasStarted;
    await jest.advanceTimersByTimeAsync(1_000_000);
    const reports = await rig.listReports();
    expect(reports.map((row) => Math.round(Number(row.endTime) - Number(row.startTime)))).toEqual([30, 120, 480]);
    expect(reports[2]).toMatchObject({
      id: reports[0].id,
      error_information: { error_code: 499 },
      secagg: { outcome: 'pending' },
    });
  });

  it("prefers the model's own timeout, even if the model ignores the signal", async () => {
    const rig = setUp(silent, { attemptTimeoutMs: 9000 }, { attemptTimeoutMs: 1000 });
    const result = rig.generate();
    await hasStarted;
    await jest.advanceTimersByTimeAsync(9000);
    expect((await result).providerMetadata?.secagg).toMatchObject({ model: 'backup', reason: 'fallback' });
    const [{ error_information: error }] = await rig.listReports();
    expect(error).toMatchObject({ error_code: 408, error_message: 'first did not respond within 9000 ms' });
  });

  it('does not apply the first-token timeout to a model that is reasoning', async () => {
    const { doStream } = streaming({ type: 'reasoning-start' }) as SdkModel;
    const reasoning = { doStream: (call: CallOptions) => (void silent.doGenerate?.(call), doStream(call)) };
    const rig = setUp(reasoning, {}, { firstTokenTimeoutMs: 1000, attemptTimeoutMs: 9000 });
    const finished = rig.stream();
    await hasStarted;
    await jest.advanceTimersByTimeAsync(9000);
    await finished;
    expect((await rig.listReports())[0].error_information).toMatchObject({ error_class: 'AttemptTimeout' });
  });

  it('reports when an abandoned stream last had content, despite the timeouts', async () => {
    const rig = setUp(streaming(DELTA), {}, { firstTokenTimeoutMs: 1000, attemptTimeoutMs: 1000 });
    const reader = (await rig.open()).getReader();
    await reader.read();
    await jest.advanceTimersByTimeAsync(5000);
    await reader.cancel();
    expect(await rig.listReports()).toMatchObject([
      { stream: true, error_information: { error_code: 499 }, secagg: { first_content_s: 0, last_content_s: 0 } },
    ]);
  });

  it('does not report the delay of a slow reader as silence', async () => {
    const rig = setUp(streaming(DELTA, DELTA));
    const stream = await rig.open();
    await jest.advanceTimersByTimeAsync(5000);
    await stream.cancel();
    expect((await rig.listReports())[0].secagg.last_content_s).toBe(5);
  });
});

describe('in reports', () => {
  it('marks a fallback as private, under the same request id', async () => {
    const rig = setUp(returning(finish('error')));
    rig.ranking.ranking_id = 'abc';
    await rig.generate();
    const [first, second] = (await rig.listReports()).map(({ secagg }) => secagg);
    expect(first).toEqual({ ranking_id: 'abc', request_id: expect.any(String) });
    expect(second).toMatchObject({ ...first, ranking_id: 'private' });
  });

  it('marks a call without a ranking as private', async () => {
    const rig = setUp({});
    rig.ranking.best = 'unknown';
    await rig.generate();
    expect((await rig.listReports())[0].secagg.ranking_id).toBe('private');
  });

  it.each([
    [undefined, 1],
    [{ anthropic: { signature: 'signed' } }, 0],
  ])('with reasoning metadata %j, lists %i portable ids', async (providerMetadata, count) => {
    const reasoning = { type: 'reasoning-delta', id: '0', delta: 'Hm', providerMetadata };
    const rig = setUp(streaming({ type: 'response-metadata', id: 'stored' }, reasoning, DELTA, finish('stop')));
    await rig.stream();
    const [{ secagg }] = await rig.listReports();
    expect([secagg.response_ids, secagg.portable_ids].map((ids) => (ids as string[]).length)).toEqual([2, count]);
  });

  it('omits the message of an authentication error, which may quote the key', async () => {
    const error = Object.assign(new Error('Incorrect API key: sk-secret'), { statusCode: 401 });
    const rig = setUp({ doGenerate: () => Promise.reject(error) });
    await rig.generate();
    expect((await rig.listReports())[0].error_information).toEqual({ error_code: 401, error_class: 'Error' });
  });
});

describe('when the default model does not reason', () => {
  it.each<[Partial<CallOptions>, string]>([
    [{ reasoning: 'low' }, 'backup'],
    [{ providerOptions: { openai: { reasoningEffort: 'low' } } }, 'backup'],
    [{ providerOptions: { anthropic: { thinking: { type: 'enabled', budgetTokens: 2048 } } } }, 'backup'],
    [{ reasoning: 'provider-default' }, 'first'],
    [{ providerOptions: { anthropic: { thinking: { type: 'disabled' } } } }, 'first'],
    [{ providerOptions: { google: { thinkingConfig: { thinkingBudget: 0 } } } }, 'first'],
  ])('sends %j to %s', async (fields, expected) => {
    const { providerMetadata } = await setUp({}, { reasoning: false }).generate(fields);
    expect(providerMetadata?.secagg?.model).toBe(expected);
  });
});

it.each([
  [2.5e-6, 0],
  [2.5e6, 0],
  [0.02, 1],
  [0, 1],
])('with the price %d per million tokens, sends %i prices', async (price, count) => {
  const rig = setUp({}, { usdPerMillionTokens: { input: price, output: price } });
  await rig.generate();
  expect(Object.keys(rig.rankRequests[0].prices as object)).toHaveLength(count);
  expect(rig.warnings).toEqual(count ? [] : [expect.stringContaining('implausible price of first')]);
});

describe('with cache prices and a tier', () => {
  const tier = { aboveInputTokens: 1000, input: 6, output: 20, cacheRead: 0.5 };
  const entry = { usdPerMillionTokens: { input: 3, output: 15, cacheRead: 0.25, cacheWrite: 4, tiers: [tier] } };
  const report = async (total: number) => {
    const usage = {
      inputTokens: { total, cacheRead: 800, cacheWrite: 100 },
      outputTokens: { total: 10, reasoning: 4 },
    };
    const rig = setUp(returning({ usage }), entry);
    await rig.generate();
    return (await rig.listReports())[0];
  };

  it.each([
    [1000, 100 * 3 + 800 * 0.25 + 100 * 4 + 10 * 15],
    [1001, 101 * 6 + 800 * 0.5 + 100 * 6 + 10 * 20],
  ])('reports the cost of a prompt of %d tokens', async (total, millionths) => {
    expect((await report(total)).response_cost).toBeCloseTo(millionths / 1e6, 12);
  });

  it('reports the cached and reasoning tokens', async () => {
    expect((await report(1000)).metadata).toEqual({
      spend_logs_metadata: {},
      usage_object: {
        cache_read_input_tokens: 800,
        cache_creation_input_tokens: 100,
        completion_tokens_details: { reasoning_tokens: 4 },
      },
    });
  });
});

it('names the ranking that a fallback belongs to', async () => {
  const rig = setUp(returning(finish('error')));
  rig.ranking.ranking_id = 'id-1';
  await rig.generate();
  expect((await rig.listReports())[1].secagg).toMatchObject({ ranking_id: 'private', fallback_of: 'id-1' });
});

describe('the reported cost', () => {
  const tokens = { inputTokens: { total: 1e6 }, outputTokens: { total: 1e6 } };
  const withRaw = (raw: object) => ({ usage: { ...tokens, raw } });
  const details = { cost: 1, cost_details: { upstream_inference_cost: 6 } };

  it.each<[string, Partial<GenerateResult>, number | undefined]>([
    ['the raw usage', withRaw(details), 1],
    ['an itemised cost', withRaw({ cost: { total_cost: 5 } }), 5],
    ["a gateway's fee and the provider's bill", withRaw({ ...details, is_byok: true }), 7],
    ["OpenRouter's metadata", { usage: tokens, providerMetadata: { openrouter: { usage: { cost: 5 } } } }, 5],
    ["a gateway's metadata without tokens", { providerMetadata: { gateway: { cost: '0.5' } } }, 0.5],
    ['the list price if the stated cost is 0', withRaw({ cost: 0 }), 2],
    ['nowhere if there is no usage', {}, undefined],
  ])('comes from %s', async (_, ending, usd) => {
    const model = { ...returning(ending), ...streaming(DELTA, { ...finish('stop'), ...ending }) };
    const rig = setUp(model, { usdPerMillionTokens: { input: 1, output: 1 } });
    await rig.generate();
    await rig.stream();
    expect((await rig.listReports()).map((row) => row.response_cost)).toEqual([usd, usd]);
  });
});

it('sends a billing class unless the call is plain text', async () => {
  const rig = setUp({});
  await rig.generate();
  await rig.generate({
    prompt: [{ role: 'user', content: [{ type: 'file', mediaType: 'image/png' }] }],
    providerOptions: { openai: { serviceTier: 'flex' } },
  });
  expect(rig.rankRequests.map((request) => request.billing_class)).toEqual([undefined, 'images,tier=flex']);
});

describe('the report', () => {
  const FIND = { type: 'function', name: 'find' };

  it.each<[string, Partial<CallOptions>, string]>([
    ["a provider's tool", { tools: [FIND, { type: 'provider', name: 'browser' }] }, 'provider'],
    [
      'a stored response',
      { tools: [FIND], providerOptions: { openai: { previousResponseId: 'a' } } },
      'additional_tools',
    ],
  ])('marks the tools as incomplete if the call has %s', async (_, call, type) => {
    const rig = setUp({});
    await rig.generate(call);
    expect((await rig.listReports())[0]).toHaveProperty('model_parameters.tools', [
      { function: { name: 'find' } },
      { type },
    ]);
  });

  it('omits an answer with a part that the node cannot judge', async () => {
    const part = { type: 'custom' };
    const rig = setUp({ ...returning({ content: [part] }), ...streaming(part, finish('stop', 'stop')) });
    await rig.generate();
    await rig.stream();
    const reports = await rig.listReports();
    expect(reports.map(({ status, response }) => [status, response])).toEqual(Array(2).fill(['success', undefined]));
  });
});
