/**
 * Weighs rounds by their traffic and by their age.
 *
 * Every round has noise, however few requests it contains, so adding an idle round to a busy one would add only noise.
 * A round's weight depends on the average count of all its pairs, and is the same for each of them.
 */
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { type CarriedValue } from '@secagg/schema/internal/layout/spans';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type ResultRound, type RoundEvidence, type SummedRound } from './evidence';
import { sum } from './helpers';
import { type PriorOptions } from './prior';
import { truncateAtZero } from './special';

/** The weight of a round relative to other rounds. It applies to all model–task pairs. */
export interface RoundWeight {
  /** Estimated number of requests per pair, averaged over the catalogue. */
  readonly requests: number;
  /** 1 for a round without noise, and close to 0 for an idle round whose sums are pure noise. */
  readonly weight: number;
}
export type RoundWeights = ReadonlyMap<RoundEvidence, RoundWeight>;

/** A round's noisy count, averaged over its pairs. */
interface Volume {
  readonly mean: number;
  /** The noise variance of `mean`. */
  readonly variance: number;
  /** The noise variance of a single pair's count. */
  readonly countVariance: number;
}

/**
 * Returns the weight of an observation after exponential decay. A negative age, caused by clock skew, has full weight.
 */
export const weighAge = (ageMs: number, { half_life_hours }: Pick<PriorOptions, 'half_life_hours'>): number =>
  2 ** -(Math.max(0, ageMs) / (half_life_hours * HOUR_MS));

/** Returns how much further back than the round's period a pair's value reaches. It is 0 unless the value was carried. */
export function getCarriedMs({ period, spans }: RoundEvidence, key: string, value: CarriedValue): number {
  const startMs = spans?.[key]?.[value];
  return period && startMs !== undefined ? period.startMs - startMs : 0;
}

/** Returns a value's age. A longer span raises the mean age of its requests by half of the additional time. */
export const getValueAge = (round: RoundEvidence, key: string, value: CarriedValue, nowMs: number): number =>
  Math.max(0, nowMs - round.timeMs) + getCarriedMs(round, key, value) / 2;

/** The totals of other cohorts are weighed separately, because their volume is unrelated to that of this cluster. */
export function weighRounds(rounds: readonly RoundEvidence[]): RoundWeights {
  const ownCluster = rounds.filter(({ cluster }) => cluster !== TOTALS);
  const otherCohorts = rounds.filter(({ cluster }) => cluster === TOTALS);
  return new Map([...weighSimilarRounds(ownCluster), ...weighSimilarRounds(otherCohorts)]);
}

/**
 * Shrinks each of k rounds' volumes towards their mean, unless they differ by more than their noise explains (an
 * empirical Bayes estimate). For a volume y with the noise variance v, and the variance τ² between the true volumes:
 *
 *     reliability = τ² / (τ² + v)
 *     requests    ~ N(reliability × y + (1 - reliability) × mean, reliability × v + (1 - reliability) × v / k)
 *     weight      = requests / (requests + noise variance of one count)
 *
 * The distribution of `requests` is truncated at zero, and its mean is used.
 */
function weighSimilarRounds(rounds: readonly RoundEvidence[]): [RoundEvidence, RoundWeight][] {
  const volumes = rounds.map(({ source }) => (source.kind === 'result' ? measureResult(source) : measureSums(source)));
  const overallMean = sum(volumes.map(({ mean }) => mean)) / rounds.length;
  const excessSquares = volumes.map(({ mean, variance }) => (mean - overallMean) ** 2 - variance);
  const varianceBetween = Math.max(0, sum(excessSquares) / rounds.length);
  return volumes.map(({ mean, variance, countVariance }, i) => {
    if (countVariance === 0) return [rounds[i], { requests: Math.max(mean, 1e-9), weight: 1 }];
    const reliability = varianceBetween / (varianceBetween + variance);
    const shrunkMean = reliability * mean + (1 - reliability) * overallMean;
    const shrunkVariance = reliability * variance + ((1 - reliability) * variance) / rounds.length;
    const requests = truncateAtZero(shrunkMean, Math.sqrt(shrunkVariance)).mean;
    return [rounds[i], { requests, weight: requests / (requests + countVariance) }];
  });
}

/** A withheld pair counts as a pair without requests. */
function measureResult({ signals, withheld, noise = 0 }: ResultRound): Volume {
  const counts = Object.values(signals).map((signal) => signal.total_samples);
  const withheldPairs = withheld.filter(({ measure }) => measure === undefined).length;
  return averageOverPairs(sum(counts), counts.length + withheldPairs, noise ** 2);
}

/** Closed pairs and the router's own requests are omitted. */
function measureSums({ layout, sums, own, noiseVariance, noiseByKey }: SummedRound): Volume {
  const samplesOffset = layout.fields.findIndex(({ name }) => name === 'samples');
  const { scale } = layout.fields[samplesOffset];
  let requests = 0;
  let openPairs = 0;
  let totalNoise = 0;
  for (let index = 0; index < layout.keys.length; index++) {
    if (isClosed(layout, sums, index)) continue;
    const position = index * layout.fields.length + samplesOffset;
    requests += (sums[position] - (own?.[position] ?? 0)) / scale;
    totalNoise += noiseByKey?.[index] ?? 0;
    openPairs += 1;
  }
  const averageNoise = totalNoise > 0 ? totalNoise / openPairs : noiseVariance;
  return averageOverPairs(requests, openPairs, averageNoise / (scale * scale));
}

function averageOverPairs(requests: number, pairs: number, countVariance: number): Volume {
  // A total from other cohorts may have no pairs in common with this catalogue.
  const divisor = Math.max(1, pairs);
  return { mean: requests / divisor, variance: countVariance / divisor, countVariance };
}
