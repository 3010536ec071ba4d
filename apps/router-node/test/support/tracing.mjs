/**
 * Sets up OpenTelemetry for the applications in this directory. If `SDK_DIRECTORY` is set, the libraries come from that
 * installation of .ci/previous-sdks instead of the workspace.
 */
import { createRequire } from 'node:module';

const directory = process.env.SDK_DIRECTORY;
export const load = createRequire(directory ? `${directory}/package.json` : import.meta.url);

function startVersion2(exporter, batchOptions) {
  const { BatchSpanProcessor, NodeTracerProvider } = load('@opentelemetry/sdk-trace-node');
  const provider = new NodeTracerProvider({ spanProcessors: [new BatchSpanProcessor(exporter, batchOptions)] });
  provider.register();
  return provider;
}

function startVersion3(exporter, batchOptions) {
  const { context, trace } = load('@opentelemetry/api');
  const { AsyncLocalStorageContextManager } = load('@opentelemetry/context-async-hooks');
  const { BatchSpanProcessor, TracerProvider } = load('@opentelemetry/sdk-trace');
  const provider = new TracerProvider({ spanProcessors: [new BatchSpanProcessor({ exporter, ...batchOptions })] });
  context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  trace.setGlobalTracerProvider(provider);
  return provider;
}

/** Registers a global tracer provider that exports `protobuf` or `json`, and returns it. */
export function startTracing(encoding, exporterOptions, batchOptions) {
  const { OTLPTraceExporter } = load(`@opentelemetry/exporter-trace-otlp-${encoding === 'json' ? 'http' : 'proto'}`);
  return (directory ? startVersion2 : startVersion3)(new OTLPTraceExporter(exporterOptions), batchOptions);
}
