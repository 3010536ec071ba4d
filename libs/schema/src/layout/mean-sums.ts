/**
 * Reads the sums behind a pair's mean, together with what limits that mean. Served results, priors and alarms all use
 * this reader, so that none of them takes a clipped or a selected value as exact (docs/design/adr/0337).
 */
import { type SignalMeasure } from '../signal/measures';
import { getDenominator } from './fields';
import { type KeyedLayout, THRESHOLD_DEVIATIONS } from './presence';
import { estimateScoreBias } from './selection-bias';

interface SummedPairs {
  readonly layout: KeyedLayout;
  readonly sums: ArrayLike<number>;
  /** The variance of the noise on each coordinate, in squared units. */
  readonly noiseVariance: number;
  /** Replaces `noiseVariance` for each key. */
  readonly noiseByKey?: ArrayLike<number> | undefined;
  /** Replaces `noiseVariance` for each field. */
  readonly fieldVariances?: ArrayLike<number> | undefined;
  /** The number of rounds in a total of cohorts. */
  readonly rounds?: number | undefined;
  /** A contribution that is subtracted from the sums. */
  readonly own?: ArrayLike<number> | undefined;
}

/** A noisy number of values that the routers lowered to the bound. The counts of several rounds can be added. */
export interface ClippedCount {
  readonly count: number;
  readonly variance: number;
}

/** All values are in the units of a signal. The mean is `centre + centredSum / count`. */
export interface MeanSums {
  /** The sum of `value - centre`, whose noise is independent of the noise on the count. */
  readonly centredSum: number;
  readonly centredVariance: number;
  readonly centre: number;
  readonly count: number;
  readonly countVariance: number;
  /** The amount by which `count` is too high because it decided whether the measure opened. Its error is as large. */
  readonly excess: number;
  /** Undefined if the layout does not count clipped values. */
  readonly clipped: ClippedCount | undefined;
}

/** Returns true if so many values were clipped that their mean is only a lower bound. */
export const isLowerBound = (clipped: ClippedCount | undefined): boolean =>
  clipped !== undefined && clipped.count > THRESHOLD_DEVIATIONS * Math.sqrt(clipped.variance);

/**
 * Returns a function that reads the key at an index, or undefined if the layout has no linear field for the measure.
 * The caller must skip closed pairs and measures.
 */
export function createMeanReader(
  source: SummedPairs,
  measure: SignalMeasure['name'],
): ((k: number) => MeanSums) | undefined {
  const { layout, sums, own, noiseVariance, noiseByKey, fieldVariances } = source;
  const { fields } = layout;
  const [sum, count, clipped] = [measure, getDenominator(measure, fields), `${measure}_clipped`].map((name) =>
    fields.findIndex((field) => field.name === name),
  );
  if (sum < 0 || count < 0) return undefined;
  const readValue = (k: number, f: number): number =>
    (sums[k * fields.length + f] - (own?.[k * fields.length + f] ?? 0)) / fields[f].scale;
  const readVariance = (k: number, f: number): number =>
    (fieldVariances?.[f] ?? noiseByKey?.[k] ?? noiseVariance) / (fields[f].scale * fields[f].scale);
  return (k) => ({
    centredSum: readValue(k, sum),
    centredVariance: readVariance(k, sum),
    centre: fields[sum].centre_units / fields[sum].scale,
    count: readValue(k, count),
    countVariance: readVariance(k, count),
    excess: fields[count].as_presence ? estimateScoreBias(layout, source, k) / fields[count].scale : 0,
    clipped: clipped < 0 ? undefined : { count: readValue(k, clipped), variance: readVariance(k, clipped) },
  });
}
