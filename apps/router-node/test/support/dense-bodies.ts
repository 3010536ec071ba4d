/** Request bodies that consist of as many small values as fit into a given size. */
import protobuf from 'protobufjs';

export interface DenseBody {
  readonly method?: 'PUT';
  readonly path: string;
  readonly type: string;
  readonly body: string | Uint8Array;
}

/** Each shape builds a dense item of about `bytes`, followed by an ordinary item. */
type Shapes = Readonly<Record<string, (bytes: number) => DenseBody>>;

const repeat = (value: string, bytes: number, separator = ','): string =>
  `${value}${separator}`.repeat(Math.floor(bytes / (value.length + separator.length))) + value;
const list = (value: string, bytes: number): string => `[${repeat(value, bytes)}]`;
const enumerate = (count: number, create: (name: string) => string): string =>
  Array.from({ length: count }, (_, i) => create(i.toString(36))).join();
const manyKeys = (bytes: number): string => `{${enumerate(bytes / 10, (name) => `"k${name}":0`)}}`;
const json = (path: string, body: string): DenseBody => ({ path, type: 'application/json', body });

const PAYLOAD = '"model":"m","status":"success","startTime":1800000000,"endTime":1800000001';
const litellm = (fields: string): DenseBody => json('/v1/ingest/litellm', `[{${PAYLOAD},${fields}},{${PAYLOAD}}]`);
const litellmLines = (fields: string): DenseBody => json('/v1/ingest/litellm', `{${PAYLOAD},${fields}}\n{${PAYLOAD}}`);
const TOKEN = '{"token":"a","logprob":-0.5,"bytes":[97],"top_logprobs":[{"token":"b","logprob":-Infinity}]}';
const completion = (logprobs: string): string =>
  `{"choices":[{"finish_reason":"stop","message":{"role":"assistant","content":"a"},"logprobs":${logprobs}}]}`;

const attribute = (key: string, value: string): string => `{"key":"${key}","value":${value}}`;
const text = (key: string, stringValue: string): string => attribute(key, JSON.stringify({ stringValue }));
const array = (key: string, values: string): string => attribute(key, `{"arrayValue":{"values":${values}}}`);
const CALL = [text('gen_ai.operation.name', 'chat'), text('gen_ai.request.model', 'm')];
const ANSWER = text('ai.response.text', 'a');
const span = (attributes: string[] = [], fields = ''): string =>
  `{"startTimeUnixNano":"1800000000000000000","endTimeUnixNano":"1800000001000000000",${fields}` +
  `"attributes":[${[...CALL, ...attributes].join()}]}`;
const SCOPE = `{"spans":[${span()}]}`;
const resources = (dense: string): DenseBody =>
  json('/v1/traces', `{"resourceSpans":[${dense},{"scopeSpans":[${SCOPE}]}]}`);
const scopes = (dense: string): DenseBody => resources(`{"scopeSpans":[${dense}]}`);
const spans = (dense: string): DenseBody => scopes(`{"spans":[${dense}]}`);

function field(number: number, ...parts: (Uint8Array | string)[]): Uint8Array {
  const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return protobuf.Writer.create()
    .uint32(8 * number + 2)
    .bytes(bytes)
    .finish();
}
const fill = (unit: Uint8Array, bytes: number): Buffer => Buffer.alloc(bytes - (bytes % unit.length), unit);
const keyValue = (key: string, value: Uint8Array): Uint8Array => field(9, field(1, key), field(2, value));
const PROTOBUF_CALL = Buffer.concat([
  protobuf.Writer.create()
    .uint32(8 * 7 + 1)
    .fixed64(1.8e18)
    .uint32(8 * 8 + 1)
    .fixed64(1.8e18 + 1e9)
    .finish(),
  keyValue('gen_ai.operation.name', field(1, 'chat')),
  keyValue('gen_ai.request.model', field(1, 'm')),
]);
const protobufResources = (dense: Uint8Array): DenseBody => ({
  path: '/v1/traces',
  type: 'application/x-protobuf',
  body: Buffer.concat([dense, field(1, field(2, field(2, PROTOBUF_CALL)))]),
});
const protobufSpan = (dense: Uint8Array): DenseBody =>
  protobufResources(field(1, field(2, field(2, PROTOBUF_CALL, dense))));

const OBSERVATION = '{"model":"m","task":"general","success":true,"latency_s":1}';

/** The node reads the dense part, so it must reject the first item. */
export const READ_SHAPES: Shapes = {
  'empty messages': (bytes) => litellm(`"messages":${list('{}', bytes)}`),
  'empty arrays in a line': (bytes) => litellmLines(`"messages":${list('[]', bytes)}`),
  'one value per line': (bytes) => litellmLines(`"messages":[\n${repeat('0', bytes, ',\n')}]`),
  'keys of the metadata': (bytes) => litellm(`"metadata":${manyKeys(bytes)}`),
  'tags that are NaN': (bytes) => litellm(`"request_tags":${list('NaN', bytes)}`),
  'nested parameters': (bytes) =>
    litellm(`"model_parameters":${'{"a":'.repeat(100)}${list('[[]]', bytes)}${'}'.repeat(100)}`),
  'empty choices': (bytes) => litellm(`"response":{"choices":${list('{}', bytes)}}`),
  'empty attributes': (bytes) => spans(span([repeat('{}', bytes)])),
  'empty events': (bytes) => spans(span([], `"events":${list('{}', bytes)},`)),
  'a structured answer': (bytes) => spans(span([array('gen_ai.output.messages', list('{}', bytes))])),
  'an answer in a string': (bytes) => spans(span([text('gen_ai.output.messages', list('{}', bytes))])),
  'tools in many strings': (bytes) =>
    spans(span([ANSWER, array('ai.prompt.tools', list(`{"stringValue":"${list('{}', 1000)}"}`, bytes))])),
  'flattened messages': () =>
    spans(span([enumerate(50_000, (name) => text(`llm.output_messages.${name}${'.999'.repeat(15)}`, 'a'))])),
  'empty protobuf attributes': (bytes) => protobufSpan(fill(field(9), bytes)),
  'empty protobuf events': (bytes) => protobufSpan(fill(field(11), bytes)),
  'a structured protobuf answer': (bytes) =>
    protobufSpan(keyValue('gen_ai.output.messages', field(5, fill(field(1), bytes)))),
  'an observation': (bytes) => json('/v1/observations', `[${list('{}', bytes / 2)},${OBSERVATION}]`),
  'a score': (bytes) => json('/v1/scores', `[${manyKeys(bytes / 2)},{"id":"a","quality":1}]`),
};

/** The node does not read the dense part, so it must reject nothing. */
export const UNREAD_SHAPES: Shapes = {
  'log probabilities': (bytes) => litellm(`"response":${completion(`{"content":${list(TOKEN, bytes)}}`)}`),
  'negative numbers': (bytes) => litellm(`"response":${completion(list('-1', bytes))}`),
  'unknown keys': (bytes) => litellmLines(`"other":${manyKeys(bytes)}`),
  'tool arguments': (bytes) =>
    litellm(`"response":{"choices":[{"message":{"function_call":{"name":"f","arguments":"${list('{}', bytes)}"}}}]}`),
  links: (bytes) => spans(span([], `"links":${list('{}', bytes)},`)),
  'an embedding': (bytes) => spans(span([array('embedding.vector', list('{"doubleValue":1}', bytes))])),
  'log probabilities in a string': (bytes) =>
    spans(span([text('output.mime_type', 'application/json'), text('output.value', completion(list('{}', bytes)))])),
  'attributes of a resource': (bytes) => resources(`{"resource":{"attributes":${list('[]', bytes)}}}`),
  'a protobuf embedding': (bytes) => protobufSpan(keyValue('embedding.vector', field(5, fill(field(1), bytes)))),
  'protobuf links': (bytes) => protobufSpan(fill(field(13), bytes)),
  'protobuf resources': (bytes) => protobufResources(fill(field(1, field(2)), bytes)),
  'protobuf scopes': (bytes) => protobufResources(field(1, field(2, fill(field(1), bytes)))),
};

/** The dense part is in no item and cannot be skipped, so the node must reject the request. */
export const ENVELOPE_SHAPES: Shapes = {
  'empty resources': (bytes) => resources(repeat('{}', bytes)),
  'empty scopes': (bytes) => scopes(repeat('{"spans":[]}', bytes)),
  'keys of a scope': (bytes) => scopes(`{"scope":${manyKeys(bytes)}}`),
  'a signal of NaN': (bytes) => ({ ...json('/v1/signal', list('NaN', bytes)), method: 'PUT' }),
};
