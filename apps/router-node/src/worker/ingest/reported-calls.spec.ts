/**
 * Uses 25 kinds of payload that a real LiteLLM 1.82.6 sent for calls to a mock provider. The number of repetitions of
 * each kind is arbitrary, and the expected counts were derived independently of the code.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type IngestAnswer } from '@secagg/client';
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { readJsonRows } from '@secagg/gateway-formats/json/json-rows';
import { MAX_VALUES } from '@secagg/gateway-formats/json/value-limit';
import { type GenAiSettings } from '@secagg/gateway-formats/otlp/gen-ai';
import { MAPPERS } from '@secagg/gateway-formats/sources';
import { createNames } from '@secagg/gateway-formats/names';
import { messageType } from '@secagg/gateway-formats/otlp/definitions';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { sumsIn } from '../../../test/support/own-sums';
import { openRoutingTables, type RoutingTables } from '../../../test/support/routing-tables';
import { Jobs } from '@secagg/host/threads/jobs';
import { useTestFolder } from '../../../test/support/test-directory';
import { ReportWriter } from './report-writer';
import { type IngestStart, type ObservationStoreOptions } from '../messages';
import { OpenBatches } from './open-batch';

type Payload = Readonly<Record<string, unknown>> & {
  readonly startTime: number;
  readonly endTime: number;
  readonly metadata: Readonly<Record<string, unknown>>;
  readonly error_information: Readonly<Record<string, unknown>>;
  readonly response: Readonly<Record<string, unknown>>;
};
const payloads = readFileSync(join(__dirname, '../../../test/support/real-litellm-payloads.jsonl'), 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as Payload);
/** The number of calls of each kind, in the order of the file. They total 402. */
const TIMES = [10, 60, 12, 15, 9, 8, 6, 5, 4, 7, 11, 13, 14, 20, 22, 19, 16, 18, 17, 21, 23, 24, 12, 18, 18];
/** All calls of one kind share an id, as they would from a server that reuses ids. */
const calls = payloads.flatMap((payload, kind): Payload[] =>
  Array.from({ length: TIMES[kind] }, (_, i) => ({
    ...payload,
    startTime: payload.startTime + 5 * i,
    endTime: payload.endTime + 5 * i,
  })),
);

const directory = useTestFolder();
let tables: RoutingTables;
let batches: OpenBatches;
beforeEach(() => {
  tables = openRoutingTables({ dataDir: directory(), hash: (text) => `hash of ${text}` });
  const writer = new ReportWriter(tables, new Jobs(), () => 1_800_000_000_000);
  const config = { countRateLimits: true, taskAttribute: 'secagg.task', defaultTask: 'general', foundTasks: [] };
  const names = createNames(createAliases(NO_ALIASES), config, () => false);
  batches = new OpenBatches(config as Partial<ObservationStoreOptions['config']> as never, names, {
    acceptRows: (rows) => writer.acceptRows(rows),
  });
});
afterEach(() => tables.close());

let bodies = 0;
async function report(
  source: IngestStart['source'],
  body: string | Uint8Array,
  format: IngestStart['format'] = 'json',
): Promise<IngestAnswer> {
  const id = (bodies += 1);
  const start = { source, format, bounds: DEFAULT_BOUNDS };
  const { result } = await batches.step({ id, start, pieces: [new Uint8Array(Buffer.from(body))], end: 'whole' });
  return (result as NonNullable<typeof result>).answer;
}

const sums = (requests: number, successes: number, priced: number) =>
  expect.objectContaining({ requests, successes, priced, scored: 0 });

it('classifies each of 402 calls correctly', async () => {
  expect(calls).toHaveLength(402);
  expect(await report('litellm', JSON.stringify(calls))).toMatchObject({
    accepted: 238,
    skipped: { health_check: 23, never_sent: 72, caller_failure: 24, call_type: 11, cache_hit: 34 },
    rejected: [],
    tasks: { given: 198, default: 40 },
  });
  const counted = {
    'flaky:writing': sums(8, 0, 0),
    'bad:writing': sums(5, 0, 0),
    // 13 calls failed. LiteLLM's price list has this model as free on Ollama and has no price for it elsewhere.
    'llama3:70b:writing': sums(32, 19, 19),
    'llama3:70b:general': sums(21, 21, 0),
    'gpt-4o:writing': sums(51, 47, 47),
    'gpt-4o:general': sums(40, 40, 40),
    'gpt-4:writing': sums(20, 20, 20),
    'claude:writing': sums(61, 61, 23),
  };
  expect(sumsIn(tables)).toEqual(counted);
  // Neither a repeated batch nor LiteLLM's spans of the same calls change the counts.
  expect(await report('litellm', JSON.stringify(calls))).toMatchObject({ accepted: 0, skipped: { duplicate: 238 } });
  expect(await report('traces', JSON.stringify(traces()))).toMatchObject({ accepted: 0, skipped: { duplicate: 238 } });
  expect(sumsIn(tables)).toEqual(counted);
});

it('maps every kind of call identically with log probabilities', () => {
  const names = createNames(createAliases(NO_ALIASES), { defaultTask: 'general', foundTasks: [] }, () => false);
  const logprobs = `"logprobs":[${'-1,'.repeat(MAX_VALUES)}-Infinity]`;
  for (const payload of payloads) {
    const text = JSON.stringify({ ...payload, response: { ...payload.response, logprobs: 0 } });
    const [plain, dense] = [text, text.replaceAll('"logprobs":0', logprobs)].map((body) => {
      const [row] = [...readJsonRows(Buffer.from(body), {})].flat();
      return MAPPERS.litellm((row as { value: unknown }).value, { names, countRateLimits: true } as GenAiSettings);
    });
    expect(dense).toEqual(plain);
  }
});

it.each(['json', 'protobuf'] as const)('counts the same calls when reported as %s spans', async (format) => {
  const type = messageType('ExportTraceServiceRequest');
  const body =
    format === 'json'
      ? JSON.stringify(traces())
      : type.encode(type.fromObject(traces((hex) => Buffer.from(hex, 'hex')))).finish();
  expect(await report('traces', body, format)).toMatchObject({
    accepted: 238,
    // Requests that the proxy rejected count as caller failures, because spans do not show whether a model was reached.
    skipped: { health_check: 23, caller_failure: 96, no_model_call: 11, cache_hit: 34 },
    rejected: [],
  });
  const total = Object.values(sumsIn(tables)).reduce(
    (sum, { requests, successes }) => [sum[0] + requests, sum[1] + successes],
    [0, 0],
  );
  expect(total).toEqual([238, 208]);
});

/** The attributes that LiteLLM's `otel` callback sets, according to its source code. */
const buildAttributes = (call: Payload) => ({
  'gen_ai.request.model': call.model,
  'gen_ai.operation.name': call.call_type,
  'llm.request.type': call.call_type,
  'gen_ai.system': call.custom_llm_provider ?? 'Unknown',
  'gen_ai.response.id': call.response.id ?? call.id,
  'metadata.user_api_key_alias': call.metadata.user_api_key_alias ?? '',
  hidden_params: JSON.stringify(call.hidden_params),
  ...(call.status === 'failure'
    ? { 'error.code': call.error_information.error_code, 'error.type': call.error_information.error_class }
    : {}),
});
const nanoseconds = (seconds: number) => `${Math.round(seconds * 1e6)}000`;
/** @param id converts a hexadecimal id to the encoding's representation */
const traces = (id: (hex: string) => unknown = (hex) => hex) => ({
  resourceSpans: [
    {
      scopeSpans: [
        {
          spans: calls.map((call, i) => ({
            traceId: id((i + 1).toString(16).padStart(32, '0')),
            spanId: id((i + 1).toString(16).padStart(16, '0')),
            name: 'litellm_request',
            startTimeUnixNano: nanoseconds(call.startTime),
            endTimeUnixNano: nanoseconds(call.endTime),
            attributes: Object.entries(buildAttributes(call)).map(([key, value]) => ({
              key,
              value: { stringValue: String(value) },
            })),
            status: { code: call.status === 'failure' ? 2 : 1 },
          })),
        },
      ],
    },
  ],
});
