/**
 * Combines published rounds by adding their sums and noise variances before decoding. An average of decoded signals
 * would lack the values that each round withholds. This is post-processing, so it costs no privacy budget (Bun and
 * Steinke, "Concentrated Differential Privacy", 2016).
 */
import { type MeasureName } from '../signal/measures';
import { isWatchKey } from '../signal/watch-keys';
import { DAY_MS } from '../time-units';
import { type DecodedSums, type DecodeOptions, decodeSums } from './decode';
import { type FieldSpec, omitsFailedLatencies } from './fields';
import { findHistogram, readKnotCounts } from './histogram';
import { type RoundLayout } from './layout';
import { isClosed, listClosedOffsets, omitMeasurePresence } from './presence';
import { estimateScoreBias } from './selection-bias';
import { type RoundSpans } from './spans';

/** A sum has at most 46 bits, so the total of this many rounds is still an exact integer. */
export const MAX_POOLED_ROUNDS = 100;

/** Without this allowance, a day would sometimes include two daily rounds. */
const JITTER_MS = 300_000;

/** Returns true if a round belongs to the days that end with the latest round. */
export const isWithinDays = (days: number, timeMs: number, latestMs: number): boolean =>
  timeMs > latestMs - days * DAY_MS + JITTER_MS;

export interface NoisySums {
  readonly sums: ArrayLike<number>;
  /** The variance of the noise on each coordinate, in squared units. */
  readonly noiseVariance: number;
}

/** The total of several rounds, in the units of the first. */
export interface PooledSums extends NoisySums {
  /**
   * The variance of each field. It differs from `noiseVariance` for a count whose weight has changed, and for a measure
   * that some rounds did not decrypt.
   */
  readonly fieldVariances?: ArrayLike<number>;
  /** The units by which `quality_samples` may be too high, because it decided which rounds decrypted the scores. */
  readonly scoreBias?: number;
}

/** A round whose groups were added. The protocol's `roundEvidence` has this shape. */
export interface PoolableRound extends RoundSpans {
  readonly round: number;
  readonly timeMs: number;
  readonly participants: number;
  readonly epsilon?: number;
  readonly drawnEpsilon?: number;
  readonly layout: Pick<RoundLayout, 'keys' | 'fields'>;
  readonly source: NoisySums & { readonly kind: 'sums' };
}

/** A published round. It has no sums if its groups were combined robustly, or if the service did not store them. */
export type StoredRound = PoolableRound | { readonly round: number; readonly source?: { readonly kind: string } };

export const hasSums = (round: StoredRound): round is PoolableRound => round.source?.kind === 'sums';

type SelectSettings = (fields: readonly FieldSpec[]) => readonly Partial<FieldSpec>[];

/** Omits what a switch of quotas changes: the weights of the counts, and those of comparisons, which are never pooled. */
const omitCountWeights: SelectSettings = (fields) =>
  omitMeasurePresence(fields).map(({ comparison_scale: _comparisonScale, ...field }) =>
    /(samples|presence|clipped)$/.test(field.name) ? { name: field.name } : field,
  );

/** Sampled rounds measure other requests than ordinary rounds do, and a round without noise has no epsilon. */
const describeSettings = ({ layout, epsilon, drawnEpsilon }: PoolableRound, select: SelectSettings): string =>
  JSON.stringify([
    select(layout.fields).map((field) => Object.entries(field).sort(([a], [b]) => (a < b ? -1 : 1))),
    epsilon === undefined,
    drawnEpsilon === undefined,
  ]);

function selectLikeLatest(rounds: readonly StoredRound[], select: SelectSettings): PoolableRound[] {
  const latest = rounds.at(0);
  if (!latest || !hasSums(latest)) return [];
  const settings = describeSettings(latest, select);
  return rounds.filter(hasSums).filter((round) => describeSettings(round, select) === settings);
}

/** Carrying raises the noise, which each round states, but changes no unit. */
const omitCarries: SelectSettings = (fields) => fields.map(({ carries: _carries, ...field }) => field);

/** Returns the rounds whose sums have the units of the first one, including that round. Their catalogues may differ. */
export const selectCompatible = (rounds: readonly StoredRound[]): PoolableRound[] =>
  selectLikeLatest(rounds, omitCarries);

/** Like {@link selectCompatible}, but also returns the rounds whose counts {@link addRounds} converts. */
export const selectPoolable = (rounds: readonly StoredRound[]): PoolableRound[] =>
  selectLikeLatest(rounds, omitCountWeights);

/**
 * Adds poolable rounds for each model–task pair in the first round's catalogue, except for watched pairs. A
 * round in which a pair or a measure was closed adds neither sums nor noise to it. A round carries only closed values,
 * so the total counts no request twice.
 * @param getGroup Pairs with the same group are also added to each other.
 */
export function addRounds(
  rounds: readonly PoolableRound[],
  getGroup: (key: string) => string = (key) => key,
): Map<string, PooledSums> {
  const [{ layout }] = rounds;
  const width = layout.fields.length;
  const groups = new Map<
    string,
    Record<'sums' | 'fieldVariances', Float64Array> & Record<'noiseVariance' | 'scoreBias', number>
  >();
  const byKey: typeof groups = new Map();
  for (const key of layout.keys) {
    if (isWatchKey(key)) continue;
    const total = groups.get(getGroup(key)) ?? {
      sums: new Float64Array(width),
      noiseVariance: 0,
      scoreBias: 0,
      fieldVariances: new Float64Array(width),
    };
    groups.set(getGroup(key), total);
    byKey.set(key, total);
  }
  for (const round of rounds) {
    const { fields } = round.layout;
    const { sums, noiseVariance } = round.source;
    const factors = omitMeasurePresence(layout.fields).map(({ scale }, i) => scale / fields[i].scale);
    const scores = fields.findIndex((field) => field.as_presence);
    round.layout.keys.forEach((key, k) => {
      const total = byKey.get(key);
      if (!total || isClosed(round.layout, sums, k)) return;
      const start = k * fields.length;
      const erased = listClosedOffsets(round.layout, sums, k);
      total.noiseVariance += noiseVariance;
      factors.forEach((factor, i) => {
        total.sums[i] += Math.round(factor * sums[start + i]);
        if (!erased.includes(i)) total.fieldVariances[i] += factor * factor * noiseVariance;
      });
      if (scores >= 0) total.scoreBias += factors[scores] * estimateScoreBias(round.layout, round.source, k);
    });
  }
  return groups;
}

/** Converts each field to the unit in which its noise has `noiseVariance`, because the decoder assumes equal noise. */
function equaliseNoise(
  fields: readonly FieldSpec[],
  { sums, noiseVariance, fieldVariances }: PooledSums,
): { readonly fields: FieldSpec[]; readonly sums: Float64Array } {
  const factors = fields.map((_, i) => (fieldVariances?.[i] ? Math.sqrt(noiseVariance / fieldVariances[i]) : 1));
  return {
    fields: fields.map((field, i) => ({
      ...field,
      scale: factors[i] * field.scale,
      bound_units: factors[i] * field.bound_units,
      centre_units: factors[i] * field.centre_units,
    })),
    sums: Float64Array.from(sums, (sum, i) => (factors[i] === 1 ? sum : Math.round(factors[i] * sum))),
  };
}

/** Decodes each total separately, because a pair that was added to the catalogue later has less noise. */
export function decodeTotals(
  layout: PoolableRound['layout'],
  totals: ReadonlyMap<string, PooledSums>,
  header: DecodeOptions['header'],
): DecodedSums {
  const parts = [...totals].map(([key, total]) => {
    const { fields, sums } = equaliseNoise(layout.fields, total);
    const { noiseVariance } = total;
    return decodeSums({ ...layout, keys: [key], fields } as RoundLayout, sums, { noiseVariance, header });
  });
  const entries = parts.flatMap(({ signal }) => Object.entries(signal.reward_signals));
  return {
    signal: { schema_version: 1, ...header, reward_signals: Object.fromEntries(entries) },
    details: Object.fromEntries(parts.flatMap(({ details }) => Object.entries(details))),
    withheld: parts.flatMap(({ withheld }) => withheld),
  };
}

/** Returns the standard deviation of the noise on one field of a total, in units. */
const getFieldNoise = ({ fieldVariances, noiseVariance }: PooledSums, offset: number): number =>
  Math.sqrt(fieldVariances?.[offset] ?? noiseVariance);

export interface KnotTotals {
  /** The noisy number of requests at each knot. */
  readonly counts: readonly number[];
  /** The standard error of each count. */
  readonly error: number;
}

/** Returns a measure's histogram in each total. The map is empty if the layout has no such histogram. */
export function readKnotTotals(
  { fields }: PoolableRound['layout'],
  totals: ReadonlyMap<string, PooledSums>,
  measure: MeasureName,
): Map<string, KnotTotals> {
  const histogram = findHistogram(fields, measure);
  if (!histogram) return new Map();
  return new Map(
    [...totals].map(([key, total]) => [
      key,
      {
        counts: readKnotCounts(histogram, total.sums, 0),
        error: getFieldNoise(total, histogram.offset) / histogram.scale,
      },
    ]),
  );
}

export interface NoisyCount {
  readonly value: number;
  /** One standard error. */
  readonly error: number;
}

/** Reads one field of a total in its natural unit. The layout must have the field. */
function readTotal(
  fields: readonly FieldSpec[],
  total: PooledSums,
  name: FieldSpec['name'],
): NoisyCount & { readonly centre: number } {
  const offset = fields.findIndex((field) => field.name === name);
  const { scale, centre_units: centre } = fields[offset];
  return { value: total.sums[offset] / scale, error: getFieldNoise(total, offset) / scale, centre: centre / scale };
}

/** Returns the most requests that a pair's histogram of latency can have, according to the fields outside that histogram. */
export function countTimedRequests({ fields }: PoolableRound['layout'], total: PooledSums): NoisyCount {
  const samples = readTotal(fields, total, 'samples');
  if (!omitsFailedLatencies(fields)) return samples;
  const { value, error, centre } = readTotal(fields, total, 'successes');
  return { value: value + centre * samples.value, error: Math.hypot(error, centre * samples.error) };
}
