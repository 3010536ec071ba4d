import { buildEnvironment } from './environment';

const build = (inherited: NodeJS.ProcessEnv) => buildEnvironment(inherited, 'provider', 'recorder', 2);

it.each([
  'OPENAI_API_KEY',
  'openai_api_key',
  'OPENAI_API_BASE',
  'ANTHROPIC_AUTH_TOKEN',
  'ANTHROPIC_API_URL',
  'GEMINI_API_KEY',
  'GOOGLE_APPLICATION_CREDENTIALS',
  'AZURE_OPENAI_ENDPOINT',
  'AWS_ACCESS_KEY_ID',
  'AWS_BEARER_TOKEN_BEDROCK',
  'HF_TOKEN',
  'OPENAI_KEY_PROD',
  'HF_TOKEN_WRITE',
  'CLARIFAI_PAT',
  'SNOWFLAKE_JWT',
  'LANGFUSE_AUTH',
  'PGPASSWORD',
  'ROUTER_NODE_URL',
  'SECAGG_CONFIG',
  'OTEL_EXPORTER_OTLP_LOGS_ENDPOINT',
  'OTEL_EXPORTER_OTLP_TRACES_HEADERS',
  'OTEL_SDK_DISABLED',
  'METADATA_SERVER_DETECTION',
  'CHECK_SOURCE_TIMEOUT_S',
  'AGNO_TELEMETRY',
  'LANGFUSE_HOST',
  'LANGFUSE_SECRET_KEY',
  'PHOENIX_COLLECTOR_ENDPOINT',
  'TRACELOOP_BASE_URL',
])('does not pass on the value of %s', (name) => {
  expect(Object.values(build({ [name]: 'real' }))).not.toContain('real');
});

it.each([
  'PATH',
  'VIRTUAL_ENV',
  'TIKTOKEN_CACHE_DIR',
  'MAX_TOKENS',
  'TRACELOOP_ENRICH_TOKENS',
  'NODE_OPTIONS',
  'OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT',
  'OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT',
  'TRACELOOP_TRACE_CONTENT',
])('retains %s', (name) => {
  expect(build({ [name]: 'value' })[name]).toBe('value');
});

it('exempts the mocks from a proxy', () => {
  expect(build({ NO_PROXY: '.internal' }).no_proxy).toBe('.internal,127.0.0.1');
});
