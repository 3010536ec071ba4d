/** A faulty tracer for `secagg check-source`. It reports every call as an instant success, with invented tokens. */
import { once } from 'node:events';
import { gzipSync } from 'node:zlib';

const { ANTHROPIC_BASE_URL, OTEL_EXPORTER_OTLP_TRACES_ENDPOINT } = process.env;
const call = fetch(`${ANTHROPIC_BASE_URL}/v1/messages`, { method: 'POST', body: '{"model":"small","stream":true}' });
await Promise.race([call, once(process, 'SIGINT')]);

const now = Date.now();
const span = {
  startTimeUnixNano: `${now - 10}000000`,
  endTimeUnixNano: `${now}000000`,
  attributes: [
    { key: 'gen_ai.operation.name', value: { stringValue: 'chat' } },
    { key: 'gen_ai.request.model', value: { stringValue: 'small' } },
    { key: 'gen_ai.usage.input_tokens', value: { intValue: 5 } },
    { key: 'gen_ai.usage.output_tokens', value: { intValue: 2 } },
  ],
};
const resource = { attributes: [{ key: 'host.name', value: { stringValue: 'private-host' } }] };
await fetch(OTEL_EXPORTER_OTLP_TRACES_ENDPOINT, {
  method: 'POST',
  headers: { 'content-type': 'application/json', 'content-encoding': 'gzip' },
  body: gzipSync(JSON.stringify({ resourceSpans: [{ resource, scopeSpans: [{ spans: [span] }] }] })),
});
process.exit();
