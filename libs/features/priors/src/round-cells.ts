/**
 * Reads a cell, which is the evidence of one round about one model–task pair. A round is available either as its raw
 * noisy sums or as its published result. Both are converted to noisy ratios, without the router's own requests.
 */
import { type KeyDetails, type RoundLayout, type Withheld } from '@secagg/schema';
import { DEFAULT_WITHHOLD_BELOW, isPlaceholder } from '@secagg/schema/internal/layout/decode';
import { keyIndex } from '@secagg/schema/internal/layout/layout';
import { type ClippedCount, createMeanReader, type MeanSums } from '@secagg/schema/internal/layout/mean-sums';
import { isClosed, isMeasureClosed } from '@secagg/schema/internal/layout/presence';
import {
  type CellEvidence,
  type Measure,
  type MeasuredCell,
  MEASURES,
  type NoisyRatio,
  type ResultRound,
  type SummedRound,
} from './evidence';

/** Reads one measure of the pair at an index of the catalogue. The caller must skip closed pairs and measures. */
type MeasureReader = (index: number) => MeanSums;
type MeasureReaders = readonly { readonly measure: Measure; readonly read: MeasureReader }[];

/** The name under which a result publishes the mean of each measure. */
const PUBLISHED_NAMES = {
  success: 'success_rate',
  latency: 'avg_latency',
  quality: 'quality_score',
  cost: 'cost_efficiency',
} as const satisfies Record<Measure, string>;

const readersByRound = new WeakMap<SummedRound, MeasureReaders>();
const withheldByList = new WeakMap<readonly Withheld[], ReadonlyMap<string, Withheld>>();

/** Returns the reader of one measure, or undefined if the round lacks the measure. */
export const createReader = (round: SummedRound, measure: Measure): MeasureReader | undefined =>
  createMeanReader(round, measure === 'success' ? 'successes' : measure);

/**
 * A round adds up `value - centre`, with noise that is independent of the noise on the count N. Therefore:
 *
 *     S         = centred sum + centre × N
 *     var(S)    = var(centred sum) + centre² var(N)
 *     cov(S, N) = centre × var(N)
 */
export const toRatio = ({ centredSum, centredVariance, centre, count, countVariance }: MeanSums): NoisyRatio => ({
  sum: centredSum + centre * count,
  count,
  sumVariance: centredVariance + centre * centre * countVariance,
  countVariance,
  covariance: centre * countVariance,
});

/** Returns the readers of a round's measures. They are cached because every model–task pair uses them. */
function getReaders(round: SummedRound): MeasureReaders {
  const cached = readersByRound.get(round);
  if (cached) return cached;
  const readers = MEASURES.flatMap((measure) => {
    const read = createReader(round, measure);
    return read ? [{ measure, read }] : [];
  });
  readersByRound.set(round, readers);
  return readers;
}

/**
 * Extracts one model–task pair from a round's sums. Returns undefined if the pair is closed or not in the catalogue.
 */
export function readCellFromSums(round: SummedRound, key: string): MeasuredCell | undefined {
  const { layout, sums } = round;
  const index = keyIndex(layout as RoundLayout, key);
  if (index < 0 || isClosed(layout, sums, index)) return undefined;
  const ratios: Partial<Record<Measure, NoisyRatio>> = {};
  let clipped: Partial<Record<Measure, ClippedCount>> | undefined;
  for (const { measure, read } of getReaders(round)) {
    if (isMeasureClosed(layout, sums, index, measure)) continue;
    const mean = read(index);
    ratios[measure] = toRatio(mean);
    if (mean.clipped) (clipped ??= {})[measure] = mean.clipped;
  }
  // Every layout has a successes field, and its denominator is the sample count.
  const { count, countVariance } = ratios.success as NoisyRatio;

  // The published count decides whether a pair is withheld. Unlike `count`, it includes the router's own requests.
  const start = index * layout.fields.length;
  const samplesOffset = layout.fields.findIndex(({ name }) => name === 'samples');
  const published = sums[start + samplesOffset] / layout.fields[samplesOffset].scale;
  const isWithheld = Math.round(published) < 1 || published < DEFAULT_WITHHOLD_BELOW * Math.sqrt(countVariance);

  const samples = { value: count, variance: countVariance };
  const cell: MeasuredCell = { kind: 'measured', samples, ratios, isWithheld, ...(clipped && { clipped }) };
  const hasHistogram = layout.fields.some(({ name }) => name.endsWith('_knot'));
  return hasHistogram ? { ...cell, histogramStart: start } : cell;
}

/** Extracts one model–task pair from a result. Returns undefined if the pair is closed or not in the catalogue. */
export function readCellFromResult(round: ResultRound, key: string): CellEvidence | undefined {
  const { signals, details, withheld, noise = 0 } = round;
  if (Object.hasOwn(details, key) && Object.hasOwn(signals, key)) {
    const own =
      round.own &&
      readCellFromSums({ kind: 'sums', layout: round.own.layout, sums: round.own.vector, noiseVariance: 0 }, key);
    return convertPublishedEntry(details[key], own);
  }
  const entry = indexWithheld(withheld).get(key);
  if (!entry || entry.reason === 'few_routers') return undefined;
  // These two reasons reveal an upper bound on the count.
  if (entry.reason === 'noise')
    return { kind: 'censored', below: DEFAULT_WITHHOLD_BELOW * noise, variance: noise * noise };
  if (entry.reason === 'no_samples') return { kind: 'censored', below: 0.5, variance: noise * noise };
  return { kind: 'unknown' };
}

/**
 * Converts published means back to sums. A result omits the covariance of a sum and its count, so it is chosen to
 * reproduce the published standard error at the published mean:
 *
 *     var(S)    = (error × N)² + mean² var(N)
 *     cov(S, N) = mean × var(N)
 *
 * Optional measures use the entry's sample count, because their own counts are not published. Their standard errors
 * still reflect those counts.
 */
function convertPublishedEntry(entry: KeyDetails, own: MeasuredCell | undefined): MeasuredCell {
  const { unclamped, standard_errors: errors } = entry;
  const count = unclamped.total_samples;
  const countVariance = errors.total_samples ** 2;
  const ratios: Partial<Record<Measure, NoisyRatio>> = {};
  for (const measure of MEASURES) {
    const name = PUBLISHED_NAMES[measure];
    const mean = unclamped[name];
    const error = errors[name];
    if (mean === undefined || error === undefined || isPlaceholder(entry, name)) continue;
    const ownRatio = own?.ratios[measure];
    ratios[measure] = {
      sum: mean * count - (ownRatio?.sum ?? 0),
      count: count - (ownRatio?.count ?? 0),
      sumVariance: (error * count) ** 2 + mean * mean * countVariance,
      countVariance,
      covariance: mean * countVariance,
    };
  }
  const samples = { value: count - (own?.samples.value ?? 0), variance: countVariance };
  return { kind: 'measured', samples, ratios, isWithheld: false };
}

/** Indexes the pairs that a result withholds entirely, so that looking up every pair takes linear time. */
function indexWithheld(withheld: readonly Withheld[]): ReadonlyMap<string, Withheld> {
  const cached = withheldByList.get(withheld);
  if (cached) return cached;
  const wholePairs = withheld.filter(({ measure }) => measure === undefined);
  const index = new Map(wholePairs.map((entry) => [entry.key, entry]));
  withheldByList.set(withheld, index);
  return index;
}
