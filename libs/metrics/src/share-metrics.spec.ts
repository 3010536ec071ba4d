import { Gauge, Histogram, Registry } from 'prom-client';
import { createMetrics } from './create-metrics';

/** Creates a registry with names that an express application typically has. */
function createRegistry(): Registry {
  const registry = new Registry();
  new Gauge({ name: 'process_start_time_seconds', help: 'default', registers: [registry] });
  new Histogram({ name: 'http_request_duration_seconds', help: 'own', registers: [registry] });
  return registry;
}

describe("with an application's registry", () => {
  it.each([Registry.PROMETHEUS_CONTENT_TYPE, Registry.OPENMETRICS_CONTENT_TYPE])(
    'exposes each family once as %s',
    async (contentType) => {
      const registry = createRegistry();
      registry.setContentType(contentType as never);
      createMetrics({ app: 'coordinator', registry }).messageRefused('bad_signature');
      const text = await registry.metrics();
      const families = text.match(/^# TYPE \w+/gm) ?? [];
      expect(new Set(families).size).toBe(families.length);
      expect(text).toContain('\nfederation_failed_authentications_total 1\n');
    },
  );

  it('rejects a second service and says what to do', () => {
    const registry = createRegistry();
    createMetrics({ app: 'coordinator', registry });
    expect(() => createMetrics({ app: 'router-node', registry })).toThrow('give each service its own Registry');
  });

  it('refreshes the gauges once before each scrape', async () => {
    const registry = createRegistry();
    const metrics = createMetrics({ app: 'coordinator', processMetrics: false });
    let scrapes = 0;
    metrics.addTo(registry, () => metrics.nodesActive((scrapes += 1)));
    await registry.metrics();
    expect(await registry.metrics()).toContain('\nfederation_nodes_active 2\n');
  });
});
