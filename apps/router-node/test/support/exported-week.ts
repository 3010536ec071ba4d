/** Writes the same invented calls in the shape of each product's export. */

export interface WeekCall {
  readonly index: number;
  readonly model: string;
  /** The HTTP status, with 499 for a call that its caller has stopped. */
  readonly status: 200 | 400 | 429 | 499 | 500;
  readonly isCached: boolean;
  readonly startMs: number;
  readonly latencyMs: number;
  /** The usage is 0 unless the status is 200. */
  readonly input: number;
  readonly output: number;
  readonly costUsd: number;
}

export interface ExportWriter {
  /** Returns undefined for a call that the product does not log. */
  readonly toRow: (call: WeekCall) => object | undefined;
  readonly lacks?: readonly ('costUsd' | 'failureLatencyS')[];
}

const toHex = ({ index }: WeekCall, digits: number): string => (index + 1).toString(16).padStart(digits, '0');
const toIso = (ms: number): string => new Date(ms).toISOString();
const toSql = (ms: number): string => toIso(ms).replace('T', ' ').replace('Z', '');
const getEndMs = ({ startMs, latencyMs }: WeekCall): number => startMs + latencyMs;
const isOk = ({ status }: WeekCall): boolean => status === 200;
const describeError = (call: WeekCall): string => (isOk(call) ? '' : `Error code: ${call.status}`);
const toLitellmError = (call: WeekCall): object | null => (isOk(call) ? null : { error_code: String(call.status) });

const toLitellmFields = (call: WeekCall): object => ({
  call_type: 'acompletion',
  status: isOk(call) ? 'success' : 'failure',
  model: call.model,
  model_group: 'chat',
  model_id: 'deployment',
  prompt_tokens: call.input,
  completion_tokens: call.output,
  total_tokens: call.input + call.output,
});

const toOpenInference = (call: WeekCall): object => ({
  'llm.model_name': call.model,
  ...(isOk(call) && { 'llm.token_count.prompt': call.input, 'llm.token_count.completion': call.output }),
});

const BEDROCK_ERRORS = { 400: 'ValidationException', 429: 'ThrottlingException', 500: 'InternalServerException' };

export const WRITERS = {
  observations: {
    toRow: (call) => ({
      end: toIso(getEndMs(call)),
      model: call.model,
      http_status: call.status,
      cache_hit: call.isCached,
      latency_ms: call.latencyMs,
      input_tokens: call.input,
      output_tokens: call.output,
      cost_cents: 100 * call.costUsd,
    }),
  },
  litellm: {
    toRow: (call) => ({
      ...toLitellmFields(call),
      id: toHex(call, 32),
      startTime: call.startMs / 1000,
      endTime: getEndMs(call) / 1000,
      cache_hit: call.isCached,
      response_cost: call.costUsd,
      error_information: toLitellmError(call),
    }),
  },
  litellm_spend: {
    toRow: (call) => ({
      ...toLitellmFields(call),
      request_id: toHex(call, 32),
      startTime: toSql(call.startMs),
      endTime: toSql(getEndMs(call)),
      cache_hit: call.isCached ? 'True' : 'None',
      spend: call.costUsd,
      metadata: { attempted_retries: 0, attempted_fallbacks: 0, error_information: toLitellmError(call) },
    }),
  },
  openrouter: {
    toRow: (call) =>
      call.isCached || call.status === 400
        ? undefined
        : {
            generation_id: `gen-${toHex(call, 20)}`,
            created_at: toSql(call.startMs),
            cost_total: call.costUsd,
            tokens_prompt: call.input,
            tokens_completion: call.output,
            model_permaslug: call.model,
            cancelled: call.status === 499,
            finish_reason_normalized: isOk(call) ? 'tool_calls' : 'error',
            generation_time_ms: call.latencyMs,
          },
  },
  portkey: {
    toRow: (call) => ({
      id: toHex(call, 32),
      created_at: call.startMs,
      is_success: isOk(call),
      ai_org: 'openai',
      ai_model: call.model,
      req_units: call.input,
      res_units: call.output,
      cost: 100 * call.costUsd,
      response_time: call.latencyMs,
      response_status_code: call.status,
      cache_status: call.isCached ? 'HIT' : 'MISS',
    }),
  },
  helicone: {
    toRow: (call) => ({
      request_id: toHex(call, 32),
      request_created_at: toIso(call.startMs),
      response_status: call.status === 499 ? -3 : call.status,
      request_model: call.model,
      response_model: isOk(call) ? `${call.model}-2026-01-31` : null,
      delay_ms: call.latencyMs,
      prompt_tokens: call.input,
      completion_tokens: call.output,
      costUSD: call.costUsd,
      cache_reference_id: call.isCached ? toHex(call, 32) : null,
    }),
  },
  cloudflare: {
    toRow: (call) => ({
      id: toHex(call, 26),
      created_at: toIso(call.startMs),
      provider: 'openai',
      model: call.model,
      duration: call.latencyMs,
      status_code: call.status,
      success: isOk(call),
      cached: call.isCached,
      tokens_in: call.input || null,
      tokens_out: call.output || null,
      cost: call.costUsd,
    }),
  },
  envoy: {
    lacks: ['costUsd'],
    toRow: (call) =>
      call.isCached
        ? undefined
        : {
            duration: call.latencyMs,
            'gen_ai.request.model': call.model,
            'gen_ai.usage.input_tokens': call.input || null,
            'gen_ai.usage.output_tokens': call.output || null,
            response_code: call.status === 499 ? 0 : call.status,
            response_flags: call.status === 499 ? 'DC' : '-',
            start_time: toIso(call.startMs),
            'x-request-id': toHex(call, 32),
          },
  },
  kong: {
    toRow: (call) => ({
      started_at: call.startMs,
      request: { id: toHex(call, 32) },
      response: { status: call.status },
      latencies: { request: call.latencyMs },
      ai: {
        proxy: {
          meta: { request_model: call.model },
          usage: { prompt_tokens: call.input, completion_tokens: call.output, cost: call.costUsd },
          cache: { cache_status: call.isCached ? 'Hit' : 'Miss' },
        },
      },
    }),
  },
  bedrock: {
    lacks: ['costUsd', 'failureLatencyS'],
    toRow: (call) =>
      call.isCached || call.status === 499
        ? undefined
        : {
            schemaType: 'ModelInvocationLog',
            timestamp: toIso(call.startMs),
            requestId: toHex(call, 32),
            modelId: call.model,
            errorCode: call.status === 200 ? null : BEDROCK_ERRORS[call.status],
            input: isOk(call) ? { inputTokenCount: call.input } : null,
            output: isOk(call)
              ? { outputBodyJson: { metrics: { latencyMs: call.latencyMs } }, outputTokenCount: call.output }
              : null,
          },
  },
  langfuse: {
    toRow: (call) => ({
      id: toHex(call, 16),
      trace_id: toHex(call, 32),
      type: call.isCached ? 'SPAN' : 'GENERATION',
      start_time: `${toSql(call.startMs)}000`,
      end_time: `${toSql(getEndMs(call))}000`,
      level: isOk(call) ? 'DEFAULT' : 'ERROR',
      status_message: describeError(call),
      provided_model_name: call.model,
      usage_details: isOk(call) ? { input: call.input - 7, input_cached_tokens: 7, output: call.output } : {},
      total_cost: call.costUsd,
    }),
  },
  phoenix: {
    lacks: ['costUsd'],
    toRow: (call) => ({
      context: { trace_id: toHex(call, 32), span_id: toHex(call, 16) },
      span_kind: call.isCached ? 'CHAIN' : 'LLM',
      start_time: toIso(call.startMs),
      end_time: toIso(getEndMs(call)),
      status_code: isOk(call) ? 'OK' : 'ERROR',
      status_message: describeError(call),
      attributes: toOpenInference(call),
    }),
  },
} as const satisfies Record<string, ExportWriter>;

/** Writes the spans of {@link WRITERS}' `phoenix` as one OTLP request. */
export function writeOtlp(calls: readonly WeekCall[]): string {
  const spans = calls.map((call) => ({
    traceId: toHex(call, 32),
    spanId: toHex(call, 16),
    startTimeUnixNano: `${call.startMs}000000`,
    endTimeUnixNano: `${getEndMs(call)}000000`,
    status: { code: isOk(call) ? 1 : 2, message: describeError(call) },
    attributes: Object.entries({
      ...toOpenInference(call),
      'openinference.span.kind': 'LLM',
      'gen_ai.response.cached': call.isCached,
      'llm.cost.total': call.costUsd,
    }).map(([key, value]) => ({ key, value: { stringValue: String(value) } })),
  }));
  return JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans }] }] });
}

export const writeJsonLines = (rows: readonly object[]): string => rows.map((row) => JSON.stringify(row)).join('\n');

export function writeCsv(rows: readonly object[]): string {
  const toCell = (value: unknown): string =>
    value === null ? '' : `"${(typeof value === 'string' ? value : JSON.stringify(value)).replaceAll('"', '""')}"`;
  return [Object.keys(rows[0]), ...rows.map(Object.values)].map((cells) => cells.map(toCell).join()).join('\n');
}
