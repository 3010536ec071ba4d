// Five organisations with invented CSV files learn their joint histogram of latencies, on a local fleet.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { startRouterNode } from 'secagg';
import { startTrialFleet } from '../federated-averaging/trial-fleet.mjs';
import { LABELS } from './histogram.mjs';

const LOCALES = ['en-US', 'de-DE', 'fr-FR', 'en-IN', 'de-CH'];
const fleet = await startTrialFleet(['a', 'b', 'c', 'd', 'e'], LABELS.length);
const nodes = await Promise.all(
  fleet.configFiles.map((configFile) => startRouterNode({ configFile, port: 0, logLevel: 'error', sendSpreadMs: 0 })),
);

/** The latencies are exponentially distributed, with a median of 832 ms and a 90th percentile of 2,763 ms. */
function contribute(locale, i) {
  const latencies = Array.from({ length: 5000 }, (_, row) => -1200 * Math.log((row + 0.5) / 5000));
  const { format } = new Intl.NumberFormat(locale);
  const directory = dirname(fleet.configFiles[i]);
  const file = join(directory, 'requests.csv');
  writeFileSync(file, ['Request,Latency (ms)', ...latencies.map((ms, row) => `${row},"${format(ms)}"`)].join('\r\n'));
  const args = [join(import.meta.dirname, 'contribute.mjs'), file, 'Latency (ms)', locale];
  const token = readFileSync(join(directory, 'token.key'), 'utf8').trim();
  const env = { ROUTER_NODE_URL: nodes[i].url, ROUTER_NODE_TOKEN: token };
  return promisify(execFile)(process.execPath, args, { env });
}

try {
  await Promise.all(nodes.map((node) => node.waitUntilReady({ timeoutMs: 120_000 })));
  const runs = LOCALES.map(contribute);
  // A contributor prints its first line when its node has stored the counts.
  const submitted = Promise.all(runs.map(({ child }) => once(child.stdout, 'data')));
  const [outputs] = await Promise.all([Promise.all(runs), submitted.then(() => fleet.publishRound())]);
  const included = outputs.filter(({ stdout }) => stdout.includes('rows are included'));
  console.log(`The sum includes ${included.length} files. The first organisation sees:\n${outputs[0].stdout}`);
} finally {
  await Promise.all(nodes.map((node) => node.close()));
  await fleet.close();
}
