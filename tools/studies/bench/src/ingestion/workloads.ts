/** The reports that the ingestion benchmarks send. Every report has new random ids. */
import { randomInt, randomUUID } from 'node:crypto';

export const PAIRS = { models: ['large', 'medium', 'small'], tasks: ['analysis', 'coding', 'other', 'writing'] };

interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId: string;
  readonly name: string;
  readonly kind: number;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes: readonly { readonly key: string; readonly value: AttributeValue }[];
}

type AttributeValue = { readonly stringValue: string } | { readonly intValue: number };

interface TraceExport {
  readonly resourceSpans: readonly { readonly scopeSpans: readonly { readonly spans: readonly Span[] }[] }[];
}

interface Observation {
  readonly id: string;
  readonly model: string;
  readonly task: string;
  readonly success: boolean;
  readonly latency_s: number;
  readonly tokens: number;
}

export interface Workload {
  readonly name: string;
  readonly path: string;
  readonly batchSize: number;
  readonly createBody: (reports: number) => TraceExport | readonly Observation[];
}

const createId = (bytes: number): string =>
  randomUUID()
    .replaceAll('-', '')
    .slice(-2 * bytes);
const pick = (names: readonly string[]): string => names[randomInt(names.length)];

/** Builds a span of about 600 bytes. */
const createSpan = (): Span => ({
  traceId: createId(16),
  spanId: createId(8),
  parentSpanId: createId(8),
  name: 'chat',
  kind: 3,
  startTimeUnixNano: `${Date.now() - randomInt(500, 5000)}000000`,
  endTimeUnixNano: `${Date.now()}000000`,
  attributes: [
    { key: 'gen_ai.operation.name', value: { stringValue: 'chat' } },
    { key: 'gen_ai.request.model', value: { stringValue: pick(PAIRS.models) } },
    { key: 'gen_ai.response.id', value: { stringValue: `chatcmpl-${createId(16)}` } },
    { key: 'gen_ai.usage.input_tokens', value: { intValue: randomInt(1, 2000) } },
    { key: 'gen_ai.usage.output_tokens', value: { intValue: randomInt(1, 500) } },
    { key: 'secagg.task', value: { stringValue: pick(PAIRS.tasks) } },
  ],
});

const createObservation = (): Observation => ({
  id: randomUUID(),
  model: pick(PAIRS.models),
  task: pick(PAIRS.tasks),
  success: randomInt(20) > 0,
  latency_s: randomInt(500, 5000) / 1000,
  tokens: randomInt(1, 2500),
});

export const SPANS: Workload = {
  name: 'span',
  path: '/v1/traces',
  batchSize: 512,
  createBody: (length) => ({ resourceSpans: [{ scopeSpans: [{ spans: Array.from({ length }, createSpan) }] }] }),
};

export const OBSERVATIONS: Workload = {
  name: 'observation',
  path: '/v1/observations',
  batchSize: 100,
  createBody: (length) => Array.from({ length }, createObservation),
};
