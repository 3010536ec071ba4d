// One participant. Its samples and its gradients stay in this process, which also runs its node.
import { sumClippedExamples } from '@secagg/client';
import { startRouterNode } from 'secagg';
import { computeGradient, createSamples, LENGTH } from './model.mjs';

process.on('disconnect', () => process.exit());
const node = await startRouterNode({ configFile: process.argv[2], port: 0, logLevel: 'error', sendSpreadMs: 0 });
await node.waitUntilReady({ timeoutMs: 120_000 });

const SAMPLES = 1000;
// Each sample adds this weight to an extra element, so the sum states how many samples it includes.
const COUNT_WEIGHT = 0.2;
const samples = createSamples(SAMPLES);
let state = { model: new Array(LENGTH).fill(0), after: 0 };
for (;;) {
  const { model, after } = state;
  const gradients = samples.map((sample) => computeGradient(model, sample));
  const clipped = sumClippedExamples(gradients, { length: LENGTH, l2Bound: Math.sqrt(1 - COUNT_WEIGHT ** 2) });
  // `node.vectors.aggregate` combines the two calls below. Here, the parent starts the round in between.
  await node.vectors.submit([...clipped, COUNT_WEIGHT * SAMPLES], { after, exampleBound: 1 });
  process.send(state);
  const { sum, round, participants } = await node.vectors.result({ after, waitMs: Infinity });
  // A node whose trainer was late contributes zeros, so divide by the count, and ignore a round without samples.
  const count = sum[LENGTH] / COUNT_WEIGHT;
  const rate = count > SAMPLES / 2 ? 3 / count : 0;
  state = { model: model.map((weight, i) => weight - rate * sum[i]), after: round, participants };
}
