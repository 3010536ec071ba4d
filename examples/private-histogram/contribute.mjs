// One organisation submits the histogram of a CSV column to its node, and prints the histogram of all organisations.
// Set ROUTER_NODE_URL, and ROUTER_NODE_TOKEN if the node has a token.
import { RouterNodeClient } from '@secagg/client';
import { countValues, describeQuantile, LABELS } from './histogram.mjs';
import { readColumn } from './read-column.mjs';

const [file, column, locale] = process.argv.slice(2);
const { ROUTER_NODE_URL: url = 'http://127.0.0.1:8500', ROUTER_NODE_TOKEN: token } = process.env;
const node = new RouterNodeClient({ url, token });
try {
  if (!locale) throw new Error('usage: node contribute.mjs FILE COLUMN LOCALE, with a locale such as en-US or de-DE');
  const { values, empty } = readColumn(file, column, locale.replace('_', '-'));
  const { after, clipped } = await node.submitVector(countValues(values), { exampleBound: 1 });
  console.log(`submitted ${values.length} rows, and skipped ${empty} without a value`);
  if (clipped) console.log('your counts are scaled down; ask the operator to raise --max-examples');

  let result;
  while (!result) result = await node.vectorResult({ after, waitMs: 25_000 });
  const { sum, standard_error: error, participants, included, privacy } = result;
  const guarantee = privacy.epsilon === null ? 'without noise' : `at epsilon ${privacy.epsilon.toFixed(2)}`;
  console.log(`${participants} nodes took part ${guarantee}, and your rows are ${included ? 'included' : 'MISSING'}`);
  console.log(`each count has a standard error of ${error.sum.toFixed(1)}`);
  for (const [i, label] of LABELS.entries()) console.log(`${label.padStart(16)}: ${Math.round(sum[i])}`);
  for (const percent of [50, 90, 95]) console.log(`p${percent}: ${describeQuantile(sum, percent / 100, error.sum)}`);
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
} finally {
  await node.close();
}
