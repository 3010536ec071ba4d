/** Measures the accuracy that "Train a model" in docs/features/vectors.md states. */
import { canTrain, createTrainingFleet, startTrainingFleet, train } from '../support/training';

jest.setTimeout(1_200_000);

const fleet = createTrainingFleet();
afterAll(() => fleet.close());

(canTrain ? it : it.skip)('trains an accurate classifier in 30 rounds, with epsilon 8', async () => {
  await startTrainingFleet(fleet);
  const { accuracies } = await train(fleet, 30);
  console.log('accuracy on the test set:', ...accuracies);
  expect(accuracies).toHaveLength(1);
  // The noise is fresh in each run. The accuracy has a mean of 0.949 and a standard deviation of 0.007.
  expect(accuracies[0]).toBeGreaterThan(0.905);
  expect((await fleet.status(fleet.ids[0])).privacy?.spent_epsilon).toBeLessThanOrEqual(8);
});
