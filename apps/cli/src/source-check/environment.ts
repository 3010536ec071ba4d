/** Builds the environment of the owner's command, so that its libraries reach only the mocks by default. */
import { NO_CLOUD_DISCOVERY } from '@secagg/mock-services/cloud-discovery';
import { NO_VENDOR_REQUESTS } from '@secagg/mock-services/vendor-requests';

const DUMMY_KEY = 'sk-secagg-check-source';

/** Gives the command the timeout for its model call, in seconds. */
export const TIMEOUT_VARIABLE = 'CHECK_SOURCE_TIMEOUT_S';

/** Settings that change the content of spans must remain. Windows ignores the case of names, and so do some SDKs. */
const REMOVED = [
  // Credentials.
  /(^|_)((API)?KEYS?|TOKEN|SECRET|CREDENTIALS|PAT|JWT)\d*(_|$)/i,
  /API_KEY|PASSWORD|_AUTH$|^AWS_(?!(DEFAULT_)?REGION$)/i,
  // The addresses of providers and exporters, and the headers that authenticate to them.
  /_(BASE_?URL|API_BASE|API_URL|ENDPOINTS?|HEADERS|DSN|CONNECTION_STRING)$/i,
  /^(LANGFUSE|PHOENIX|OLLAMA|DD|MLFLOW|OPIK)_(.+_)?(HOST|UR[IL])(_OVERRIDE)?$/i,
  /^OTEL_(EXPORTER_|SDK_DISABLED$|(EXPERIMENTAL_)?CONFIG_FILE$)/i,
  // LangChain would export to its default host even without a key.
  /^LANG(CHAIN|SMITH)_TRACING/i,
  /^(ROUTER_NODE|SECAGG)_/i,
];

export function buildEnvironment(
  inherited: NodeJS.ProcessEnv,
  providerUrl: string,
  recorderUrl: string,
  callTimeoutS: number,
): NodeJS.ProcessEnv {
  const retained = Object.entries(inherited).filter(([name]) => !REMOVED.some((pattern) => pattern.test(name)));
  const exempt = inherited.no_proxy || inherited.NO_PROXY;
  const noProxy = exempt === '*' ? exempt : [exempt, '127.0.0.1'].filter(Boolean).join();
  return {
    ...Object.fromEntries(retained),
    ...NO_CLOUD_DISCOVERY,
    ...NO_VENDOR_REQUESTS,
    [TIMEOUT_VARIABLE]: String(callTimeoutS),
    NO_PROXY: noProxy,
    no_proxy: noProxy,
    OPENAI_API_KEY: DUMMY_KEY,
    OPENAI_BASE_URL: `${providerUrl}/v1`,
    ANTHROPIC_API_KEY: DUMMY_KEY,
    ANTHROPIC_BASE_URL: providerUrl,
    // LlamaIndex and LiteLLM read these names.
    OPENAI_API_BASE: `${providerUrl}/v1`,
    ANTHROPIC_API_BASE: providerUrl,
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${recorderUrl}/v1/traces`,
    OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: 'http/protobuf',
    // Without the general endpoint, an exporter of logs or metrics would reach a Collector on the default port.
    OTEL_EXPORTER_OTLP_ENDPOINT: recorderUrl,
    OTEL_EXPORTER_OTLP_PROTOCOL: 'http/protobuf',
    OTEL_TRACES_EXPORTER: 'otlp',
    OTEL_TRACES_SAMPLER: 'always_on',
    OTEL_METRICS_EXPORTER: 'none',
    OTEL_LOGS_EXPORTER: 'none',
  };
}
