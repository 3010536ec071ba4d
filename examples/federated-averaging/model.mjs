// Linear regression on synthetic data.
const TRUE_WEIGHTS = [0.5, -0.3, 0.8, 0.1];
export const LENGTH = TRUE_WEIGHTS.length;

const predict = (model, x) => model.reduce((sum, weight, i) => sum + weight * x[i], 0);
const random = () => 2 * Math.random() - 1;

export const createSamples = (count) =>
  Array.from({ length: count }, () => {
    const x = TRUE_WEIGHTS.map(random);
    return { x, y: predict(TRUE_WEIGHTS, x) + 0.1 * random() };
  });

/** Returns the mean squared error. */
export const getLoss = (model, samples) =>
  samples.reduce((sum, { x, y }) => sum + (predict(model, x) - y) ** 2, 0) / samples.length;

/** Runs one epoch of stochastic gradient descent, and returns the change in the weights. */
export function computeUpdate(model, samples) {
  let local = model;
  for (const { x, y } of samples) {
    const error = predict(local, x) - y;
    local = local.map((weight, i) => weight - 0.015 * error * x[i]);
  }
  return Float32Array.from(local, (weight, i) => weight - model[i]);
}
