/**
 * The development dependencies that the programs bundle. If a program starts to bundle another package, add it here.
 * Otherwise, the images do not build, and the software bill of materials is incomplete.
 */
export const BUNDLED_PACKAGES = [
  '@opentelemetry/api',
  '@opentelemetry/exporter-trace-otlp-http',
  '@opentelemetry/exporter-trace-otlp-proto',
  '@opentelemetry/resources',
  '@opentelemetry/sdk-trace',
  'kysely',
  'papaparse',
  'preact',
  'uplot',
];
