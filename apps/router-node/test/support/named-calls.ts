/** Builds minimal reports of calls that have no task label and take two seconds. */
let sequence = 0;

export function createPayload(group: string, model: string, endMs: number, change: object = {}): object {
  const times = { startTime: endMs / 1000 - 2, endTime: endMs / 1000 };
  return { id: `call-${++sequence}`, status: 'success', model_group: group, model, ...times, ...change };
}

export function createSpan(attributes: Record<string, string>, endMs: number, success = true): object {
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

export const wrapSpans = (spans: readonly object[]): object => ({ resourceSpans: [{ scopeSpans: [{ spans }] }] });
