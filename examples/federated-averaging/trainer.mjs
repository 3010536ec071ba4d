// One participant. Its samples and its updates stay in this process, which also runs its node.
import { startRouterNode } from 'secagg';
import { computeUpdate, createSamples, LENGTH } from './model.mjs';

process.on('disconnect', () => process.exit());
// These limits allow the trial fleet's large epsilon. With its default limits, a node declines such rounds.
const limits = { maxRoundRho: 400, budgetRho: 4000 };
const settings = { configFile: process.argv[2], port: 0, logLevel: 'error', sendSpreadMs: 0 };
const node = await startRouterNode({ ...settings, ...limits });
await node.waitUntilReady({ timeoutMs: 120_000 });

const samples = createSamples(200);
let state = { model: new Array(LENGTH).fill(0), after: 0 };
for (;;) {
  const { model, after } = state;
  // `node.vectors.aggregate` combines these two calls. Here, the parent starts the round in between.
  await node.vectors.submit(computeUpdate(model, samples), { after });
  process.send(state);
  const { mean, round, participants } = await node.vectors.result({ after, waitMs: Infinity });
  state = { model: model.map((weight, i) => weight + mean[i]), after: round, participants };
}
