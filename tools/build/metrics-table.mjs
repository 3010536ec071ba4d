/**
 * Generates the list of metrics in docs/reference/monitoring.md from the metrics library. Run it with `npm run
 * metrics`.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { root } from './declarations.mjs';
import { sections, writePart } from './document-table.mjs';

/** Bundles and imports the metrics library. The bundle is written inside the workspace so that its imports resolve. */
async function library() {
  const directory = mkdtempSync(join(root, 'node_modules/.secagg-metrics-'));
  const outfile = join(directory, 'metrics.mjs');
  try {
    await build({
      entryPoints: [join(root, 'libs/metrics/src/index.ts')],
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      packages: 'external',
      tsconfig: join(root, 'tsconfig.base.json'),
    });
    return await import(pathToFileURL(outfile).href);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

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
  const { createMetrics, createParentMetrics } = await library();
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
  const [deprecated, current] = [true, false].map((is) =>
    metrics.filter(({ help }) => help.startsWith('Deprecated') === is),
  );
  const former = deprecated.map(({ name }) => `\`${name}\``).join(', ');
  return (
    `${sections(TITLES, current, (own) => own.map(formatItem).join('\n'))}\n\n` +
    `These deprecated names lack the \`_total\` suffix of their replacements: ${former}.`
  );
}

await writePart({ name: 'metrics', what: 'all metrics', page: 'docs/reference/monitoring.md', text });
