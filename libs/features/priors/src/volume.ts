/**
 * Estimates how many requests a model–task pair has per round.
 *
 * With a true rate λ, a round's count is about normal with the variance `noise + λ`, which adds the Poisson variance of
 * the requests to the noise. A withheld count reveals only that it was below a threshold, so it is a censored
 * observation (Tobin, Econometrica 26, 1958). The prior is flat, and each round's term is weighted by its age:
 *
 *     measured count y:      -((y - λ)² / (noise + λ) + log(noise + λ)) / 2
 *     count below a limit:   log Φ((limit - λ) / sqrt(noise + λ))
 */
import { type WeightedCell } from './round-pooling';
import { getCarriedMs } from './round-weights';
import { logNormalCdf, type Moments, computeMoments } from './special';

/** The sufficient statistics of the measured counts that have the same noise variance. */
interface MeasuredGroup {
  readonly noise: number;
  weight: number;
  mean: number;
  /** The weighted sum of squared distances from the mean. */
  squares: number;
}

/** Returns the posterior of the number of requests per round, or undefined if no round has evidence. */
export function estimateVolume(key: string, cells: readonly WeightedCell[]): Moments | undefined {
  const groups = new Map<number, MeasuredGroup>();
  const censored: { below: number; noise: number; weight: number }[] = [];
  // The integration ends about ten standard deviations above the highest count.
  let maxRate = 10;
  for (const { cell, round, ageWeight: weight } of cells) {
    if (cell.kind === 'censored') {
      censored.push({ below: cell.below, noise: cell.variance, weight });
      maxRate = Math.max(maxRate, cell.below + 10 * Math.sqrt(cell.variance));
    } else if (cell.kind === 'measured') {
      // A carried count covers several periods.
      const periodMs = round.period ? Math.max(1, round.period.endMs - round.period.startMs) : 1;
      const periods = 1 + getCarriedMs(round, key, 'requests') / periodMs;
      const [value, noise] = [cell.samples.value / periods, cell.samples.variance / periods ** 2];
      const group = groups.get(noise) ?? { noise, weight: 0, mean: 0, squares: 0 };
      groups.set(noise, group);
      addCount(group, value, weight);
      maxRate = Math.max(maxRate, value + 10 * Math.sqrt(noise + value ** 2 * 0.01));
    }
  }
  if (groups.size === 0 && censored.length === 0) return undefined;
  const measured = [...groups.values()];
  const logDensity = (rate: number): number => {
    let total = 0;
    for (const { noise, weight, mean, squares } of measured)
      total -= 0.5 * ((squares + weight * (mean - rate) ** 2) / (noise + rate) + weight * Math.log(noise + rate));
    for (const { below, noise, weight } of censored)
      total += weight * logNormalCdf((below - rate) / Math.sqrt(noise + rate));
    return total;
  };
  return computeMoments(logDensity, 0, maxRate);
}

/** Updates the mean and the squares in one pass, without cancellation. */
function addCount(group: MeasuredGroup, value: number, weight: number): void {
  if (weight === 0) return;
  const distance = value - group.mean;
  const step = (weight / (group.weight + weight)) * distance;
  group.squares += group.weight * distance * step;
  group.mean += step;
  group.weight += weight;
}
