/**
 * Gives the gateway and the other members the same mix of tasks and rounds, with the Mantel–Haenszel weights of a
 * difference (Greenland and Robins, Biometrics 41, 1985). docs/design/adr/0177 explains how the noise affects them.
 */
import { type FieldSpec } from '@secagg/schema';
import { getDenominator } from '@secagg/schema/internal/layout/fields';
import { findHistogram, readKnotCounts, selectKnots, sumKnots } from '@secagg/schema/internal/layout/histogram';
import { type SpanStarts } from '@secagg/schema/internal/layout/spans';
import { findMeasure, type MeasureName } from '@secagg/schema/internal/signal/measures';

/**
 * A stratum's requests count as at least this many of their standard errors. The noise of a smaller divisor would
 * bias the success rate, whose denominator has the same noise. Both sides share the divisor, so their mixes stay equal.
 */
const MIN_REQUEST_ERRORS = 30;

type SideName = 'own' | 'others';

/** One model–task pair in one round. */
export interface Stratum {
  readonly round: number;
  readonly task: string;
  /** Present if the round carried any of the pair's values. */
  readonly spans?: SpanStarts | undefined;
  readonly own: Float64Array;
  readonly others: Float64Array;
  /** The variance of the noise on each element of `others`. */
  readonly noiseVariance: number;
}

export interface Totals {
  readonly sums: Float64Array;
  readonly noiseVariance: number;
}

export interface CommonMix extends Readonly<Record<SideName, Totals>> {
  /** The standard error that the noise of the weights adds to the gateway's mean. */
  readonly weightError: number;
}

/** The values of one measure. */
interface Tally {
  readonly count: number;
  readonly sum: number;
  readonly countVariance: number;
}

type StratumTally = Readonly<Record<SideName, Tally> & { requests: number }>;
type ReadTally = (sums: Float64Array, noiseVariance: number) => Tally;

const sumBy = <Item>(items: readonly Item[], getTerm: (item: Item, index: number) => number): number =>
  items.reduce((sum, item, index) => sum + getTerm(item, index), 0);

/** Adds one side of at least one stratum. By default, every request has the same weight. */
export function addStrata(strata: readonly Stratum[], side: SideName, weights?: readonly number[]): Totals {
  const sums = new Float64Array(strata[0].own.length);
  let noiseVariance = 0;
  for (const [i, stratum] of strata.entries()) {
    const weight = weights?.[i] ?? 1;
    const units = stratum[side];
    for (let f = 0; f < sums.length; f++) sums[f] += weight * units[f];
    if (side === 'others') noiseVariance += weight ** 2 * stratum.noiseVariance;
  }
  // The decoder accepts only integers.
  return { sums: sums.map(Math.round), noiseVariance };
}

/**
 * Weights each side of a stratum by the other side's count of the measure, divided by the requests of both sides. A
 * noisy count is only a factor, and may be negative. Clamping it, or omitting small counts, would bias the difference.
 * @returns undefined if the sides have no values in common
 */
export function computeCommonMix(
  allStrata: readonly Stratum[],
  fields: readonly FieldSpec[],
  measure: MeasureName,
): CommonMix | undefined {
  const read = createHistogramReader(allStrata, fields, measure) ?? createLinearReader(fields, measure);
  if (!read) return undefined;
  const strata = allStrata.filter(({ own }) => read(own, 0).count > 0);
  const tallies = strata.map(({ own, others, noiseVariance }): StratumTally => ({
    own: read(own, 0),
    others: read(others, noiseVariance),
    // The first field counts the requests.
    requests: Math.max(own[0] + others[0], own[0], MIN_REQUEST_ERRORS * Math.sqrt(noiseVariance)) / fields[0].scale,
  }));
  // Both sides have this weighted count.
  const total = sumBy(tallies, ({ own, others, requests }) => (own.count * others.count) / requests);
  if (total <= 0) return undefined;

  const weighSide = (side: SideName, opposite: SideName): Totals => {
    const weights = tallies.map((tally) => tally[opposite].count / tally.requests);
    // Dividing by the mean weight leaves the values unchanged. It turns the count into Kish's effective sample size,
    // from which the decoder derives the sampling error. Only noise can put a mean below the smallest weight.
    const meanWeight = sumBy(tallies, (tally, i) => weights[i] ** 2 * tally[side].count) / total;
    const divisor = Math.max(meanWeight, Math.min(...weights));
    const scaled = weights.map((weight) => weight / divisor);
    return addStrata(strata, side, scaled);
  };
  return {
    own: weighSide('own', 'others'),
    others: weighSide('others', 'own'),
    weightError: computeWeightError(tallies, total),
  };
}

function computeWeightError(tallies: readonly StratumTally[], total: number): number {
  const ownMean = sumBy(tallies, ({ own, others, requests }) => (own.sum * others.count) / requests) / total;
  // By the delta method, an error in a weight moves the mean in proportion to the stratum's distance from it.
  const weightVariance = sumBy(
    tallies,
    ({ own, others, requests }) => others.countVariance * ((own.sum - ownMean * own.count) / (requests * total)) ** 2,
  );
  return Math.sqrt(weightVariance);
}

function createHistogramReader(
  strata: readonly Stratum[],
  fields: readonly FieldSpec[],
  measure: MeasureName,
): ReadTally | undefined {
  const histogram = findHistogram(fields, measure);
  if (!histogram) return undefined;
  const { knots, scale } = histogram;
  const select = ({ sums, noiseVariance }: Totals): boolean[] =>
    selectKnots(readKnotCounts(histogram, sums, 0), Math.sqrt(noiseVariance) / scale);
  const own = select(addStrata(strata, 'own'));
  const others = select(addStrata(strata, 'others'));
  // A knot that neither side uses in any stratum would add only noise.
  const used = knots.map((_, i) => own[i] || others[i]);
  return (sums, noiseVariance) => sumKnots(knots, readKnotCounts(histogram, sums, 0), noiseVariance / scale ** 2, used);
}

function createLinearReader(fields: readonly FieldSpec[], measure: MeasureName): ReadTally | undefined {
  const sumOffset = fields.findIndex(({ name }) => name === measure);
  const summed = findMeasure(measure);
  if (!summed || sumOffset < 0) return undefined;
  const countOffset = fields.findIndex(({ name }) => name === getDenominator(summed.name, fields));
  const { scale, centre_units: centre } = fields[sumOffset];
  const countScale = fields[countOffset].scale;
  return (sums, noiseVariance) => ({
    count: sums[countOffset] / countScale,
    sum: (sums[sumOffset] + (centre * sums[countOffset]) / countScale) / scale,
    countVariance: noiseVariance / countScale ** 2,
  });
}
