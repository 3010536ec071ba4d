/** An application with its own tracer, which reports one model call correctly. */
const { CHECK_SOURCE_TIMEOUT_S, OPENAI_BASE_URL, OTEL_EXPORTER_OTLP_TRACES_ENDPOINT } = process.env;
const MODEL = 'llama-3.3-70b';

const post = (url, body, signal) =>
  fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body), signal });

async function callModel() {
  const signal = AbortSignal.timeout(1000 * CHECK_SOURCE_TIMEOUT_S);
  const response = await post(`${OPENAI_BASE_URL}/chat/completions`, { model: MODEL, messages: [] }, signal);
  if (!response.ok) return { 'error.type': response.status };
  const { choices, usage } = await response.json();
  return {
    'gen_ai.output.messages': JSON.stringify(choices),
    'gen_ai.usage.input_tokens': usage.prompt_tokens,
    'gen_ai.usage.output_tokens': usage.completion_tokens,
  };
}

const startMs = Date.now();
const result = await callModel().catch((error) => ({ 'error.type': error.name }));
const values = { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': MODEL, ...result };
const span = {
  startTimeUnixNano: startMs * 1e6,
  endTimeUnixNano: Date.now() * 1e6,
  attributes: Object.entries(values).map(([key, value]) => ({ key, value: { stringValue: String(value) } })),
};
await post(OTEL_EXPORTER_OTLP_TRACES_ENDPOINT, { resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] });
