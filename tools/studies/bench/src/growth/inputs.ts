/** Generates the inputs of the cases from a fixture's seed. */
import { type RequestSignal, type RewardObservation } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type UnsafeDraw } from '@secagg/test-support/random';
import { createLitellmCall } from '../http/reports';
import { createObservation, createSpan, PAIRS } from '../ingestion/workloads';
import { type Fixture, list } from './scenario';

const WORDS = [
  'write',
  'a',
  'poem',
  'fix',
  'the',
  'function',
  'why',
  'is',
  '42',
  '"sea"',
  'été',
  '{x}',
  '```',
  '\n',
  '?',
];

export const createName = (draw: UnsafeDraw): string => `name-${Buffer.from(draw.bytes(8)).toString('hex')}x`;

export const createText = (draw: UnsafeDraw, length: number): string =>
  list(length / 2, () => draw.pick(WORDS))
    .join(' ')
    .slice(0, length);

export const createObservations = (draw: UnsafeDraw, count: number): RewardObservation[] =>
  list(count, () => createObservation(draw));

export const createCalls = (draw: UnsafeDraw, count: number, prompt = createText(draw, 1000)): object[] =>
  list(count, () => {
    const model = draw.pick(PAIRS.models);
    const messages = [{ role: 'user', content: prompt }];
    return { ...createLitellmCall(createName(draw)), model, model_group: model, messages };
  });

export const toLines = (rows: readonly object[]): string => rows.map((row) => JSON.stringify(row)).join('\n');

export const wrapSpans = (spans: readonly object[]): object => ({ resourceSpans: [{ scopeSpans: [{ spans }] }] });

export const toAttribute = (key: string, value: string | number): object => ({
  key,
  value: typeof value === 'string' ? { stringValue: value } : { doubleValue: value },
});

/** Returns one trace, in which each span is a child of the previous one. Its inner half describes a single call. */
export function createNestedSpans(draw: UnsafeDraw, count: number): object[] {
  const spans = list(count, () => createSpan(draw));
  return spans.map((span, i) => ({
    ...span,
    traceId: spans[0].traceId,
    parentSpanId: spans[i - 1]?.spanId,
    ...(i < count / 2 && { name: 'step', attributes: [] }),
  }));
}

/** Returns the calls of one agent run, which share their trace and their parent. */
export function createSiblingSpans(draw: UnsafeDraw, count: number): object[] {
  const { traceId, parentSpanId } = createSpan(draw);
  return list(count, () => ({ ...createSpan(draw), traceId, parentSpanId }));
}

export const createEvaluations = (draw: UnsafeDraw, ids: readonly string[]): object => {
  const logRecords = ids.map((id) => ({
    eventName: 'gen_ai.evaluation.result',
    timeUnixNano: `${Date.now()}000000`,
    attributes: [
      toAttribute('gen_ai.evaluation.name', 'quality'),
      toAttribute('gen_ai.evaluation.score.value', draw.below(100) / 100),
      toAttribute('gen_ai.response.id', id),
    ],
  }));
  return { resourceLogs: [{ scopeLogs: [{ logRecords }] }] };
};

export const createSignal = (
  { fleet, draw }: Fixture,
  models: readonly string[],
  endMs = Date.now(),
): RequestSignal => ({
  schema_version: 1,
  aggregation_round: 1,
  cluster_hash: fleet.cluster,
  participant_count: 1,
  period_start: new Date(endMs - 1000).toISOString(),
  timestamp: new Date(endMs).toISOString(),
  reward_signals: Object.fromEntries(
    models.map((model) => [
      `${model}:${GENERAL_TASK}`,
      {
        success_rate: (5 + draw.below(6)) / 10,
        avg_latency: 1 + draw.below(1e6) / 1e6,
        quality_score: draw.below(1e6) / 1e6,
        cost_efficiency: 1e-5,
        total_samples: 10,
      },
    ]),
  ),
});
