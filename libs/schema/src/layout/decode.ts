import { clamp } from '../clamp';
import { SecaggError } from '../problems';
import { type MeasureName, MEASURES } from '../signal/measures';
import { type Percentile, PERCENTILE_BY_NAME } from '../signal/quantities';
import { type FederatedRewardSignal, type RewardSignal } from '../signal/signal';
import { isWatchKey } from '../signal/watch-keys';
import { type FieldName, type FieldSpec, getDenominator, separatesComparisons } from './fields';
import {
  decodeHistogram,
  estimateQuantile,
  findHistogram,
  type Histogram,
  type HistogramEstimate,
  KNOTS,
  readKnotCounts,
} from './histogram';
import { layoutDimension, type RoundLayout } from './layout';
import { isClosed, listClosedMeasures } from './presence';

/** By default, a count is published only if it is at least this many times its standard error. */
export const DEFAULT_WITHHOLD_BELOW = 5;

export type Measure = keyof RewardSignal;
export type Mean = Exclude<Measure, 'total_samples'>;

/** The time that a served value covers. */
export interface ValueSpan {
  /** The start of the first round's period, in ISO 8601 format. */
  readonly from: string;
  /** The end of the last round's period. */
  readonly to: string;
  /** The number of rounds whose data the value includes. Other rounds between `from` and `to` lack it. */
  readonly rounds: number;
  /** Present if the value includes data that stayed encrypted in its own round, and opened in a later one. */
  readonly is_carried?: true;
}

/** The statistics behind one entry of a signal, in the entry's own units (samples, seconds, USD per token). */
export interface KeyDetails {
  /** The standard deviation of each value's error due to noise. */
  readonly standard_errors: RewardSignal;
  /** The estimates before counts are rounded and means are clamped. They are unbiased (for means, to first order). */
  readonly unclamped: RewardSignal;
  /** The means that were clamped. */
  readonly clamped: readonly Mean[];
  /**
   * Present if `avg_latency` was not measured. In `signal.json`, its value and standard error are then the latency
   * bound. A served signal omits the pair, or has a pessimistic substitute.
   */
  readonly latency_withheld?: true;
  /**
   * The noisy number of scores behind `quality_score`. It is added when a result is served, and is not part of
   * `signal.json`.
   */
  readonly quality_samples?: number;
  /** The estimated median latency in seconds. Present if the latency was decoded from a histogram. */
  readonly latency_p50?: number;
  /** The estimated 95th percentile of the latency in seconds. Present together with `latency_p50`. */
  readonly latency_p95?: number;
  /**
   * The 95% intervals of a latency histogram in seconds, where `high` is null if only a lower bound is known. They are
   * added when a result is served, and are not part of `signal.json`.
   */
  readonly latency_intervals?: Readonly<Record<'mean' | 'p50' | 'p95', { low: number; high: number | null }>>;
  /**
   * The cap of a mean latency from a histogram, which is eight times the median. The served mean counts slower requests
   * as this many seconds, and `unclamped` has the mean without the cap. It is not part of `signal.json`.
   */
  readonly latency_limit_s?: number;
  /**
   * Present if only a lower bound of the mean latency is known. It is the mean of the requests that stand out from the
   * noise, which tends to be too low. It is not part of `signal.json`.
   */
  readonly visible_latency_s?: number;
  /**
   * Replaces the served `cost_efficiency` if the mean depends on requests far above the median, which may be honest or
   * a mistake. If `high` is null, the noise could hide many such requests instead. `unclamped` has the mean of the visible
   * requests. It is not part of `signal.json`.
   */
  readonly cost_range?: { readonly low: number; readonly high: number | null };
  /** Present if `cost_range` has two ends. The requests that cost more than this cause the range. */
  readonly cost_limit_usd_per_token?: number;
  /**
   * The means that are only lower bounds, because the routers clipped this share of their values. `raise` names the
   * options that set the bound. It is not part of `signal.json`.
   */
  readonly clipped?: Readonly<Partial<Record<Mean, { readonly share: number; readonly raise: string }>>>;
  /** The estimated median of the output tokens per second. Absent if it is not collected, or hidden by the noise. */
  readonly speed_p50?: number;
  /** The 95% interval of `speed_p50`, which is served like `latency_intervals`. */
  readonly speed_interval?: { low: number; high: number | null };
  /** For each mean that was decoded from a histogram, the value above which it omits rare requests. */
  readonly highest_knots?: Readonly<Partial<Record<Mean, number>>>;
  /**
   * The time that the quality covers (`scores`), and that all other values cover (`requests`). A span is absent if the
   * period of one of its rounds is unknown. It is not part of `signal.json`.
   */
  readonly spans?: { readonly requests?: ValueSpan; readonly scores?: ValueSpan };
}

/**
 * A key, or one of its optional means, that was withheld from the signal. The reasons are:
 * - `no_samples`: the count rounds to less than 1.
 * - `noise`: the count is too small relative to its standard error.
 * - `few_routers`: too few routers had enough requests for the policy's minimum, so it remained encrypted.
 * - `few_suppliers`: the pair is open, but its measure remained encrypted, because one router could have supplied it all.
 * - `few_groups`: in a stored round with a robust combination, the count is not usable in a majority of the groups.
 * - `spoiled_groups`: more groups were found to be corrupted than the robust combination tolerates.
 * - `implausible`: honest routers could not have produced the sums.
 * - `lower_bound`: in a served result, the noise could hide so many slow or expensive requests that the mean has no
 *   upper bound, or the routers clipped some of them.
 * - `range`: in a served result, the cost is known only as the range in the key's details.
 */
export interface Withheld {
  readonly key: string;
  /**
   * The mean that is withheld, or absent if the whole key is. The format of a signal requires `avg_latency`, so a
   * withheld latency remains in `signal.json` as a placeholder. The speed is listed only if it remained encrypted.
   */
  readonly measure?: Exclude<Mean, 'success_rate'> | 'speed_p50';
  readonly reason:
    | 'no_samples'
    | 'noise'
    | 'few_routers'
    | 'few_suppliers'
    | 'few_groups'
    | 'spoiled_groups'
    | 'implausible'
    | 'lower_bound'
    | 'range';
}

/** Returns true if an entry's value for this measure is a placeholder and not an estimate. */
export const isPlaceholder = (details: KeyDetails | undefined, measure: Measure): boolean =>
  measure === 'avg_latency' && details?.latency_withheld === true;

export interface DecodeOptions {
  /** The variance of the noise on each coordinate of the sums, in squared units. Use 0 for no noise. */
  readonly noiseVariance: number;
  readonly header: Omit<FederatedRewardSignal, 'schema_version' | 'reward_signals'>;
  /** Withholds counts below this many standard errors. Must not be negative. Defaults to 5. */
  readonly withholdBelow?: number;
}

export interface DecodedSums {
  readonly signal: FederatedRewardSignal;
  /** The statistics for each key in the signal. */
  readonly details: Readonly<Record<string, KeyDetails>>;
  readonly withheld: readonly Withheld[];
}

interface Count {
  readonly units: number;
  readonly requests: number;
  readonly standardError: number;
}

function unusable(count: Count, withholdBelow: number): Withheld['reason'] | undefined {
  if (Math.round(count.requests) < 1) return 'no_samples';
  return count.requests < withholdBelow * count.standardError ? 'noise' : undefined;
}

/**
 * Estimates a field's mean from its sum and a request count, both with independent noise. Each request subtracts
 * `centre` from the sum, so r = (centre + S / n) / scale. The delta method gives var(r) = (var_S + (S/n)^2 var_n) / n^2
 * / scale^2, where S, n and their common noise variance are in units.
 */
function ratio(field: FieldSpec, sum: number, count: Count, noise: number): { value: number; standardError: number } {
  const value = (sum + field.centre_units * count.requests) / (count.requests * field.scale);
  // Avoid Math.hypot, because its rounding is engine-specific and published results are compared byte for byte.
  const slope = sum / count.units;
  return { value, standardError: (noise * Math.sqrt(1 + slope * slope)) / (count.requests * field.scale) };
}

function checkInput(layout: RoundLayout, sums: Float64Array, noiseVariance: number, withholdBelow: number): void {
  const reject = (path: string, what: string): never => {
    throw new SecaggError('invalid', `${path}: ${what}`, { path });
  };
  const d = layoutDimension(layout);
  if (sums.length !== d) reject('sums', `expected ${d} coordinates, got ${sums.length}`);
  if (!sums.every(Number.isSafeInteger)) reject('sums', 'must contain only safe integers');
  if (!(noiseVariance >= 0 && noiseVariance < Infinity)) reject('noiseVariance', 'must be finite and not negative');
  if (!(withholdBelow >= 0 && withholdBelow < Infinity)) reject('withholdBelow', 'must be finite and not negative');
}

/** Supplies the placeholder of a layout without a linear latency field, which is the last knot. */
const WIDEST_LATENCY: FieldSpec = {
  name: 'latency',
  scale: 1,
  bound_units: Math.max(...KNOTS.latency),
  centre_units: 0,
};

/** Auditors of every release compare the bytes of `signal.json`, so a measure's further percentiles are added when it is served. */
const DECODED_PERCENTILES = (['latency_p50', 'latency_p95', 'speed_p50'] as const).map(
  (name) => PERCENTILE_BY_NAME[name],
);

/** Builds a signal entry and its statistics, one mean at a time. */
export class EntryBuilder {
  readonly entry: RewardSignal;
  private readonly unclamped: RewardSignal;
  private readonly standardErrors: RewardSignal;
  private readonly clamped: Mean[] = [];
  private isLatencyWithheld = false;
  private readonly percentiles: Partial<Record<Percentile['name'], number>> = {};
  private highestKnots: KeyDetails['highest_knots'];

  /** @param samples The unrounded sample count. */
  constructor(samples: number, standardError: number) {
    this.entry = { success_rate: 0, avg_latency: 0, total_samples: Math.round(samples) };
    this.unclamped = { success_rate: 0, avg_latency: 0, total_samples: samples };
    this.standardErrors = { success_rate: 0, avg_latency: 0, total_samples: standardError };
  }

  /** Adds a field's mean, clamping the entry's value to the field's range. */
  add(measure: Mean, { bound_units, scale }: FieldSpec, value: number, standardError: number): void {
    const held = clamp(value, 0, bound_units / scale);
    if (held !== value) this.clamped.push(measure);
    this.entry[measure] = held;
    this.unclamped[measure] = value;
    this.standardErrors[measure] = standardError;
  }

  addHistogram(measure: Mean, { mean, standardError, highestKnot }: HistogramEstimate): void {
    this.entry[measure] = mean;
    this.unclamped[measure] = mean;
    this.standardErrors[measure] = standardError;
    this.highestKnots = { ...this.highestKnots, [measure]: highestKnot };
  }

  addPercentiles(measured: MeasureName, { shares }: HistogramEstimate): void {
    for (const { name, measure, rank } of DECODED_PERCENTILES)
      if (measure === measured) this.percentiles[name] = estimateQuantile(KNOTS[measure], shares, rank);
  }

  /** Uses the bound as a placeholder, so that a router that ignores `withheld` does not prefer an unmeasured model. */
  withholdLatency(field: FieldSpec = WIDEST_LATENCY): void {
    const bound = field.bound_units / field.scale;
    this.add('avg_latency', field, bound, bound);
    this.isLatencyWithheld = true;
  }

  get details(): KeyDetails {
    return {
      standard_errors: this.standardErrors,
      unclamped: this.unclamped,
      clamped: this.clamped,
      ...(this.isLatencyWithheld && { latency_withheld: true }),
      ...this.percentiles,
      ...(this.highestKnots && { highest_knots: this.highestKnots }),
    };
  }
}

interface DecodedKey {
  readonly withheld: readonly Withheld[];
  /** Undefined if the whole key is withheld. */
  readonly published?: EntryBuilder;
}

interface LocatedField {
  readonly field: FieldSpec;
  readonly offset: number;
}

/** The position of each measure among a key's coordinates, which is the same for all keys of a layout. */
interface KeyPositions {
  readonly samples: LocatedField | undefined;
  readonly measures: readonly {
    readonly name: MeasureName;
    readonly mean: Mean | undefined;
    readonly sum: LocatedField | undefined;
    readonly denominator: LocatedField | undefined;
    readonly histogram: Histogram | undefined;
  }[];
}

function locateMeasures(fields: readonly FieldSpec[]): KeyPositions {
  const locate = (name: FieldName): LocatedField | undefined => {
    const offset = fields.findIndex((field) => field.name === name);
    return offset < 0 ? undefined : { field: fields[offset], offset };
  };
  return {
    samples: locate('samples'),
    measures: MEASURES.map(({ name, mean }) => ({
      name,
      mean,
      sum: mean && locate(name),
      denominator: mean && locate(getDenominator(name, fields)),
      histogram: findHistogram(fields, name),
    })),
  };
}

function readCount({ field, offset }: LocatedField, sums: Float64Array, noise: number): Count {
  return { units: sums[offset], requests: sums[offset] / field.scale, standardError: noise / field.scale };
}

const readHistogram = (histogram: Histogram, sums: Float64Array, noise: number): HistogramEstimate | undefined =>
  decodeHistogram(histogram.knots, readKnotCounts(histogram, sums, 0), noise / histogram.scale);

/**
 * @param sums This key's coordinates.
 * @param closed The measures that remained encrypted.
 */
function decodeKey(
  key: string,
  positions: KeyPositions,
  sums: Float64Array,
  noise: number,
  withholdBelow: number,
  closed: readonly MeasureName[],
): DecodedKey {
  const samples = positions.samples && readCount(positions.samples, sums, noise);
  const reason = samples === undefined ? 'no_samples' : unusable(samples, withholdBelow);
  if (samples === undefined || reason !== undefined) return { withheld: [{ key, reason: reason ?? 'no_samples' }] };
  const published = new EntryBuilder(samples.requests, samples.standardError);
  const withheld: Withheld[] = [];
  for (const { name, mean: measure, sum, denominator, histogram } of positions.measures) {
    const estimate = histogram && readHistogram(histogram, sums, noise);
    if (estimate) published.addPercentiles(name, estimate);
    if (!measure) {
      if (closed.includes(name)) withheld.push({ key, measure: 'speed_p50', reason: 'few_suppliers' });
      continue;
    }
    let why: Withheld['reason'] | undefined;
    if (closed.includes(name)) why = 'few_suppliers';
    else if (histogram) {
      if (estimate) published.addHistogram(measure, estimate);
      else why = noise > 0 ? 'noise' : 'no_samples';
    } else if (sum && denominator) {
      const count = readCount(denominator, sums, noise);
      const { value, standardError } = ratio(sum.field, sums[sum.offset], count, noise);
      why = unusable(count, withholdBelow);
      if (why === undefined) published.add(measure, sum.field, value, standardError);
    } else if (measure === 'avg_latency') why = 'no_samples';
    if (why === undefined || measure === 'success_rate') continue;
    withheld.push({ key, measure, reason: why });
    if (measure === 'avg_latency') published.withholdLatency(sum?.field);
  }
  return { withheld, published };
}

/**
 * Decodes a round's sums (d signed integers, in the layout's units) into a signal, with a standard error for every
 * value. Counts are rounded to integers. Means are clamped to [0, 1], or to [0, bound] for latency and cost, and the
 * unclamped values are returned in the details.
 *
 * A key is withheld if its sample count rounds to less than 1 or is below `withholdBelow` (default 5) standard errors.
 * The same rule applies to an optional mean and its own count. Below that threshold the delta method is unreliable, and
 * a mean is biased by about (standard error / count)^2 times its distance from the centre. Without noise, an optional
 * mean that no request reported is listed as `no_samples`.
 *
 * Without noise, counts are exact and means are accurate to half a unit (0.5 / scale), provided that no value exceeded
 * its bound.
 * @throws `invalid` if the sums have the wrong length or are not integers, or if an option is out of range.
 */
export function decodeSums(layout: RoundLayout, sums: Float64Array, options: DecodeOptions): DecodedSums {
  const { noiseVariance, header, withholdBelow = DEFAULT_WITHHOLD_BELOW } = options;
  checkInput(layout, sums, noiseVariance, withholdBelow);
  const noise = Math.sqrt(noiseVariance);
  const width = layout.fields.length;
  const positions = locateMeasures(layout.fields);
  const hasComparisonKeys = separatesComparisons(layout.fields);
  const entries: [string, RewardSignal][] = [];
  const details: [string, KeyDetails][] = [];
  const withheld: Withheld[] = [];
  layout.keys.forEach((key, k) => {
    // Such a key has only verdicts, which the format of a signal cannot express.
    if (hasComparisonKeys && isWatchKey(key)) return;
    if (isClosed(layout, sums, k)) return void withheld.push({ key, reason: 'few_routers' });
    const coordinates = sums.subarray(k * width, (k + 1) * width);
    const decoded = decodeKey(key, positions, coordinates, noise, withholdBelow, listClosedMeasures(layout, sums, k));
    withheld.push(...decoded.withheld);
    if (!decoded.published) return;
    entries.push([key, decoded.published.entry]);
    details.push([key, decoded.published.details]);
  });
  return {
    signal: { schema_version: 1, ...header, reward_signals: Object.fromEntries(entries) },
    details: Object.fromEntries(details),
    withheld,
  };
}
