// Trains a linear model across five processes. Each round reveals only the noisy mean of their gradients.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createSamples, getLoss, LENGTH } from './model.mjs';
import { startTrialFleet } from './trial-fleet.mjs';

const fleet = await startTrialFleet(['a', 'b', 'c', 'd', 'e'], LENGTH + 1);
const trainers = fleet.configFiles.map((file) =>
  fork(new URL('./trainer.mjs', import.meta.url), [file]).on('exit', (code) => code && process.exit(code)),
);
/** Waits until every trainer has submitted its next gradient, and returns their states. */
const collectStates = () => Promise.all(trainers.map(async (trainer) => (await once(trainer, 'message'))[0]));
const stop = (trainer) => trainer.kill('SIGKILL') && once(trainer, 'exit');

try {
  const testSamples = createSamples(1000);
  let states = await collectStates();
  const initialLoss = getLoss(states[0].model, testSamples);
  for (let step = 1; step <= 2; step++) {
    if (step === 2) await stop(trainers.pop()); // One trainer drops out, and the round continues without it.
    [states] = await Promise.all([collectStates(), fleet.publishRound()]);
    const { model, participants } = states[0];
    console.log(`step ${step}: ${participants} participants, loss ${getLoss(model, testSamples).toFixed(4)}`);
  }
  const { model, participants } = states[0];
  assert.equal(participants, 4);
  for (const state of states) assert.deepEqual(state.model, model);
  assert.ok(getLoss(model, testSamples) < initialLoss / 5, 'the model did not learn');
  console.log(`the untrained model had a loss of ${initialLoss.toFixed(4)}`);
} finally {
  await Promise.all(trainers.map(stop));
  await fleet.close();
}
