import { SecaggError } from '../problems';
import { SignalAccumulator } from './accumulator';
import { signalFromObservations } from './aggregate';
import { signalKey, splitSignalKey } from './key';
import { parseObservation } from './observation';
import { costPerToken } from './request-values';

const valid = { model: 'a:b', task: 't', success: true, latency_s: 0.5 };

describe('parseObservation', () => {
  it.each([
    valid,
    { ...valid, success: 0, latency_s: 0 },
    { ...valid, success: 1, latency_s: 1e6, quality: 1, cost_usd: 1e6, tokens: 1e9 },
    { ...valid, success: false, cost_usd: 0 },
    { ...valid, tokens: 0 },
    { ...valid, requester: 'x'.repeat(256) },
    { ...valid, id: 'x'.repeat(256) },
  ])('accepts %j unchanged', (observation) => {
    expect(parseObservation(observation)).toEqual(observation);
  });

  it('treats a null optional field as absent', () => {
    const nulls = { quality: null, cost_usd: null, tokens: null, requester: null, id: null };
    expect(parseObservation({ ...valid, ...nulls })).toEqual(valid);
  });

  it.each([
    'ollama/llama3:8b',
    'openai/gpt-4o:free',
    'bedrock/anthropic.claude-3-sonnet-20240229-v1:0',
    'ft:gpt-4o-mini-2024-07-18:acme::AbC',
    '@cf/meta/llama-2-7b',
    'Ünïcode model (α)',
    ':m:',
  ])('accepts the model %s', (model) => {
    expect(parseObservation({ ...valid, model })).toEqual({ ...valid, model });
    expect(splitSignalKey(signalKey(model, 't'))).toEqual({ model, task: 't' });
  });

  it.each<[string, Record<string, unknown>]>([
    ['model', { model: '' }],
    ['model', { model: null }],
    ['model', { model: 'a\tb' }],
    ['task', { task: '' }],
    ['task', { task: 'a:b' }],
    ['task', { task: 'x'.repeat(199) }],
    ['task', { model: 'x'.repeat(100), task: 'x'.repeat(100) }],
    ['success', { success: 2 }],
    ['success', { success: '1' }],
    ['success', { success: -0 }],
    ['latency_s', { latency_s: -0 }],
    ['latency_s', { latency_s: 1e6 + 1 }],
    ['latency_s', { latency_s: NaN }],
    ['quality', { quality: 1.1 }],
    ['cost_usd', { cost_usd: -1 }],
    ['tokens', { tokens: 1.5 }],
    ['tokens', { tokens: 1e9 + 1 }],
    ['requester', { requester: 'x'.repeat(257) }],
    ['requester', { requester: 7 }],
    ['ranking_id', { id: '', ranking_id: '' }],
    ['id', { id: 'x'.repeat(257) }],
    ['user', { user: 'somebody' }],
  ])('names %s in the path', (path, change) => {
    const parse = () => parseObservation({ ...valid, ...change });
    expect(parse).toThrow(SecaggError);
    expect(parse).toThrow(expect.objectContaining({ code: 'invalid', details: { path } }));
  });
});

it.each([
  [{ id: '', requester: 'a' }, { requester: 'a' }],
  [{ id: 'a', requester: '' }, { id: 'a' }],
])('treats the empty field of %j as absent', (given, expected) => {
  const row = { model: 'm', task: 't', success: true, latency_s: 1 };
  expect(parseObservation({ ...row, ...given })).toEqual({ ...row, ...expected });
});

it.each([
  ['model', undefined, 'observation model: is missing'],
  ['success', undefined, 'observation success: is missing'],
  ['success', 'yes', 'observation success: must be true, false, 1 or 0'],
])('explains why %s = %s is invalid', (field, value, message) => {
  expect(() => parseObservation({ ...valid, [field]: value })).toThrow(new SecaggError('invalid', message));
});

describe('with input_tokens', () => {
  it.each<[string, object, number | undefined]>([
    ['adds the output', { output_tokens: 120 }, 270],
    ['retains a stated total', { output_tokens: 120, tokens: 300 }, 300],
    ['derives no total without the output', {}, undefined],
    ['includes a cache that is part of the input', { output_tokens: 120, cache_read_tokens: 100 }, 270],
    ['adds a cache that exceeds the input', { output_tokens: 120, cache_read_tokens: 1000 }, 1270],
  ])('%s', (_, counts, tokens) => {
    const reported = { ...valid, ...counts, input_tokens: 150, cost_usd: 1 };
    expect(parseObservation(reported)).toEqual({ ...valid, ...counts, cost_usd: 1, tokens });
    expect(costPerToken(reported)).toBe(tokens && 1 / tokens);
  });

  it('rejects a total above the limit', () => {
    expect(() => parseObservation({ ...valid, input_tokens: 1e9, output_tokens: 1 })).toThrow('observation tokens');
  });
});

describe('without a latency', () => {
  const untimed = { model: 'm', task: 't', success: true };
  const header = { aggregation_round: 1, cluster_hash: '', timestamp: '' };

  it.each([untimed, { ...untimed, latency_s: null }])('accepts %j', (observation) => {
    expect(parseObservation(observation)).toStrictEqual(untimed);
  });

  it('builds no signal, because its mean would weigh other requests more', () => {
    const problem = 'a signal needs the latency of every request';
    expect(() => new SignalAccumulator().add(untimed)).toThrow(problem);
    expect(() => signalFromObservations([untimed], header)).toThrow(problem);
  });
});

describe('costPerToken', () => {
  it('requires both a cost and a positive token count', () => {
    expect(costPerToken({ cost_usd: 0.00506, tokens: 418 })).toBe(0.00506 / 418);
    expect(costPerToken({ cost_usd: 0, tokens: 1 })).toBe(0);
    expect(costPerToken({ cost_usd: 1 })).toBeUndefined();
    expect(costPerToken({ tokens: 1 })).toBeUndefined();
    expect(costPerToken({ cost_usd: 1, tokens: 0 })).toBeUndefined();
  });
});
