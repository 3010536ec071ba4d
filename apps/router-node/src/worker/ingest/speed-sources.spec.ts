/** Follows the length of an answer from each format, through the store, into the speed knots of a contribution. */
import { createOpenAI } from '@ai-sdk/openai';
import { createRoutedModel } from '@secagg/ai-sdk';
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createNames } from '@secagg/gateway-formats/names';
import { toIncomingRow } from '@secagg/gateway-formats/observations';
import { Evaluations } from '@secagg/gateway-formats/otlp/evaluations';
import { type IncomingRow, type ReportedRow } from '@secagg/gateway-formats/rows';
import { MAPPERS } from '@secagg/gateway-formats/sources';
import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { KNOTS } from '@secagg/schema/internal/layout/histogram';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { generateText, streamText } from 'ai';
import { useTestFolder } from '../../../test/support/test-directory';
import { openObservationTables } from '../../store/observations/observation-tables';
import { RowAdder } from './row-adder';

const START_S = 1_800_000_000;
const config = { countRateLimits: true, taskAttribute: 'secagg.task', defaultTask: 'general', foundTasks: [] };
const settings = {
  ...config,
  evaluations: new Evaluations({}),
  names: createNames(createAliases(NO_ALIASES), config, () => false),
} as never;
const signed = createSignedLayout({ measures: ['success', 'speed'], pairs: { models: ['m'], maxRequests: 1 } });
const layout = { keys: ['m:general'], fields: buildSignedFields(signed), max_requests_per_router: 1 } as RoundLayout;

const mapObservation = (tokens: object) =>
  toIncomingRow({ model: 'm', task: 'general', success: true, latency_s: 4, ...tokens });

function mapPayload(tokens: object, reasoning: number) {
  const metadata = { usage_object: { completion_tokens_details: { reasoning_tokens: reasoning } } };
  const times = { startTime: START_S, endTime: START_S + 4 };
  return MAPPERS.litellm(
    { model_group: 'm', status: 'success', ...times, prompt_tokens: 50, ...tokens, metadata },
    settings,
  );
}

function mapSpan(usage: Record<string, number>, prefix = 'gen_ai.usage.') {
  const attributes = [
    { key: 'gen_ai.operation.name', value: { stringValue: 'chat' } },
    { key: 'gen_ai.request.model', value: { stringValue: 'm' } },
    ...Object.entries({ input_tokens: 50, ...usage }).map(([name, count]) => ({
      key: prefix + name,
      value: { intValue: String(count) },
    })),
  ];
  const times = { startTimeUnixNano: `${START_S}000000000`, endTimeUnixNano: `${START_S + 4}000000000` };
  return MAPPERS.traces(
    { traceId: 'ab'.repeat(16), spanId: 'cd'.repeat(8), ...times, attributes, status: {} },
    settings,
  );
}

const directory = useTestFolder();
const CHOICE = { finish_reason: 'stop', message: { content: 'Hello' } };
const EXPECTED_KNOTS = KNOTS.speed.map((knot) => (knot === 64 ? 9600 : 0));

function contribute(rows: unknown): number[] {
  const tables = openObservationTables({ dataDir: directory(), hash: (text) => text });
  // A routed call enters a round only if the trial has drawn it.
  jest.spyOn(tables.trial, 'admit').mockReturnValue(1);
  const id = tables.observations.nextId;
  tables.transaction(() => new RowAdder(tables, () => 1000 * START_S).add([rows].flat() as IncomingRow[]));
  const { vector } = accumulate(layout, tables.observations.read([id]));
  tables.close();
  return [...vector.slice(2)];
}

afterEach(() => jest.restoreAllMocks());

it.each([
  ['an observation that includes reasoning', mapObservation({ output_tokens: 256, reasoning_tokens: 200 })],
  ['an observation that excludes it', mapObservation({ output_tokens: 56, reasoning_tokens: 200 })],
  ['a payload that includes reasoning', mapPayload({ completion_tokens: 256, total_tokens: 306 }, 200)],
  ['a payload that has it only in the total', mapPayload({ completion_tokens: 200, total_tokens: 306 }, 56)],
  ["a payload whose total includes a tool's results", mapPayload({ completion_tokens: 256, total_tokens: 9000 }, 56)],
  ['a span that includes reasoning', mapSpan({ output_tokens: 256, 'reasoning.output_tokens': 200 })],
  ['a span that excludes it', mapSpan({ output_tokens: 56, 'reasoning.output_tokens': 200 })],
  [
    'a span of ai 5 with reasoning only in the total',
    mapSpan({ inputTokens: 50, outputTokens: 200, reasoningTokens: 56, totalTokens: 306 }, 'ai.usage.'),
  ],
])('contributes 64 tokens per second from %s', (_, rows) => expect(contribute(rows)).toEqual(EXPECTED_KNOTS));

it.each([
  [
    'a payload with several choices',
    mapPayload({ completion_tokens: 256, response: { choices: [CHOICE, CHOICE] } }, 0),
  ],
  ['a payload that merges them', mapPayload({ completion_tokens: 256, model_parameters: { n: 2 } }, 0)],
  ['a span with impossible cache counts', mapSpan({ output_tokens: 256, 'cache_read.input_tokens': 900 })],
  ['a span with several choices', mapSpan({ 'usage.output_tokens': 256, 'request.choice.count': 2 }, 'gen_ai.')],
])('contributes no speed from %s', (_, rows) => expect(contribute(rows)).toEqual(KNOTS.speed.map(() => 0)));

describe('with the AI SDK', () => {
  const usage = { prompt_tokens: 50, completion_tokens: 256, completion_tokens_details: { reasoning_tokens: 200 } };
  const message = { role: 'assistant', content: 'Hello' };
  const answer = JSON.stringify({ choices: [{ index: 0, message, delta: message, finish_reason: 'stop' }], usage });

  it.each([
    ['generateText', true],
    ['streamText', true],
    ['generateText', false],
  ])('contributes the speed of %s (input counted: %s)', async (method, hasInput) => {
    const clock = jest.spyOn(Date, 'now').mockReturnValue(1000 * START_S);
    const fetch = async () => {
      clock.mockReturnValue(1000 * (START_S + 4));
      return new Response(method === 'streamText' ? `data: ${answer}\n\n` : answer);
    };
    const provider = createOpenAI({ apiKey: 'none', fetch }).chat('m');
    const generate = provider.doGenerate.bind(provider);
    if (!hasInput)
      provider.doGenerate = async (options) => {
        const result = await generate(options);
        return {
          ...result,
          usage: { ...result.usage, inputTokens: { ...result.usage.inputTokens, total: undefined } },
        };
      };
    const reports: object[] = [];
    const node = {
      rank: async () => ({ best: 'm', ranking: [], ranking_id: 'drawn' }),
      reportLitellm: async (rows: object[]) => reports.push(...rows),
      score: async () => ({}),
    };
    const model = createRoutedModel({ node, models: { m: provider }, timeoutMs: 60_000 });
    await (method === 'streamText' ? streamText({ model, prompt: 'Hi' }).text : generateText({ model, prompt: 'Hi' }));
    await model.flush(60_000);
    const row = MAPPERS.litellm(JSON.parse(JSON.stringify(reports[0])), settings) as ReportedRow;
    // A cost per token would be too high if it counted only the output.
    expect([contribute(row), row.observation.tokens]).toEqual([EXPECTED_KNOTS, hasInput ? 306 : undefined]);
  });

  it('reports that a call requested several choices', async () => {
    const provider = createOpenAI({ apiKey: 'none', fetch: async () => new Response(answer) }).chat('m');
    const reports: object[] = [];
    const node = {
      rank: async () => ({ best: 'm', ranking: [] }),
      reportLitellm: async (rows: object[]) => reports.push(...rows),
      score: async () => ({}),
    };
    const model = createRoutedModel({ node, models: { m: provider }, timeoutMs: 60_000 });
    await generateText({ model, prompt: 'Hi', providerOptions: { compatible: { n: 2 } } });
    await model.flush(60_000);
    expect(MAPPERS.litellm(reports[0], settings)).toHaveProperty('call.hasSeveralChoices', true);
  });
});
