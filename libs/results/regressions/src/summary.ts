/** Reduces a published round to the plain JSON that the rule needs, independent of the layout's fixed-point units. */
import { type FieldSpec, type KeyDetails, type RoundLayout } from '@secagg/schema';
import { isPlaceholder } from '@secagg/schema/internal/layout/decode';
import {
  carriesTotals,
  findScoreLimit,
  getDenominator,
  omitsFailedLatencies,
  separatesComparisons,
  toComparisonField,
} from '@secagg/schema/internal/layout/fields';
import { findHistogram, readKnotCounts } from '@secagg/schema/internal/layout/histogram';
import { createMeanReader, type MeanSums } from '@secagg/schema/internal/layout/mean-sums';
import { isClosed, isMeasureClosed } from '@secagg/schema/internal/layout/presence';
import { type RoundSpans } from '@secagg/schema/internal/layout/spans';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { formatKnotSettings, formatMeanSettings } from './column-settings';

/** For each measure, the name of its field in the layout, and the name of its mean in a result. */
const MEASURE_NAMES = [
  { measure: 'success', name: 'successes', mean: 'success_rate' },
  { measure: 'quality', name: 'quality', mean: 'quality_score' },
  { measure: 'latency', name: 'latency', mean: 'avg_latency' },
] as const;
type MeasureNames = (typeof MEASURE_NAMES)[number];

/** One measure of every key. Values are fractions of `bound`, and variances cover only the published error. */
export interface Column {
  /** Identifies the settings that change what the mean measures. `column-settings.ts` defines the format. */
  readonly settings: string;
  readonly bound: number;
  readonly centre: number;
  /** The sums of `value - centre`, whose noise is independent of the noise on the counts. */
  readonly sums: readonly number[];
  /** Noise can make a count negative. Null if the pair or the measure was closed, or if a robust round withheld the value. */
  readonly counts: readonly (number | null)[];
  readonly sumVariance: number | readonly number[];
  readonly countVariance: number;
  /** The number of each key's values that the routers clipped. Absent if the round or an earlier release has none. */
  readonly clipped?: { readonly counts: readonly number[]; readonly variance: number };
}
type Values = Pick<Column, 'sums' | 'counts' | 'sumVariance' | 'countVariance' | 'clipped'>;

/** The latency histogram of every key. Its knots are selected later, because that depends on the other rounds. */
export interface KnotColumn extends Pick<Column, 'settings' | 'bound' | 'countVariance'> {
  /** Null if the pair was closed. */
  readonly knotCounts: readonly (readonly number[] | null)[];
}

export interface RoundTime {
  readonly round: number;
  readonly timeMs: number;
}

export interface RoundSummary extends RoundTime {
  readonly participants: number;
  /** The signed limit on each router's scores per pair, if there is one. */
  readonly maxScores?: number;
  readonly unused?: 'too_large';
  readonly keys: readonly string[];
  /** `comparison` is present only if comparisons have other units than `quality`. */
  readonly columns: Partial<Record<MeasureNames['measure'] | 'comparison', Column>>;
  readonly latencyKnots?: KnotColumn;
  /** The start of the period, if a later round can carry it. */
  readonly startMs?: number;
  readonly spans?: RoundSpans['spans'];
}

type Layout = Pick<RoundLayout, 'keys' | 'fields'>;
type Sums = { readonly kind: 'sums'; readonly sums: Float64Array; readonly noiseVariance: number };
type Result = { readonly kind: 'result'; readonly details: Readonly<Record<string, KeyDetails>> };

/** The part of the protocol's `roundEvidence` that is needed here. */
interface Evidence extends RoundTime, RoundSpans {
  readonly participants: number;
  readonly drawnEpsilon?: number;
  readonly layout: Layout;
  readonly source: Sums | Result;
}

/** Shortens the stored text. Adding 0 converts -0 to 0, as JSON does. */
const shorten = (value: number): number => Math.round(value * 1e5) / 1e5 + 0;

function readSums(layout: Layout, source: Sums, field: FieldSpec, { name }: MeasureNames): Values {
  const { sums, noiseVariance } = source;
  const read = createMeanReader({ layout, sums, noiseVariance }, name) as (k: number) => MeanSums;
  const means = layout.keys.map((_, k) => read(k));
  const bound = field.bound_units / field.scale;
  const sumVariance = noiseVariance / field.bound_units ** 2;
  const isSelected = name === 'quality' && layout.fields.some((count) => count.as_presence);
  const { countVariance, clipped } = read(0);
  return {
    sums: means.map(({ centredSum }) => shorten(centredSum / bound)),
    // Uncorrected, a pair whose scores approach the threshold would seem to lose quality.
    counts: means.map(({ count, excess }, k) =>
      isMeasureClosed(layout, sums, k, name) ? null : shorten(count - excess),
    ),
    // The correction is uncertain by about its own size, and a mean is at most one half from the centre.
    sumVariance: isSelected ? means.map(({ excess }) => shorten(sumVariance + excess ** 2 / 4)) : sumVariance,
    countVariance,
    ...(clipped && {
      clipped: { counts: means.map((mean) => shorten(mean.clipped?.count ?? 0)), variance: clipped.variance },
    }),
  };
}

/** Reads the published means of a robust round, because its raw sums include the groups that it discarded. */
function readResult({ keys }: Layout, { details }: Result, field: FieldSpec, { mean }: MeasureNames): Values {
  const cells = keys.map((key) => {
    const entry: KeyDetails | undefined = details[key];
    const value = entry?.unclamped[mean];
    if (value === undefined || isPlaceholder(entry, mean)) return { sum: 0, count: null, error: 0 };
    const count = entry.unclamped.total_samples;
    const weight = count / field.bound_units;
    const error = weight * field.scale * (entry.standard_errors[mean] ?? 0);
    return { sum: weight * (value * field.scale - field.centre_units), count, error };
  });
  return {
    sums: cells.map(({ sum }) => shorten(sum)),
    counts: cells.map(({ count }) => count),
    sumVariance: cells.map(({ error }) => error ** 2),
    countVariance: 0,
  };
}

function readColumn({ layout, source, drawnEpsilon }: Evidence, names: MeasureNames): Column | undefined {
  const field = layout.fields.find(({ name }) => name === names.name);
  if (!field) return undefined;
  const bound = field.bound_units / field.scale;
  const denominator = getDenominator(names.name, layout.fields);
  return {
    settings: formatMeanSettings({ source: source.kind, isSampled: drawnEpsilon !== undefined, denominator, bound }),
    bound,
    centre: field.centre_units / field.bound_units,
    ...(source.kind === 'sums' ? readSums(layout, source, field, names) : readResult(layout, source, field, names)),
  };
}

function readLatencyKnots({ layout: { keys, fields }, source }: Evidence): KnotColumn | undefined {
  const histogram = findHistogram(fields, 'latency');
  if (!histogram || source.kind !== 'sums') return undefined;
  return {
    settings: formatKnotSettings(omitsFailedLatencies(fields)),
    bound: Math.max(...histogram.knots),
    countVariance: source.noiseVariance / histogram.scale ** 2,
    knotCounts: keys.map((_, k) =>
      isClosed({ keys, fields }, source.sums, k)
        ? null
        : readKnotCounts(histogram, source.sums, k * fields.length).map(shorten),
    ),
  };
}

/** Summarises a verified round. A plain sum includes the values that the round's signal withholds. */
export function summariseRound(evidence: Evidence): RoundSummary {
  const { round, timeMs, participants, layout, period, spans } = evidence;
  const columns: RoundSummary['columns'] = {};
  const hasSeparateComparisons = separatesComparisons(layout.fields) && layout.keys.some(isWatchKey);
  for (const names of MEASURE_NAMES) {
    const column = readColumn(evidence, names);
    if (column) columns[names.measure] = column;
    if (names.measure === 'quality' && hasSeparateComparisons) {
      const fields = layout.fields.map((field) => toComparisonField(field) ?? field);
      columns.comparison = readColumn({ ...evidence, layout: { ...layout, fields } }, names);
    }
  }
  const latencyKnots = readLatencyKnots(evidence);
  const maxScores = findScoreLimit(layout.fields);
  const optional = {
    ...(latencyKnots && { latencyKnots }),
    ...(maxScores && { maxScores }),
    ...(period && carriesTotals(layout.fields) && { startMs: period.startMs }),
    ...(spans && { spans }),
  };
  return { round, timeMs, participants, keys: layout.keys, columns, ...optional };
}

/** Records a round that is not tested, so that the report can list it. */
export const summariseUnusedRound = ({ round, timeMs }: RoundTime, unused: 'too_large'): RoundSummary => ({
  round,
  timeMs,
  participants: 0,
  unused,
  keys: [],
  columns: {},
});
