/**
 * A slow reference implementation of the prediction from other pairs, used to test the fast solver. It builds the full
 * covariance matrix for each combination of standard deviations, and explicitly leaves out each pair in turn.
 */
import { normalDensity } from '@secagg/schema/internal/normal-quantile';
import { normalCdf } from '../src/special';
import { type FromOthers, type PairSums } from '../src/pooling-types';

type Matrix = number[][];
const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const clamp = (low: number, high: number, value: number): number => Math.min(high, Math.max(low, value));

/**
 * Solves A X = B by Gaussian elimination with partial pivoting.
 * @returns X and log |A|.
 */
function solveLinearSystem(a: Matrix, b: Matrix): { x: Matrix; logDeterminant: number } {
  const rows = a.map((row, i) => [...row, ...b[i]]);
  let logDeterminant = 0;
  rows.forEach((_, i) => {
    const pivot = rows.findIndex(
      (row, j) => j >= i && Math.abs(row[i]) === Math.max(...rows.slice(i).map((candidate) => Math.abs(candidate[i]))),
    );
    [rows[i], rows[pivot]] = [rows[pivot], rows[i]];
    logDeterminant += Math.log(Math.abs(rows[i][i]));
    rows[i] = rows[i].map((value) => value / rows[i][i]);
    rows.forEach((row, j) => {
      if (j !== i) rows[j] = row.map((value, k) => value - row[i] * rows[i][k]);
    });
  });
  return { x: rows.map((row) => row.slice(a.length)), logDeterminant };
}

/** Returns the moments of a normal distribution truncated to values of at least 0. */
function truncateNormal(mean: number, variance: number): { mean: number; variance: number } {
  if (variance === 0) return { mean: Math.max(0, mean), variance: 0 };
  const deviation = Math.sqrt(variance);
  const z = mean / deviation;
  if (z < -8) return { mean: -deviation / z, variance: variance / z ** 2 };
  const hazard = normalDensity(z) / normalCdf(z);
  return { mean: mean + deviation * hazard, variance: variance * (1 - z * hazard - hazard ** 2) };
}

function estimateCounts(keys: readonly PairSums[]): { mean: number; variance: number }[] {
  const total = sum(keys.map(({ noisy }) => noisy.count));
  const noise = sum(keys.map(({ noisy }) => noisy.countVariance));
  if (noise === 0) return keys.map(({ noisy }) => truncateNormal(noisy.count, 0));
  const all = truncateNormal(total, noise).mean;
  const shareBy = (name: 'model' | 'task') => {
    const groups = [...new Set(keys.map((key) => key[name]))].map((value) => {
      const of = keys.filter((key) => key[name] === value);
      return {
        value,
        count: sum(of.map((key) => key.noisy.count)),
        noise: sum(of.map((key) => key.noisy.countVariance)),
      };
    });
    const likely = groups.map(
      (group) => truncateNormal(group.count - (group.noise * groups.length) / all, group.noise).mean,
    );
    return new Map(groups.map((group, i) => [group.value, { ...group, share: likely[i] / sum(likely) }]));
  };
  const [models, tasks] = [shareBy('model'), shareBy('task')];
  return keys.map(({ model, task, noisy: { count, countVariance } }) => {
    const of = models.get(model) as { count: number; noise: number; share: number };
    if (of.count < 2 * Math.sqrt(of.noise)) return { mean: 0, variance: 0 };
    const expected = all * of.share * (tasks.get(task)?.share ?? 0);
    const spread = (0.7 * expected) ** 2 + 1e-9;
    const both = spread + countVariance;
    return truncateNormal((count * spread + expected * countVariance) / both, (spread * countVariance) / both);
  });
}

export function denseOthers(keys: readonly PairSums[], prior: { alpha: number; beta: number }): FromOthers[] {
  const counts = estimateCounts(keys);
  const minMass = prior.alpha + prior.beta;
  const centre = prior.alpha / minMass;
  let guess = keys.map(() => 0.6);
  for (let pass = 0; ; pass++) {
    const estimates = keys.map((key, i) => {
      const ofOne = guess[i] * (1 - guess[i]);
      const { sum: successes, count, sumVariance, countVariance, covariance } = key.noisy;
      const excessVariance = sumVariance - covariance + countVariance / 4;
      const variance = excessVariance + counts[i].mean * ofOne + (guess[i] - 0.5) ** 2 * counts[i].variance;
      const noisy = counts[i].mean > 0 ? counts[i].mean / variance : 0;
      const precision = key.count / ofOne + noisy * counts[i].mean;
      const pull = (key.successes - key.count / 2) / ofOne + noisy * (successes - count / 2);
      return { precision, value: precision > 0 ? pull / precision + 0.5 - centre : 0 };
    });
    const mixed = mixture(keys, estimates);
    guess = mixed.map(({ mean }) => clamp(0.1, 0.9, mean + centre));
    if (pass === 0) continue;
    return mixed.map(({ mean, variance, correlation }) => {
      const chance = clamp(0.02, 0.98, mean + centre);
      const mass = clamp(minMass, 1000, (chance * (1 - chance)) / variance - 1);
      return { success: { alpha: chance * mass, beta: (1 - chance) * mass }, correlation: clamp(0, 0.98, correlation) };
    });
  }
}

interface PairEstimate {
  readonly precision: number;
  readonly value: number;
}

/** Returns each pair's leave-one-out moments and its task's correlation, averaged over the grid by likelihood. */
function mixture(keys: readonly PairSums[], estimates: readonly PairEstimate[]) {
  const points = [0.05, 0.12, 0.25].flatMap((model) =>
    [0.03, 0.12, 0.25].flatMap((task) =>
      [0.1, 0.2, 0.3].map((key) => evaluateGridPoint(keys, estimates, { model, task, key })),
    ),
  );
  const highest = Math.max(...points.map(({ log }) => log));
  const total = sum(points.map(({ log }) => Math.exp(log - highest)));
  const kept = points
    .map((point) => ({ ...point, share: Math.exp(point.log - highest) / total }))
    .filter(({ share }) => share >= 0.01);
  const shares = sum(kept.map(({ share }) => share));
  const average = (of: (point: (typeof kept)[number]) => number): number =>
    sum(kept.map((point) => point.share * of(point))) / shares;
  const covariance = (i: number, j: number): number =>
    average(({ all }) => all.covariance[i][j] + all.mean[i] * all.mean[j]) -
    average(({ all }) => all.mean[i]) * average(({ all }) => all.mean[j]);
  return keys.map(({ task }, i) => {
    const mean = average(({ others }) => others[i].mean);
    const variance = average(({ others }) => others[i].variance + others[i].mean ** 2) - mean ** 2;
    const there = [...keys.keys()].filter((j) => keys[j].task === task);
    const pairs = there.flatMap((a) => there.filter((b) => b !== a).map((b) => covariance(a, b)));
    const own = sum(there.map((a) => covariance(a, a))) / there.length;
    return { mean, variance, correlation: pairs.length > 0 ? sum(pairs) / pairs.length / own : 0 };
  });
}

function evaluateGridPoint(
  keys: readonly PairSums[],
  estimates: readonly PairEstimate[],
  spread: { model: number; task: number; key: number },
) {
  const before = keys.map((a) =>
    keys.map(
      (b) =>
        0.04 +
        (a.model === b.model ? spread.model ** 2 : 0) +
        (a.task === b.task ? spread.task ** 2 : 0) +
        (a === b ? spread.key ** 2 : 0),
    ),
  );
  const after = (observed: readonly number[]) => {
    if (observed.length === 0) return { log: 0, mean: keys.map(() => 0), covariance: before };
    const matrix = observed.map((i) => observed.map((j) => before[i][j] + (i === j ? 1 / estimates[i].precision : 0)));
    const { x, logDeterminant } = solveLinearSystem(
      matrix,
      observed.map((i) => [estimates[i].value, ...before[i]]),
    );
    const mean = keys.map((_, k) => sum(observed.map((i, at) => before[k][i] * x[at][0])));
    const covariance = keys.map((_, k) =>
      keys.map((__, l) => before[k][l] - sum(observed.map((i, at) => before[k][i] * x[at][l + 1]))),
    );
    // The log-likelihood of the evidence, up to a constant shared by all grid points.
    const log = -0.5 * (logDeterminant + sum(observed.map((i, at) => estimates[i].value * x[at][0])));
    return { log, mean, covariance };
  };
  const informed = [...keys.keys()].filter((i) => estimates[i].precision > 0);
  const all = after(informed);
  const others = keys.map((_, k) => {
    const { mean, covariance } = after(informed.filter((i) => i !== k));
    return { mean: mean[k], variance: covariance[k][k] };
  });
  return { log: all.log + Math.log(spread.key ** 2), all, others };
}
