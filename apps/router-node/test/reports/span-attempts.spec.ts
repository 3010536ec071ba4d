/** Covers the batches and settings of spans that outcome-table.full.spec.ts and the recordings do not produce. */
import { useTestNode } from '../support/use-test-node';
import { readWaitingObservations, readWaitingOutcomes } from '../support/waiting-outcomes';

const node = useTestNode();
beforeEach(() => node.start());
const START_MS = Date.now() - 60_000;
const PROVIDER = { 'gen_ai.provider.name': 'openai' };

function createSpan(
  position: number,
  error: string | undefined,
  attributes: Record<string, string> = PROVIDER,
): object {
  const ending = error === undefined && { 'gen_ai.response.finish_reasons': 'stop' };
  const values = { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'm', ...ending, ...attributes };
  return {
    traceId: 'a'.repeat(32),
    parentSpanId: 'b'.repeat(16),
    spanId: String(position + 1).padStart(16, '0'),
    startTimeUnixNano: (START_MS + 1000 * position) * 1e6,
    endTimeUnixNano: (START_MS + 1000 * position + 500) * 1e6,
    status: error === undefined ? {} : { code: 2, message: error },
    attributes: Object.entries(values).map(([key, stringValue]) => ({ key, value: { stringValue } })),
  };
}

async function send(name: string, batches: readonly object[][]): Promise<void> {
  for (const spans of batches) {
    const body = JSON.stringify({ resourceSpans: [{ scopeSpans: [{ scope: { name }, spans }] }] });
    expect((await node.call('POST', '/v1/traces', body)).status).toBe(200);
  }
}

const readOutcomes = async (): Promise<string[]> => (await readWaitingOutcomes(node)).m ?? [];
const separately = (spans: readonly object[]): object[][] => spans.map((span) => [span]);

describe('a tool loop of ai 6', () => {
  const STEPS = [[undefined], ['Overloaded', 'Overloaded', undefined], [undefined], ['Overloaded', 'Overloaded']];
  const createLoop = (prompt?: (step: number) => string): object[] =>
    STEPS.flatMap((errors, step) =>
      errors.map((error, attempt) =>
        createSpan(3 * step + attempt, error, {
          'ai.operationId': 'ai.streamText.doStream',
          ...(prompt && { 'ai.prompt.messages': prompt(step) }),
        }),
      ),
    );

  it.each([
    ['batches in reverse order', separately(createLoop((step) => `[{"content":"${step}"}]`).reverse())],
    ['no prompts', [createLoop().reverse()]],
    ['truncated prompts', separately(createLoop(() => '[{"cont'))],
    ['redelivered spans', separately([...createLoop(), ...createLoop()])],
  ])('counts each step once with %s', async (_, batches) => {
    await send('ai', batches);
    expect(await readOutcomes()).toEqual(['failure', 'failure', 'success', 'success']);
  });
});

describe('a retried step of ai 7', () => {
  it.each([
    ['You exceeded your current quota', []],
    ['Overloaded', ['failure']],
    ['Request was aborted.', ['failure']],
  ])('that ends with "%s" counts as %j', async (error, expected) => {
    const spans = [createSpan(0, ''), createSpan(1, ''), createSpan(2, error)];
    await send('gen_ai', [spans, spans.slice(0, 2)]);
    expect(await readOutcomes()).toEqual(expected);
  });

  it('reports a withdrawn failure once in the status', async () => {
    const spans = [createSpan(0, ''), createSpan(1, 'You exceeded your current quota')];
    await send('gen_ai', [spans, spans]);
    expect((await node.call('GET', '/v1/status')).json).toHaveProperty('reports.later_attempts', 1);
  });
});

it.each([
  ['ai', { 'ai.operationId': 'ai.streamText.doStream', 'ai.prompt.messages': '[{"content":"same"}]' }],
  ['gen_ai', PROVIDER],
])('reports sibling calls of the tracer %s that look like retries', async (tracer, attributes) => {
  await send(tracer, [[createSpan(0, undefined, attributes), createSpan(1, undefined, attributes)]]);
  expect((await node.call('GET', '/v1/status')).json).toHaveProperty('reports.later_attempts', 1);
  expect(await readOutcomes()).toEqual(['success']);
});

it("counts each call of an application's own tracer named gen_ai", async () => {
  await send('gen_ai', [[createSpan(0, undefined, {}), createSpan(1, undefined, {})]]);
  expect(await readOutcomes()).toEqual(['success', 'success']);
});

it('notes missing costs until a successful call has one', async () => {
  const readStatus = async (): Promise<string> => (await node.call('GET', '/v1/status')).text;
  const usage = { 'gen_ai.usage.input_tokens': '20', 'gen_ai.usage.output_tokens': '10' };
  const priced = { ...usage, 'gen_ai.usage.cost': '0.0001' };
  const successes = Array.from({ length: 20 }, (_, i) => createSpan(i, undefined, usage));
  await send('other', [[...successes, createSpan(20, 'Overloaded', priced)]]);
  expect(await readStatus()).toContain('none of your 20 successful calls has a cost');
  await send('other', [[createSpan(21, undefined, priced)]]);
  expect(await readStatus()).not.toContain('has a cost');
});

it('names a model without costs, although other models have them', async () => {
  const readStatus = async (): Promise<string> => (await node.call('GET', '/v1/status')).text;
  const usage = { 'gen_ai.usage.input_tokens': '20', 'gen_ai.usage.output_tokens': '10' };
  const priced = { ...usage, 'gen_ai.usage.cost': '0.0001' };
  const latest = { 'gen_ai.request.model': 'claude-opus-9' };
  const unpriced = Array.from({ length: 20 }, (_, i) => createSpan(i, undefined, { ...usage, ...latest }));
  await send('other', [[...unpriced, createSpan(20, undefined, priced)]]);
  expect(await readStatus()).toMatch(/no successful call to \S+claude-opus-9\S+ has a cost.*input_cost_per_token/);
  await send('other', [[createSpan(21, undefined, { ...priced, ...latest })]]);
  expect(await readStatus()).not.toContain('has a cost');
});

describe('a fallback of Pydantic AI', () => {
  const createFallback = (error: string, answerS: number): object[] => [
    createSpan(0, error, { 'pydantic_ai.model_request.attempt': '0' }),
    {
      ...createSpan(0, undefined),
      spanId: 'b'.repeat(16),
      parentSpanId: 'c'.repeat(16),
      endTimeUnixNano: (START_MS + 1000 * answerS) * 1e6,
    },
  ];

  it.each([
    ['a fast answer', [createFallback('Overloaded', 0.6)]],
    ['a slow answer', [createFallback('Overloaded', 30)]],
    ['an answer that arrives first', separately(createFallback('Overloaded', 0.6).reverse())],
  ])('counts only the failed attempt before %s', async (_, batches) => {
    await send('pydantic-ai', batches);
    expect(await readOutcomes()).toEqual(['failure']);
  });

  it('counts the answer if the first attempt is skipped', async () => {
    await send('pydantic-ai', [createFallback('status_code: 400, model_name: m', 30)]);
    expect(await readOutcomes()).toEqual(['success']);
  });
});

it.each([
  ['Base64', 'CvdlGRbNQ92ESOshHIAxnA==', 't61rcWkgMzE='],
  ['the form of a UUID', '0af76519-16cd-43dd-8448-eb211c80319c', 'b7ad6b71-6920-3331'],
])('counts a resent span once if its ids have %s', async (_, traceId, spanId) => {
  const span = { ...createSpan(0, undefined), traceId, spanId };
  await send('other', [[span], [span]]);
  expect(await readOutcomes()).toEqual(['success']);
});

describe.each([
  ['unknown_finish_reasons', { 'gen_ai.response.finish_reasons': 'new_name' }, ['success']],
  ['unknown_error_types', { 'error.type': 'new_name' }, ['failure']],
  ['unknown_operations', { 'gen_ai.operation.name': 'new_name', 'gen_ai.usage.output_tokens': '9' }, []],
])('a name in %s', (field, attributes, outcomes) => {
  it('appears only in the status', async () => {
    const span = createSpan(0, undefined, attributes);
    // The node cannot recognise a skipped span that is sent again.
    await send('other', outcomes.length === 0 ? [[span]] : [[span], [span]]);
    const { json: status } = await node.call('GET', '/v1/status');
    expect(status).toHaveProperty(`reports.${field}`, { new_name: 1 });
    expect(status?.due).toContainEqual(expect.objectContaining({ reason: field, severity: 'note' }));
    expect((await node.call('GET', '/metrics')).text).not.toContain('new_name');
    expect(node.logged()).not.toContain('new_name');
    expect(await readOutcomes()).toEqual(outcomes);
  });
});

describe('an evaluation under the default settings', () => {
  const createScore = (name: string) => ({
    name: 'gen_ai.evaluation.result',
    attributes: [
      { key: 'gen_ai.evaluation.name', value: { stringValue: name } },
      { key: 'gen_ai.evaluation.score.value', value: { doubleValue: 1 } },
    ],
  });

  it('does not count, and is named only in the status', async () => {
    const call = { ...createSpan(0, undefined), events: ['quality', 'toxicity'].map(createScore) };
    const judge = { ...createSpan(1, undefined, { 'gen_ai.operation.name': 'evaluate' }), events: [call.events[1]] };
    await send('other', [[call, judge], [call]]);
    const { json: status } = await node.call('GET', '/v1/status');
    expect(status).toHaveProperty('reports.skipped_evaluations', { quality: 1, toxicity: 2 });
    expect(status?.due).toContainEqual(
      expect.objectContaining({
        reason: 'skipped_evaluations',
        detail: expect.stringMatching(/toxicity.+quality/) as string,
        remedies: [expect.objectContaining({ text: expect.stringMatching(/evaluation .+ evaluationScale/) as string })],
      }),
    );
    expect((await node.call('GET', '/metrics')).text + node.logged()).not.toContain('toxicity');
    expect((await readWaitingObservations(node)).map(({ quality }) => quality)).toEqual([undefined]);
  });
});

describe.each<[string, string, number, (position: number) => object]>([
  ['untested_tracers', 'note', 20, (i) => createSpan(i, undefined)],
  ['failures_without_model', 'due', 20, (i) => createSpan(i, 'Overloaded', { 'gen_ai.request.model': '' })],
  ['spans_without_response', 'due', 20, (i) => createSpan(i, undefined, { 'gen_ai.response.finish_reasons': '[]' })],
  [
    'spans_end_early',
    'note',
    1,
    (i) => ({ ...createSpan(i, undefined), events: [{ timeUnixNano: Date.now() * 1e6 }] }),
  ],
])('the condition %s', (reason, severity, minimum, create) => {
  it(`appears at span ${minimum}, and only in the status`, async () => {
    const listDue = async () => (await node.call('GET', '/v1/status')).json?.due;
    await send('new_tracer', [Array.from({ length: minimum - 1 }, (_, i) => create(i))]);
    expect(await listDue()).not.toContainEqual(expect.objectContaining({ reason }));

    await send('new_tracer', [[create(minimum)]]);
    const detail: unknown = expect.stringContaining('"new_tracer"');
    expect(await listDue()).toContainEqual(expect.objectContaining({ reason, severity, detail }));
    const trace = new RegExp(`new_tracer|${reason}`);
    for (const path of ['/metrics', '/readyz']) expect((await node.call('GET', path)).text).not.toMatch(trace);
    expect(node.logged()).not.toMatch(trace);
  });
});

describe('when spans arrive', () => {
  const others = (count: number): object[] =>
    Array.from({ length: count }, (_, i) => createSpan(i, undefined, { 'gen_ai.operation.name': 'invoke_agent' }));
  const findSeverity = async (): Promise<string | undefined> => {
    const due = (await node.call('GET', '/v1/status')).json?.due as { reason: string; severity: string }[];
    return due.find(({ reason }) => reason === 'spans_all_skipped')?.severity;
  };

  it('reports that all were skipped, until one counts', async () => {
    const severities = [await findSeverity()];
    for (const spans of [others(19), others(1), [createSpan(0, undefined)], others(20)]) {
      await send('framework', [spans]);
      severities.push(await findSeverity());
    }
    expect(severities).toEqual([undefined, 'note', 'due', undefined, undefined]);
  });

  it('shows only a note if other reports count', async () => {
    const observation = { model: 'm', task: 'general', success: true, latency_s: 1 };
    expect((await node.call('POST', '/v1/observations', JSON.stringify([observation]))).status).toBeLessThan(300);
    await send('framework', [others(20)]);
    expect(await findSeverity()).toBe('note');
  });
});

it("reports that the latency of Logfire's streams is incomplete", async () => {
  await send('logfire.openai', [[createSpan(0, undefined, { 'logfire.span_type': 'log', duration: '3' })]]);
  const { json: status } = await node.call('GET', '/v1/status');
  expect(status?.due).toContainEqual(expect.objectContaining({ reason: 'spans_start_late', severity: 'due' }));
});

it("counts the Agents SDK's steps separately if they share a parent", async () => {
  const errors = [undefined, 'Overloaded', undefined, undefined];
  await send('openinference.instrumentation.openai_agents', [errors.map((error, i) => createSpan(i, error))]);
  expect(await readOutcomes()).toEqual(['failure', 'success', 'success']);
});
