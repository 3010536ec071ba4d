/** Checks that a call's cost per token and its speed use the same counts. */
import { costPerToken } from '@secagg/schema/internal/signal/request-values';
import { describeRow, mapBareSpan, settings, type Values } from '../../test/map-span';
import { type ReportedRow } from '../rows';
import { MAPPERS } from '../sources';
import { readAnswerLength } from '../token-usage';

const COST_USD = 0.01;
const CALL = { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'm', 'gen_ai.usage.cost': COST_USD };
const CACHE = 'cache_read.input_tokens';
const REASONING = 'reasoning.output_tokens';
const GEMINI = { 'gen_ai.request.model': 'gemini-2.5-pro' };
const CLAUDE = { 'gen_ai.request.model': 'claude-sonnet-4' };

type Counts = Record<string, number>;

const mapCall = (values: Values): ReportedRow => mapBareSpan({ ...CALL, ...values }) as ReportedRow;

function mapCounts(counts: Counts, values: Values = {}): ReportedRow {
  const entries = Object.entries({ input_tokens: 100, output_tokens: 100, ...counts });
  return mapCall({ ...Object.fromEntries(entries.map(([name, count]) => [`gen_ai.usage.${name}`, count])), ...values });
}

const describeCounts = ({ observation, call }: ReportedRow) => [
  observation.tokens,
  call?.usage?.input,
  readAnswerLength(call),
];

describe('a span whose counts have an explanation', () => {
  it.each<[string, Counts, number, number, Values?]>([
    ['reasoning that exceeds the output', { [REASONING]: 800, total_tokens: 1000 }, 100, 900],
    ['such reasoning without a total', { [REASONING]: 800 }, 100, 900],
    ['such reasoning outside the total', { [REASONING]: 800, total_tokens: 200 }, 100, 900],
    ['reasoning only in the total', { [REASONING]: 50, total_tokens: 250 }, 100, 150],
    ['reasoning in the output', { [REASONING]: 50, total_tokens: 200 }, 100, 100],
    ['a cache only in the total', { [CACHE]: 800, total_tokens: 1000 }, 900, 100],
    ['a written cache only in the total', { cache_write_input_tokens: 50, total_tokens: 250 }, 150, 100],
    ['both only in the total', { [CACHE]: 30, [REASONING]: 50, total_tokens: 280 }, 130, 150],
    ["Claude's cache outside the input", { [CACHE]: 800 }, 900, 100, CLAUDE],
    ["Gemini's thoughts only in the total", { [CACHE]: 50, total_tokens: 1000 }, 100, 900, GEMINI],
    ["the results of Gemini's tools", { [REASONING]: 50, total_tokens: 1000 }, 900, 100, GEMINI],
  ])('counts %s once', (...[, counts, input, output, values]) => {
    expect(describeCounts(mapCounts(counts, values))).toEqual([input + output, input, output]);
  });
});

describe.each<[string, Counts, Values?]>([
  ['a total below its parts', { total_tokens: 150 }],
  ["Gemini's total below its parts", { total_tokens: 150 }, GEMINI],
  ['a total above its parts', { total_tokens: 1000 }],
  ['a total that its reasoning does not explain', { [REASONING]: 50, total_tokens: 1000 }],
  ['a cache above its input', { [CACHE]: 800 }],
  ['a cache above its total', { [CACHE]: 800, total_tokens: 200 }],
])('a span with %s', (_, counts, values) => {
  const row = mapCounts(counts, values);

  it('has neither a cost per token nor a speed', () => {
    expect([costPerToken(row.observation), readAnswerLength(row.call)]).toEqual([undefined, 0]);
  });

  it('retains its outcome and bill, and reports the dropped tokens', () => {
    expect(row).toMatchObject({ observation: { success: true, cost_usd: COST_USD }, dropped: ['tokens'] });
  });
});

it('has no cost per token if a span omits its input', () => {
  const row = mapCall({ 'gen_ai.usage.output_tokens': 100 });
  expect([costPerToken(row.observation), readAnswerLength(row.call)]).toEqual([undefined, 100]);
});

describe("Langfuse's details", () => {
  const mapDetails = (usage: object, cost: object = {}): ReportedRow =>
    mapCall({
      'gen_ai.usage.cost': undefined,
      'langfuse.observation.usage_details': JSON.stringify(usage),
      'langfuse.observation.cost_details': JSON.stringify(cost),
    });

  it.each([
    { input: 200, output: 300, cache_read_input_tokens: 9500 },
    { input: 200, output: 100, input_cached_tokens: 9500, output_reasoning_tokens: 200 },
    { input: 200, output: 200, cached_tokens: 9500, reasoning_tokens: 100 },
    { input: 9700, output: 300, cache_read_input_tokens: 9500, total: 10_000 },
    { input: 9700, output: 300, output_reasoning_tokens: 100, total: 10_000 },
  ])('count each token of %j once', (usage) => {
    expect(describeCounts(mapDetails(usage))).toEqual([10_000, 9700, 300]);
  });

  it('have no counts if the total contradicts them', () => {
    expect(describeCounts(mapDetails({ input: 200, output: 300, total: 400 }))).toEqual([undefined, 0, 0]);
  });

  it.each([
    [{ input: 1, output: 2, cache_read_input_tokens: 4 }, 7],
    [{ input: 1, output: 2, cache_read_input_tokens: 4, total: 6 }, 6],
  ])('give %j the cost %d', (cost, usd) => {
    expect(mapDetails({ input: 1, output: 1 }, cost).observation.cost_usd).toBe(usd);
  });
});

describe('a span of the AI SDK with Gemini', () => {
  function mapGemini(output: number | undefined, usage: Counts, provider = 'google'): ReportedRow {
    const totalTokenCount = Object.values(usage).reduce((sum, count) => sum + count, 100);
    const usageMetadata = { ...usage, promptTokenCount: 100, totalTokenCount };
    return mapCall({
      ...GEMINI,
      'ai.operationId': 'ai.generateText.doGenerate',
      'ai.response.finishReason': 'stop',
      'ai.response.providerMetadata': JSON.stringify({ [provider]: { usageMetadata } }),
      'gen_ai.usage.input_tokens': 100,
      'gen_ai.usage.output_tokens': output,
    });
  }

  it.each([
    ['google', 160, 1120],
    ['vertex', 1120, 160],
  ])('adds the thoughts that ai 5 omits for %s', (provider, answer, thoughts) => {
    const row = mapGemini(answer, { candidatesTokenCount: answer, thoughtsTokenCount: thoughts }, provider);
    expect(describeCounts(row)).toEqual([1380, 100, 1280]);
  });

  it('does not add the thoughts that ai 6 includes', () => {
    const row = mapGemini(1280, { candidatesTokenCount: 160, thoughtsTokenCount: 1120 });
    expect(describeCounts(row)).toEqual([1380, 100, 1280]);
  });

  it('counts the results of built-in tools as input', () => {
    const usage = { candidatesTokenCount: 200, thoughtsTokenCount: 100, toolUsePromptTokenCount: 5000 };
    expect(describeCounts(mapGemini(200, usage))).toEqual([5400, 5100, 300]);
  });

  it('fails if the model only thought', () => {
    expect(describeRow(mapGemini(undefined, { thoughtsTokenCount: 500 }))).toBe('failure');
  });
});

describe("LiteLLM's payload", () => {
  const mapPayload = (fields: object): ReportedRow =>
    MAPPERS.litellm(
      { model_group: 'm', status: 'success', startTime: 1.8e9, endTime: 1.8e9, completion_tokens: 100, ...fields },
      settings,
    ) as ReportedRow;

  it.each([
    [{ completion_tokens_details: { reasoning_tokens: 800 } }, 100, 900],
    [{ cache_read_input_tokens: 800 }, 900, 100],
  ])('adds %j to a total that omits it', (usage, input, output) => {
    const row = mapPayload({ prompt_tokens: 100, total_tokens: 200, metadata: { usage_object: usage } });
    expect(describeCounts(row)).toEqual([1000, input, output]);
  });

  it('has no cost per token if it omits its input', () => {
    expect(costPerToken(mapPayload({ response_cost: COST_USD }).observation)).toBeUndefined();
  });
});
