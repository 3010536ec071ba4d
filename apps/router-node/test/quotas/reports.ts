/** Builds the reports of a history. A request's `tokens` are its tag plus {@link BASE_TOKENS}. */
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createNames } from '@secagg/gateway-formats/names';
import { idsOfPlain, type IncomingRow, scoredRequest } from '@secagg/gateway-formats/rows';
import { formatSettings } from '@secagg/gateway-formats/settings';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { type RewardObservation } from '@secagg/schema';
import * as z from 'zod';
import { OpenBatches } from '../../src/worker/ingest/open-batch';
import { createSpan, wrapSpans } from '../support/named-calls';
import { type Report, type StoreEvent } from './replayed-store';

export const BASE_TOKENS = 1_000_000;

/** Three requests whose values lie on knots, as far apart as possible. */
export const EXTREMES = [
  { success: true, latency_s: 1 / 16, cost_usd: 0, output_tokens: 100_000 },
  { success: false, latency_s: 1, cost_usd: 1e6 },
  { success: true, latency_s: 4096, cost_usd: 1e6, output_tokens: 100 },
];

export const observe = (
  tag: number,
  model: string,
  draw?: number,
  values: Partial<RewardObservation> = {},
): Report => ({
  tag,
  draw,
  row: {
    kind: 'observation',
    ids: idsOfPlain(`request-${tag}`),
    observation: { model, task: 'general', success: true, latency_s: 1, tokens: BASE_TOKENS + tag, ...values },
  },
});

/** A second report reveals that the request was routed, which withdraws its row. */
export const withdraw = (tag: number): Report => observe(tag, 'a', undefined, { ranking_id: 'private' });

export const score = (tag: number, quality: number): Report => ({
  tag,
  row: { kind: 'score', request: scoredRequest({ response: `request-${tag}` }), quality },
});

export const send = (...reports: readonly Report[]): StoreEvent => ({ kind: 'reports', reports });

export const publish = (startMs?: number): StoreEvent[] => [
  { kind: 'claim', startMs },
  { kind: 'settle', outcome: 'published' },
];

/** Parses nested spans of one call, from the outermost to the innermost. Only the outermost has the response's id. */
export async function parseSpans(tag: number, model: string, outcomes: readonly boolean[]): Promise<IncomingRow[]> {
  const rows: IncomingRow[] = [];
  const settings = z.object(formatSettings).parse({});
  const names = createNames(createAliases(NO_ALIASES), settings, () => false);
  const acceptRows = (accepted: readonly IncomingRow[]) => {
    rows.push(...accepted);
    return Promise.resolve(accepted.map(() => 'accepted' as const));
  };
  const batches = new OpenBatches(settings, names, { acceptRows });
  const getSpanId = (depth: number): string => `${tag + 1}${depth}`.padStart(16, '0');
  for (const [depth, success] of outcomes.entries()) {
    const attributes = {
      'gen_ai.request.model': model,
      'gen_ai.usage.input_tokens': String(BASE_TOKENS + tag - 1),
      'gen_ai.usage.output_tokens': '1',
      ...(depth === 0 && { 'gen_ai.response.id': `request-${tag}` }),
    };
    const span = {
      ...createSpan(attributes, 1_800_000_000_000, success),
      traceId: String(tag + 1).padStart(32, '0'),
      spanId: getSpanId(depth),
      ...(depth > 0 && { parentSpanId: getSpanId(depth - 1) }),
    };
    const start = { source: 'traces', format: 'json', bounds: DEFAULT_BOUNDS } as const;
    await batches.step({ id: 0, start, pieces: [Buffer.from(JSON.stringify(wrapSpans([span])))], end: 'whole' });
  }
  if (rows.length !== outcomes.length) throw new Error(`expected ${outcomes.length} rows, got ${rows.length}`);
  return rows;
}
