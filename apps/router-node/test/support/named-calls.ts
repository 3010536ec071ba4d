/** Builds minimal reports of calls that have no task label and take two seconds. */
let sequence = 0;

interface Payload {
  readonly id: string;
  readonly status: string;
  readonly model_group: string;
  readonly model: string;
  readonly startTime: number;
  readonly endTime: number;
}

interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly status: { readonly code: number };
  readonly attributes: readonly { readonly key: string; readonly value: { readonly stringValue: string } }[];
}

interface TraceExport<Item> {
  readonly resourceSpans: readonly { readonly scopeSpans: readonly { readonly spans: readonly Item[] }[] }[];
}

export function createPayload(group: string, model: string, endMs: number, change: object = {}): Payload {
  const times = { startTime: endMs / 1000 - 2, endTime: endMs / 1000 };
  return { id: `call-${++sequence}`, status: 'success', model_group: group, model, ...times, ...change };
}

export function createSpan(attributes: Record<string, string>, endMs: number, success = true): Span {
  return {
    traceId: String(++sequence).padStart(32, '0'),
    spanId: String(sequence).padStart(16, '0'),
    startTimeUnixNano: `${endMs - 2000}000000`,
    endTimeUnixNano: `${endMs}000000`,
    status: { code: success ? 1 : 2 },
    attributes: Object.entries({ 'gen_ai.operation.name': 'chat', ...attributes }).map(([key, stringValue]) => ({
      key,
      value: { stringValue },
    })),
  };
}

export const wrapSpans = <Item>(spans: readonly Item[]): TraceExport<Item> => ({
  resourceSpans: [{ scopeSpans: [{ spans }] }],
});
