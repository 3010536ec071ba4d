/** Exposes a service's metrics in a registry that belongs to the application. */
import { SecaggError } from '@secagg/schema';
import { createTypeError } from '@secagg/schema/internal/bytes';
import { type Metric, type MetricObjectWithValues, type MetricValueWithName } from 'prom-client';

/** The methods of a prom-client `Registry` that are needed to add metrics to it. */
export interface ApplicationRegistry {
  readonly contentType: string;
  getSingleMetric(name: string): unknown;
  registerMetric(metric: never): void;
  removeSingleMetric(name: string): void;
}

/** Applications commonly have their own `http_request_duration_seconds`, so the shared metric gets a prefix. */
const getPrefix = (name: string): string => (name.startsWith('http_') ? 'secure_agg_' : '');

/**
 * @param refresh Runs once before each scrape, to update the gauges that no event drives.
 * @returns a function that removes the metrics from the registry
 * @throws SecaggError `invalid`, without changing the registry, if it already contains one of the names
 */
export function shareMetrics(
  metrics: ReadonlyMap<string, Metric>,
  registry: ApplicationRegistry,
  refresh: () => unknown = () => undefined,
): () => void {
  if (typeof registry?.registerMetric !== 'function')
    throw createTypeError('registry', 'a prom-client Registry', registry);
  const names = [...metrics.keys()].map((name) => getPrefix(name) + name);
  const conflict = names.find((name) => registry.getSingleMetric(name) !== undefined);
  if (conflict !== undefined)
    throw new SecaggError(
      'invalid',
      `the registry already contains ${conflict}: a registry can contain the metrics of only one service, so give ` +
        "each service its own Registry, or omit the registry and scrape the service's /metrics",
    );
  let refreshing: Promise<unknown> | undefined;
  // A registry collects its metrics concurrently. A failed refresh must not fail the application's whole scrape.
  const refreshOnce = () =>
    (refreshing ??= Promise.resolve()
      .then(refresh)
      .catch(() => undefined)
      .finally(() => (refreshing = undefined)));
  for (const [name, metric] of metrics) registry.registerMetric(createView(name, metric, refreshOnce) as never);
  return () => {
    for (const name of names.splice(0)) registry.removeSingleMetric(name);
  };
}

type MetricSample = MetricValueWithName<string>;
type MetricFamily = MetricObjectWithValues<MetricSample>;

/** Wraps a metric, because a registry can modify its entries and the service still exposes the original itself. */
function createView(name: string, metric: Metric, refresh: () => Promise<unknown>) {
  const prefix = getPrefix(name);
  const { help, type, aggregator, labelNames } = metric as unknown as Record<string, unknown>;
  const view = {
    name: prefix + name,
    help,
    type,
    aggregator,
    labelNames,
    reset: () => metric.reset(),
    async get(): Promise<MetricFamily> {
      await refresh();
      const family = await metric.get();
      const values = (family.values as MetricSample[]).map((value) =>
        value.metricName === undefined ? value : { ...value, metricName: prefix + value.metricName },
      );
      return { ...family, name: view.name, values };
    },
  };
  return view;
}
