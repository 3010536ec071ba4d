/**
 * Generates the list of metrics in docs/reference/monitoring.md from the metrics library, and the Helm chart's copy of
 * the alert rules. Run it with `npm run metrics`.
 */
import { sections, writeParts } from './document-table.mjs';
import { importSource } from './node-bundle.mjs';

const TITLES = {
  'coordinator, router-node, parent': 'All services',
  'coordinator, router-node': 'Coordinators and nodes',
  coordinator: 'Coordinators only',
  'router-node': 'Nodes only',
  'coordinator, parent': 'Coordinators and parents',
};

/** Only histograms need a type label, because counters are recognisable by their `_total` suffix. */
const formatItem = ({ name, labels, kind, help }) =>
  `- \`${name}${labels.length > 0 ? `{${labels.join(',')}}` : ''}\`${kind === 'histogram' ? ' (histogram)' : ''}: ${help}`;

async function text() {
  const { createMetrics } = await importSource('libs/metrics/src/index.ts');
  const { createParentMetrics } = await importSource('libs/metrics/src/create-metrics.ts');
  const found = new Map();
  const services = {
    coordinator: createMetrics({ app: 'coordinator', processMetrics: false }),
    'router-node': createMetrics({ app: 'router-node', processMetrics: false }),
    parent: createParentMetrics({ processMetrics: false }),
  };
  for (const [app, metrics] of Object.entries(services))
    for (const metric of metrics.describe()) {
      const of = found.get(metric.name)?.of;
      found.set(metric.name, { ...metric, of: of === undefined ? app : `${of}, ${app}` });
    }
  const metrics = [...found.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  const unlisted = metrics.filter(({ of }) => !(of in TITLES));
  if (unlisted.length > 0) throw new Error(`TITLES has no entry for the metrics of: ${unlisted[0].of}`);
  return sections(TITLES, metrics, (own) => own.map(formatItem).join('\n'));
}

// Helm reads only files inside the chart, and a symbolic link does not survive every checkout.
const COPIES = { 'deploy/helm/secagg/files/rules.yml': 'deploy/prometheus/rules.yml' };

await writeParts('metrics', { 'docs/reference/monitoring.md': text }, COPIES);
