/**
 * The likelihood of a mean x, given a noisy sum S and a noisy count N. Integrating out the true count under a flat
 * prior gives the normal density of S - x N, with the variance var(S) - 2 x cov(S, N) + x^2 var(N). This is Fieller's
 * pivot (JRSS B 16, 1954), which, unlike S / N, remains valid if N is small relative to its noise. The density is
 * multiplied by the probability that the count is not negative.
 */
import { DEFAULT_WITHHOLD_BELOW, keyIndex, type RoundLayout, type Withheld } from '@secagg/schema';
import { getDenominator, HOUR_MS, isClosed, isPlaceholder } from '@secagg/schema/internal';
import {
  type CellEvidence,
  type Measure,
  type MeasuredCell,
  MEASURES,
  type NoisyRatio,
  type ResultRound,
  type RoundEvidence,
  type Summary,
  type SummedRound,
  TOTALS,
} from './evidence';
import { type PriorOptions } from './prior';
import { truncateAtZero, logNormalCdf } from './special';

/** Returns whether a ratio has no noise, so that it is exact apart from rounding. */
export const isExact = ({ sumVariance, countVariance }: NoisyRatio): boolean =>
  sumVariance === 0 && countVariance === 0;

/**
 * Adds the noise-free rounds to the router's own requests. Also returns the log-likelihood function of the mean for the
 * remaining, noisy rounds.
 */
export function combineEvidence(own: Pick<Summary, 'count' | 'sum'>, rounds: readonly NoisyRatio[]) {
  let { count, sum } = own;
  const noisy: NoisyTerm[] = [];
  for (const ratio of rounds) {
    if (isExact(ratio)) {
      count += ratio.count;
      sum += ratio.sum;
    } else {
      const requests = truncateAtZero(ratio.count, Math.sqrt(ratio.countVariance)).mean;
      noisy.push({ ratio, requests, logNone: noiseOnlyLogLikelihood(ratio) });
    }
  }
  const logNoise = (mean: number, variance: number): number => {
    let total = 0;
    for (const term of noisy) total += noisyLogLikelihood(term, mean, variance);
    return total;
  };
  return { count, sum, isExact: noisy.length === 0, logNoise };
}

/** A noisy ratio with the parts of its likelihood that do not depend on the mean. */
interface NoisyTerm {
  readonly ratio: NoisyRatio;
  /** The expected number of requests, given that it is not negative. */
  readonly requests: number;
  readonly logNone: number;
}

/**
 * Prior weight of a request count of exactly zero, added to a flat prior on positive counts. It equals the flat prior's
 * mass over this many standard deviations of the noise. Without it, pure noise would be mistaken for evidence about the
 * mean.
 */
const ZERO_COUNT_WEIGHT = 4;

/**
 * Returns the log-likelihood of a mean, with the unknown request count integrated out.
 * @param variance The variance of a single request at this mean.
 */
function noisyLogLikelihood({ ratio, requests, logNone }: NoisyTerm, mean: number, variance: number): number {
  const { sum, count, countVariance, covariance } = ratio;
  const sumVariance = ratio.sumVariance + requests * variance;
  const spread = sumVariance - 2 * mean * covariance + mean * mean * countVariance;
  const off = sum - mean * count;
  const atMean = -0.5 * ((off * off) / spread + Math.log(2 * Math.PI * spread));
  const determinant = sumVariance * countVariance - covariance * covariance;
  if (!(determinant > 0)) return atMean;
  const likelyCount =
    (mean * (countVariance * sum - covariance * count) + (sumVariance * count - covariance * sum)) / spread;
  const some = atMean + logNormalCdf(likelyCount / Math.sqrt(determinant / spread));
  return logSum(some, logNone);
}

/** Returns the log-likelihood that the sums are pure noise, which does not depend on the mean. */
function noiseOnlyLogLikelihood({ sum, count, sumVariance, countVariance, covariance }: NoisyRatio): number {
  const determinant = sumVariance * countVariance - covariance * covariance;
  if (!(determinant > 0)) return -Infinity;
  const distance =
    (countVariance * sum * sum - 2 * covariance * sum * count + sumVariance * count * count) / determinant;
  return (
    Math.log(ZERO_COUNT_WEIGHT * Math.sqrt(countVariance)) -
    Math.log(2 * Math.PI * Math.sqrt(determinant)) -
    0.5 * distance
  );
}

function logSum(a: number, b: number): number {
  const high = Math.max(a, b);
  // A term that is smaller by a factor of e^40 is lost in rounding.
  if (high === -Infinity || Math.abs(a - b) > 40) return high;
  return high + Math.log1p(Math.exp(Math.min(a, b) - high));
}

const getFieldName = (measure: Measure) => (measure === 'success' ? 'successes' : measure);

/**
 * Returns a function that reads one measure from the sums by catalogue index, or undefined if the round lacks the
 * measure. The caller must skip closed pairs.
 */
export function createReader(
  { layout: { fields }, sums, own, noiseVariance, noiseByKey }: SummedRound,
  measure: Measure,
): ((index: number) => NoisyRatio) | undefined {
  const at = fields.findIndex(({ name }) => name === getFieldName(measure));
  const denominator = getDenominator(getFieldName(measure), fields);
  const countAt = fields.findIndex(({ name }) => name === denominator);
  if (at < 0 || countAt < 0) return undefined;
  const { scale, centre_units } = fields[at];
  const countScale = fields[countAt].scale;
  const centre = centre_units / scale;
  return (index) => {
    const variance = noiseByKey?.[index] ?? noiseVariance;
    const countVariance = variance / (countScale * countScale);
    const sumVariance = variance / (scale * scale) + centre * centre * countVariance;
    const covariance = centre * countVariance;
    const from = index * fields.length;
    const units = (offset: number): number => sums[from + offset] - (own?.[from + offset] ?? 0);
    const count = units(countAt) / countScale;
    return { sum: units(at) / scale + centre * count, count, sumVariance, countVariance, covariance };
  };
}

type Readers = readonly { readonly measure: Measure; readonly read: (index: number) => NoisyRatio }[];
const readersByRound = new WeakMap<SummedRound, Readers>();

/** Returns the readers of a round's measures. They are cached because every model–task pair uses them. */
function getReaders(round: SummedRound): Readers {
  const cached = readersByRound.get(round);
  if (cached) return cached;
  const readers = MEASURES.flatMap((measure) => {
    const read = createReader(round, measure);
    return read ? [{ measure, read }] : [];
  });
  readersByRound.set(round, readers);
  return readers;
}

/** Extracts one model–task pair from a round's sums. Returns undefined if the pair is closed or not in the catalogue. */
export function readCellFromSums(round: SummedRound, key: string): MeasuredCell | undefined {
  const { layout, sums } = round;
  const index = keyIndex(layout as RoundLayout, key);
  if (index < 0 || isClosed(layout, sums, index)) return undefined;
  const ratios: Partial<Record<Measure, NoisyRatio>> = {};
  for (const { measure, read } of getReaders(round)) ratios[measure] = read(index);
  // Every layout has a successes field, and its denominator is the sample count.
  const { count: value, countVariance: variance } = ratios.success as NoisyRatio;
  const at = layout.fields.findIndex(({ name }) => name === 'samples');
  const published = sums[index * layout.fields.length + at] / layout.fields[at].scale;
  const isWithheld = Math.round(published) < 1 || published < DEFAULT_WITHHOLD_BELOW * Math.sqrt(variance);
  const cell: MeasuredCell = { kind: 'measured', samples: { value, variance }, ratios, isWithheld };
  // Histograms are the last fields of a layout.
  return layout.fields.at(-1)?.name.endsWith('_knot')
    ? { ...cell, histogramStart: index * layout.fields.length }
    : cell;
}

const NAME = {
  success: 'success_rate',
  latency: 'avg_latency',
  quality: 'quality_score',
  cost: 'cost_efficiency',
} as const satisfies Record<Measure, string>;

const withheldByList = new WeakMap<readonly Withheld[], ReadonlyMap<string, Withheld>>();

/** Indexes the pairs that a result withholds entirely, so that looking up every pair takes linear time. */
function indexWithheld(withheld: readonly Withheld[]): ReadonlyMap<string, Withheld> {
  const index =
    withheldByList.get(withheld) ??
    new Map(withheld.filter(({ measure }) => measure === undefined).map((entry) => [entry.key, entry]));
  withheldByList.set(withheld, index);
  return index;
}

/**
 * Converts a published entry back to sums. Results do not include the covariance of sum and count, so it is chosen to
 * reproduce the published variance at the published mean. Optional measures use the entry's sample count, because their
 * own counts are not published. Their standard errors still reflect those counts.
 */
export function readCellFromResult(round: ResultRound, key: string): CellEvidence | undefined {
  const { signals, details, withheld, noise = 0 } = round;
  if (Object.hasOwn(details, key) && Object.hasOwn(signals, key)) {
    const { unclamped, standard_errors: errors } = details[key];
    const own =
      round.own &&
      readCellFromSums({ kind: 'sums', layout: round.own.layout, sums: round.own.vector, noiseVariance: 0 }, key);
    const count = unclamped.total_samples;
    const countVariance = errors.total_samples ** 2;
    const ratios: Partial<Record<Measure, NoisyRatio>> = {};
    for (const [measure, name] of Object.entries(NAME) as [Measure, (typeof NAME)[Measure]][]) {
      const mean = unclamped[name];
      const error = errors[name];
      if (mean === undefined || error === undefined || isPlaceholder(details[key], name)) continue;
      const sent = own?.ratios[measure];
      ratios[measure] = {
        sum: mean * count - (sent?.sum ?? 0),
        count: count - (sent?.count ?? 0),
        sumVariance: (error * count) ** 2 + mean * mean * countVariance,
        countVariance,
        covariance: mean * countVariance,
      };
    }
    const samples = { value: count - (own?.samples.value ?? 0), variance: countVariance };
    return { kind: 'measured', samples, ratios, isWithheld: false };
  }
  const entry = indexWithheld(withheld).get(key);
  if (!entry || entry.reason === 'few_routers') return undefined;
  if (entry.reason !== 'noise' && entry.reason !== 'no_samples') return { kind: 'unknown' };
  return {
    kind: 'censored',
    below: entry.reason === 'noise' ? DEFAULT_WITHHOLD_BELOW * noise : 0.5,
    variance: noise * noise,
  };
}

// Pooling of evidence across rounds. A pair is assumed to have the same share of the requests in every round, so the
// product of the rounds' likelihoods equals the likelihood of one weighted sum. Weighting a log-likelihood by its age
// is a power prior (Ibrahim and Chen, Statistical Science 15, 2000).

/**
 * Cap on the weight of other cohorts in a prior, in requests, because one malicious router there can falsify a total.
 */
const MAX_COHORT_MASS = 20;

/** The weight of a round relative to other rounds. It applies to all model–task pairs. */
export interface RoundWeight {
  /** Estimated number of requests per pair, averaged over the catalogue. */
  readonly requests: number;
  /** 1 for a round without noise, and close to 0 for an idle round whose sums are pure noise. */
  readonly weight: number;
}
export type RoundWeights = ReadonlyMap<RoundEvidence, RoundWeight>;

export const weighRounds = (rounds: readonly RoundEvidence[]): RoundWeights =>
  new Map(
    [false, true].flatMap((isTotal) =>
      weighSimilarRounds(rounds.filter(({ cluster }) => (cluster === TOTALS) === isTotal)),
    ),
  );

function weighSimilarRounds(rounds: readonly RoundEvidence[]): [RoundEvidence, RoundWeight][] {
  const volumes = rounds.map(estimateVolume);
  const average = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;
  const mean = average(volumes.map((volume) => volume.mean));
  // Shrink each round's volume towards the mean, unless the rounds differ by more than their noise explains.
  const between = Math.max(0, average(volumes.map((volume) => (volume.mean - mean) ** 2 - volume.variance)));
  return volumes.map(({ noise, variance, mean: own }, i) => {
    if (noise === 0) return [rounds[i], { requests: Math.max(own, 1e-9), weight: 1 }];
    const trust = between / (between + variance);
    const error = trust * variance + ((1 - trust) * variance) / rounds.length;
    const requests = truncateAtZero(trust * own + (1 - trust) * mean, Math.sqrt(error)).mean;
    return [rounds[i], { requests, weight: requests / (requests + noise) }];
  });
}

/** Returns the mean noisy count per pair, the variance of that mean, and the noise variance of a single count. */
function estimateVolume({ source }: RoundEvidence): { mean: number; variance: number; noise: number } {
  // A total from other cohorts may have no pairs in common with this catalogue.
  const volume = (total: number, keys: number, noise: number) => {
    const divisor = Math.max(1, keys);
    return { mean: total / divisor, variance: noise / divisor, noise };
  };
  if (source.kind === 'result') {
    const counts = Object.values(source.signals).map((signal) => signal.total_samples);
    const withheld = source.withheld.filter(({ measure }) => measure === undefined).length;
    const total = counts.reduce((sum, count) => sum + count, 0);
    return volume(total, counts.length + withheld, (source.noise ?? 0) ** 2);
  }
  const { layout, sums, own, noiseVariance, noiseByKey } = source;
  const samples = layout.fields.findIndex(({ name }) => name === 'samples');
  const { scale } = layout.fields[samples];
  let total = 0;
  let keys = 0;
  let totalNoise = 0;
  for (let k = 0; k < layout.keys.length; k++) {
    if (isClosed(layout, sums, k)) continue;
    const i = k * layout.fields.length + samples;
    total += (sums[i] - (own?.[i] ?? 0)) / scale;
    totalNoise += noiseByKey?.[k] ?? 0;
    keys++;
  }
  return volume(total, keys, (totalNoise > 0 ? totalNoise / keys : noiseVariance) / (scale * scale));
}

const scaleRatio = (of: NoisyRatio, by: number, variances: number): NoisyRatio => ({
  sum: by * of.sum,
  count: by * of.count,
  sumVariance: variances * of.sumVariance,
  countVariance: variances * of.countVariance,
  covariance: variances * of.covariance,
});

/**
 * Returns the weight of an observation after exponential decay. A negative age, caused by clock skew, has full weight.
 */
export const weightAt = (ageMs: number, { half_life_hours }: Pick<PriorOptions, 'half_life_hours'>): number =>
  2 ** -(Math.max(0, ageMs) / (half_life_hours * HOUR_MS));

/** Accumulates one pair's sums across rounds, weighted by each round's weight and age. */
export class Pool {
  private readonly total = { sum: 0, count: 0, sumVariance: 0, countVariance: 0, covariance: 0 };
  private requests = 0;
  private counted = 0;

  add(ratio: NoisyRatio, { requests, weight }: RoundWeight, age: number): void {
    const factor = age * weight;
    const { total } = this;
    total.sum += factor * ratio.sum;
    total.count += factor * ratio.count;
    total.sumVariance += factor * weight * ratio.sumVariance;
    total.countVariance += factor * weight * ratio.countVariance;
    total.covariance += factor * weight * ratio.covariance;
    this.requests += factor * requests;
    this.counted += factor * weight * requests;
  }

  /**
   * The pooled ratio, rescaled to its effective sample size. Outcomes have sampling variance too, so requests from
   * rounds with a low weight count for less.
   */
  get ratio(): NoisyRatio {
    const scale = this.counted > 0 ? this.requests / this.counted : 1;
    return scaleRatio(this.total, scale, scale * scale);
  }
}

export interface WeightedCell {
  readonly cell: CellEvidence;
  readonly round: RoundEvidence;
  readonly use: RoundWeight;
  readonly weight: number;
}

const isClear = ({ count, countVariance }: NoisyRatio): boolean =>
  count >= DEFAULT_WITHHOLD_BELOW * Math.sqrt(countVariance);

/** Returns true if the rounds clearly contain requests, but too few latencies to tell them from noise. */
export function isLatencyWithheld(cells: readonly WeightedCell[]): boolean {
  const isCounted = (measure: Measure): boolean =>
    poolRatios(cells, measure).some((ratio) => ratio.count > 0 && isClear(ratio));
  return !isCounted('latency') && isCounted('success');
}

/**
 * Pools one measure of a pair across rounds into independent pieces of evidence. Rounds with many requests are pooled
 * separately, so that they are not diluted by idle rounds or by other cohorts' totals.
 */
export function poolRatios(cells: readonly WeightedCell[], measure: Measure): NoisyRatio[] {
  const pools = new Map<string, Pool>();
  for (const { cell, round, use, weight } of cells) {
    const ratio = cell.kind === 'measured' ? cell.ratios[measure] : undefined;
    if (!ratio) continue;
    const kind = round.cluster === TOTALS ? TOTALS : isExact(ratio) ? 'exact' : isClear(ratio) ? 'clear' : 'noisy';
    let pool = pools.get(kind);
    if (!pool) pools.set(kind, (pool = new Pool()));
    pool.add(ratio, use, weight);
  }
  return [...pools].map(([kind, { ratio }]) => (kind === TOTALS ? capCohortMass(ratio) : ratio));
}

export function capCohortMass(ratio: NoisyRatio): NoisyRatio {
  const worth = ratio.count > 0 ? ratio.count ** 2 / (ratio.count + ratio.countVariance) : 0;
  const share = worth > MAX_COHORT_MASS ? MAX_COHORT_MASS / worth : 1;
  return scaleRatio(ratio, share, share);
}
