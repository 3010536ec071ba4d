/** Targets and sample values for JSON inputs, such as signals and observations. */
import { type Bytes, parseObservation, parseSignal, SecaggError } from '@secagg/schema';
import { type UnsafeDraw } from '@secagg/test-support/random';
import { mutateBytes } from '../mutate/bytes';
import { mutateValue, type Tree } from '../mutate/values';
import { type Target, Violation } from './target';

const observation = {
  model: 'm',
  task: 't',
  success: true,
  latency_s: 0.5,
  quality: 0.5,
  cost_usd: 0.01,
  tokens: 100,
  requester: 'somebody',
};
const rankRequest = {
  task: 't',
  candidates: ['m', 'n'],
  weights: { success: 1, quality: 0.5, latency: 0.1, cost: 0.1 },
  exploration: 'thompson',
  deviations: 1,
  taken: 'm',
  caller: 'key',
  conversation: { continues: ['resp_1'], session: 's', opening: 'o', first_turn: false },
  default_model: 'n',
};
const litellmPayload = {
  id: 'chatcmpl-1',
  model: 'gpt-4o-mini',
  model_group: 'm',
  status: 'success',
  response_cost: 0.001,
  startTime: 1_780_000_000.5,
  endTime: 1_780_000_001.25,
  total_tokens: 30,
  cache_hit: false,
  metadata: { requester_metadata: { task: 't' } },
};
const attribute = (key: string, value: object) => ({ key, value });
const telemetry = {
  traceId: '5b8efff798038103d269b633813fc60c',
  spanId: 'eee19b7ec3c1b174',
  attributes: [
    attribute('gen_ai.request.model', { stringValue: 'm' }),
    attribute('gen_ai.operation.name', { stringValue: 'chat' }),
    attribute('gen_ai.usage.output_tokens', { intValue: '30' }),
  ],
};
const span = {
  ...telemetry,
  name: 'chat m',
  startTimeUnixNano: '1780000000000000000',
  endTimeUnixNano: '1780000001000000000',
};
const logRecord = { ...telemetry, timeUnixNano: '1780000000000000000' };
const createSignal = (cluster: string) => ({
  schema_version: 1,
  aggregation_round: 3,
  cluster_hash: cluster,
  participant_count: 4,
  timestamp: '2026-01-01T00:00:00Z',
  privacy_budget_used: 0.5,
  noise_scale: 1.5,
  reward_signals: {
    'm:t': { success_rate: 0.9, avg_latency: 1, total_samples: 3, quality_score: 0.5, cost_efficiency: 0.001 },
    'm:u': { success_rate: 1, avg_latency: 0, total_samples: 1 },
  },
});

/** Valid bodies for the routes that accept JSON. */
export const JSON_BODIES: Readonly<Record<string, (subjects: { cluster: string; token: string }) => object>> = {
  observations: () => observation,
  'exported-calls': () => ({ id: 'call-1', other_ids: ['span-1'], time_ms: 1_780_000_000_000, observation }),
  litellm: () => litellmPayload,
  traces: () => ({ resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] }),
  logs: () => ({ resourceLogs: [{ scopeLogs: [{ logRecords: [logRecord] }] }] }),
  scores: () => ({ id: 'chatcmpl-1', quality: 0.5 }),
  names: () => ({ models: { 'n-2024': 'n' }, tasks: { chat: 't' } }),
  rank: () => rankRequest,
  signal: ({ cluster }) => createSignal(cluster),
  session: ({ token }) => ({ token }),
  vector: () => [0.5, -0.25, 0],
  consent: () => ({ policy_version: 1 }),
  warnings: () => ({ client: 'litellm', warnings: [{ code: 'late', detail: 'cause', action: 'fix', count: 2 }] }),
};

const RAW = [
  '1e999',
  '-1e999',
  '-0',
  '1e-400',
  '0.1e1',
  '9007199254740993',
  '{"__proto__":{"a":1}}',
  '"\\ud800"',
  '"\\u0000"',
  'NaN',
  '01',
  '[]',
  '{}',
  'null',
];

export function mutateJson(value: object, draw: UnsafeDraw): Bytes {
  const text = (json: string) => new TextEncoder().encode(json);
  const valid = () => JSON.stringify(value);
  if (draw.chance(0.15)) return mutateBytes(text(valid()), draw, [text('{"a":[1,2]}')]);
  if (draw.chance(0.15)) {
    // Replace one value with a JSON edge case that `JSON.stringify` would not normally produce.
    const places = [...valid().matchAll(/(?<=:|^\[)("[^"]*"|[\d.]+|true)/g)];
    const { index, 0: match } = draw.pick(places);
    return text(`${valid().slice(0, index)}${draw.pick(RAW)}${valid().slice(index + match.length)}`);
  }
  if (draw.chance(0.03)) {
    const depth = draw.pick([10, 1000, 20_000]);
    return text(`${'[{"a":'.repeat(depth)}1${'}]'.repeat(depth)}`);
  }
  const changed = mutateValue(value as Tree, draw);
  return text(
    JSON.stringify(changed, (_, item: unknown) => (item instanceof Uint8Array ? [...item.subarray(0, 8)] : item)) ?? '',
  );
}

function parse(input: Bytes): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(input));
  } catch {
    throw new SecaggError('malformed', 'invalid JSON');
  }
}

const jsonTarget = (name: string, valid: object, read: (value: unknown) => unknown): Target => ({
  name,
  weight: 3,
  make: (draw) => mutateJson(valid, draw),
  run: (input) => {
    const once = read(parse(input));
    if (JSON.stringify(read(JSON.parse(JSON.stringify(once)))) !== JSON.stringify(once))
      throw new Violation('the accepted value changed after a JSON round trip');
  },
});

export const jsonTargets = (cluster: string): Target[] => [
  jsonTarget('parseSignal', createSignal(cluster), (value) => parseSignal(value)),
  jsonTarget('parseObservation', observation, parseObservation),
];
