// Runs a node inside a Node.js gateway: rank the models, call the first, and report the outcome.
import { startRouterNode } from 'secagg';
import { startTrialFleet } from './trial-fleet.mjs';

const prices = {
  'gpt-4o': { input_usd_per_token: 2.5e-6, output_usd_per_token: 10e-6 },
  'gpt-4o-mini': { input_usd_per_token: 0.15e-6, output_usd_per_token: 0.6e-6 },
};
const models = Object.keys(prices);
const fleet = await startTrialFleet(models);
const node = await startRouterNode({ configFile: fleet.configFile, port: 0, logLevel: 'error' });
try {
  await fleet.approve();
  await node.waitUntilReady();
  for (let request = 0; request < 20; request++) {
    const id = `request-${request}`;
    const ranking = await node.rank({ task: 'code', candidates: models, default_model: 'gpt-4o-mini', prices });
    const model = ranking.best;
    // Call the model here, and measure the outcome.
    await ranking.observe({ id, success: true, latency_s: 1.2 });
    await node.score({ id, quality: model === 'gpt-4o' ? 0.9 : 0.6 });
  }
  const { reports } = await node.status();
  console.log(`the node at ${node.url} accepted ${reports.accepted} observations and scores`);
} finally {
  await node.close();
  await fleet.close();
}
