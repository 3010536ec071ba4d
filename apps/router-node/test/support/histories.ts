/** Random request histories, and the HTTP requests that report them in each ingest format. */
import { createHash } from 'node:crypto';
import { messageType } from '@secagg/gateway-formats/otlp/definitions';
import * as fc from 'fast-check';

export const FORMATS = [
  'observations',
  'observation lines',
  'litellm',
  'litellm lines',
  'spans',
  'protobuf spans',
  'nested spans',
  'litellm and span',
] as const;
type Format = (typeof FORMATS)[number];

export const MODELS = ['m0', 'm1'];
/** A history is sent in this many steps. Reports with the same step and channel share a batch. */
const STEPS = 3;
/** The end of every request. It is in the future, because a request that precedes the round's period would expire. */
const END_S = Math.floor(Date.now() / 1000) + 3600;

const step = fc.nat(STEPS - 1);
const request = (formats: readonly Format[], scores: readonly (number | undefined)[]) =>
  fc.record({
    format: fc.constantFrom(...formats),
    model: fc.constantFrom(...MODELS),
    success: fc.boolean(),
    latency: fc.constantFrom(0, 0.5, 3, 5000),
    cost: fc.constantFrom(0.001, 0.02, 1e5),
    score: fc.constantFrom(...scores),
    scoreChannel: fc.constantFrom('inline', 'inline', 'scores', 'logs', 'protobuf logs'),
    steps: fc.tuple(step, step, step, step),
  });
type Generated<A> = A extends fc.Arbitrary<infer T> ? T : never;

/** Text that is appended to the members of a JSON row. */
const DEFECTS = ['"tokens":NaN', '"success":true,"success":false', `"x":${'['.repeat(200)}${']'.repeat(200)}`];

export type Request = Generated<ReturnType<typeof request>> & { readonly id: string; readonly defect?: string };

/** Generates ordinary requests, and one extra request that comes early and may be extreme or invalid. */
export const neighbours = (formats: readonly Format[]) =>
  fc
    .constantFrom([1], [0.8], [0, 0.5, 1, undefined])
    .chain((scores) =>
      fc.record({
        common: fc.array(request(formats, scores), { minLength: 16, maxLength: 16 }),
        extra: request(formats, [0, 1, 1.01, 5, -1]),
        defect: fc.constantFrom(undefined, undefined, undefined, ...DEFECTS),
      }),
    )
    .map(({ common, extra, defect }) => ({
      common: common.map((values, i): Request => ({ ...values, id: `request-${i}` })),
      extra: { ...extra, id: 'extra', defect, steps: [0, extra.steps[1], extra.steps[2], 0] } satisfies Request,
    }));

export interface Post {
  readonly path: string;
  readonly type: string;
  readonly body: string | Uint8Array;
}

interface Row {
  readonly value: object;
  readonly defect?: string | undefined;
}

const toText = ({ value, defect }: Row): string =>
  defect === undefined ? JSON.stringify(value) : `${JSON.stringify(value).slice(0, -1)},${defect}}`;
const array = (path: string) => (rows: Row[]) => ({
  path,
  type: 'application/json',
  body: `[${rows.map(toText).join()}]`,
});
const lines = (path: string) => (rows: Row[]) => ({
  path,
  type: 'application/x-ndjson',
  body: rows.map(toText).join('\n'),
});
const otlpJson =
  (path: string, [a, b, c]: string[]) =>
  (rows: Row[]) => ({
    path,
    type: 'application/json',
    body: `{"${a}":[{"${b}":[{"${c}":[${rows.map(toText).join()}]}]}]}`,
  });
const otlpProtobuf =
  (path: string, [a, b, c]: string[], name: string) =>
  (rows: Row[]) => {
    const toBytes = ([key, value]: [string, unknown]) => [
      key,
      key.endsWith('Id') ? Buffer.from(value as string, 'hex') : value,
    ];
    const items = rows.map(({ value }) => Object.fromEntries(Object.entries(value).map(toBytes)) as object);
    const type = messageType(name);
    return {
      path,
      type: 'application/x-protobuf',
      body: type.encode(type.fromObject({ [a]: [{ [b]: [{ [c]: items }] }] })).finish(),
    };
  };
const SPANS = ['resourceSpans', 'scopeSpans', 'spans'];
const LOGS = ['resourceLogs', 'scopeLogs', 'logRecords'];

const CHANNELS = {
  logs: otlpJson('/v1/logs', LOGS),
  observations: array('/v1/observations'),
  'observation lines': lines('/v1/observations'),
  litellm: array('/v1/ingest/litellm'),
  'litellm lines': lines('/v1/ingest/litellm'),
  spans: otlpJson('/v1/traces', SPANS),
  'protobuf spans': otlpProtobuf('/v1/traces', SPANS, 'ExportTraceServiceRequest'),
  scores: array('/v1/scores'),
  'protobuf logs': otlpProtobuf('/v1/logs', LOGS, 'ExportLogsServiceRequest'),
} satisfies Record<string, (rows: Row[]) => Post>;
type Report = readonly [channel: keyof typeof CHANNELS, row: Row, step: number];

const attributes = (values: Record<string, string | number>) =>
  Object.entries(values).map(([key, value]) => ({
    key,
    value: typeof value === 'string' ? { stringValue: value } : { doubleValue: value },
  }));
const hexId = (name: string, length: number): string =>
  createHash('sha256').update(name).digest('hex').slice(0, length);

function buildReports(request: Request, task: string): Report[] {
  const { format, model, success, latency, cost, score, scoreChannel, steps, defect } = request;
  const id = `${task}/${request.id}`;
  const [start, end] = [END_S - latency, END_S];
  const evaluation =
    score === undefined
      ? undefined
      : attributes({
          'gen_ai.evaluation.name': 'quality',
          'gen_ai.evaluation.score.value': score,
          'gen_ai.response.id': id,
        });
  const isInline = scoreChannel === 'inline' && evaluation !== undefined && !format.startsWith('litellm');
  const observation = {
    id,
    model,
    task,
    success,
    latency_s: latency,
    cost_usd: cost,
    tokens: 100,
    ...(isInline ? { quality: score } : {}),
  };
  const payload = {
    id,
    model_group: model,
    request_tags: [`task:${task}`],
    status: success ? 'success' : 'failure',
    startTime: start,
    endTime: end,
    response_cost: cost,
    total_tokens: 100,
  };
  /** Level 0 is the innermost span, and only that span knows the response. */
  const span = (level: number) => ({
    traceId: hexId(id, 32),
    spanId: hexId(`${id}/${level}`, 16),
    parentSpanId: hexId(`${id}/${level + 1}`, 16),
    startTimeUnixNano: `${start * 1000}000000`,
    endTimeUnixNano: `${end}000000000`,
    status: { code: success ? 1 : 2 },
    attributes: attributes({
      'gen_ai.operation.name': 'chat',
      'gen_ai.request.model': model,
      'gen_ai.usage.input_tokens': 50,
      'gen_ai.usage.output_tokens': 50,
      'gen_ai.usage.cost': cost,
      'secagg.task': task,
      ...(level === 0 ? { 'gen_ai.response.id': id } : {}),
    }),
    events: isInline && level === 0 ? [{ name: 'gen_ai.evaluation.result', attributes: evaluation }] : [],
  });

  const reports: Report[] = [];
  const add = (channel: Report[0], value: object) => reports.push([channel, { value, defect }, steps[reports.length]]);
  if (format === 'nested spans') for (const level of [0, 2, 1]) add('spans', span(level));
  else if (format === 'litellm and span') {
    add('litellm', payload);
    add('spans', span(0));
  } else add(format, format.includes('spans') ? span(0) : format.startsWith('litellm') ? payload : observation);
  if (evaluation === undefined || isInline) return reports;
  const record = { eventName: 'gen_ai.evaluation.result', attributes: evaluation };
  const channel = scoreChannel === 'inline' ? 'logs' : scoreChannel;
  return [...reports, [channel, { value: channel === 'scores' ? { id, quality: score } : record }, steps[3]]];
}

/** Returns the HTTP requests that report a history under one task, in the order in which to send them. */
export function toPosts(history: readonly Request[], task: string): Post[] {
  const reports = history.flatMap((each) => buildReports(each, task));
  return Array.from({ length: STEPS }, (_, at) =>
    Object.entries(CHANNELS).flatMap(([name, encode]) => {
      const rows = reports.filter(([channel, , when]) => channel === name && when === at).map(([, row]) => row);
      return rows.length === 0 ? [] : [encode(rows)];
    }),
  ).flat();
}
