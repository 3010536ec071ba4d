/**
 * Removes values that are mostly noise from a result before it is handed to a consumer of the plain signal, which has
 * no field for a standard error. Transcripts and `signal.json` contain the result before this step.
 *
 * An entry with a noisy latency remains, and measured-entries.ts then decides how it is served. The unit `router`
 * removes it.
 */
import { MEASURES, OPTIONAL_MEASURES, type SignalMeasure } from '../signal/measures';
import { type RewardSignal } from '../signal/signal';
import { type DecodedSums, DEFAULT_WITHHOLD_BELOW, isPlaceholder, type KeyDetails, type Withheld } from './decode';
import { type RoundLayout } from './layout';
import { type ResultBounds } from './result-bounds';

/**
 * A latency or cost must be at least this many standard errors. A lower threshold would publish only the rounds in
 * which the noise happened to inflate the value.
 */
const MIN_STANDARD_ERRORS = 4;
/**
 * A histogram's mean uses only counts that stand out from the noise. Most of its standard error is an allowance for
 * requests above the highest knot, so the threshold of linear fields would withhold accurate values.
 */
const MIN_HISTOGRAM_ERRORS = 1;
/** The largest standard error of a success rate or quality score, which range from 0 to 1. */
const MAX_RATE_ERROR = 0.2;

const [SUCCESS, LATENCY] = MEASURES;

/** The measured values of a model–task pair that cannot have an entry in a signal, because GAP-371 requires a latency. */
export type EntryWithoutLatency = Omit<RewardSignal, 'avg_latency'>;

/** A result whose signal contains no value that is mostly noise. */
export type ScreenedResult<Result> = Result & {
  /** The published pairs that are not in the signal, because their latency was not measured. Absent if there are none. */
  readonly without_latency?: Readonly<Record<string, EntryWithoutLatency>>;
  /** The estimates and standard errors of each model–task pair from which something was removed. */
  readonly noisy?: Readonly<Record<string, KeyDetails>>;
  /** The bounds to which the round clipped each request. */
  readonly bounds?: ResultBounds;
};

function isMostlyNoise({ mean, bound }: SignalMeasure, entry: RewardSignal, details: KeyDetails): boolean {
  const value = entry[mean];
  const error = details.standard_errors[mean];
  if (value === undefined || error === undefined) return false;
  if (!bound) return error > MAX_RATE_ERROR;
  // A model can be free, but it cannot be instant.
  if (mean === 'avg_latency' && value === 0) return error > 0;
  const minErrors = details.highest_knots?.[mean] === undefined ? MIN_STANDARD_ERRORS : MIN_HISTOGRAM_ERRORS;
  return error > bound.negligibleError && value < minErrors * error;
}

/**
 * Returns the number of scores with which a decrypted quality is published in about 19 of 20 rounds or more, whatever
 * its mean. The result is undefined if the fields do not measure quality.
 */
export function countScoresToPublish(fields: RoundLayout['fields'], noiseVariance: number): number | undefined {
  const sum = fields.find(({ name }) => name === 'quality');
  const count = fields.find(({ name }) => name === 'quality_samples');
  if (!sum || !count) return undefined;
  const noise = Math.sqrt(noiseVariance);
  const countError = noise / count.scale;
  // The decoder's standard error is largest for the mean that is furthest from the field's centre.
  const maxSlope = Math.max(sum.centre_units, sum.bound_units - sum.centre_units) / count.scale;
  const forAccuracy = (noise * Math.hypot(1, maxSlope)) / (MAX_RATE_ERROR * sum.scale);
  // Both thresholds apply to the noisy count, so add two of its standard errors.
  return Math.ceil(Math.max(DEFAULT_WITHHOLD_BELOW * countError, forAccuracy) + 2 * countError);
}

/** Returns a latency that no entry exceeds. A result that an earlier release stored does not state its bound. */
export const findLatencyBound = ({ signal, bounds }: ScreenedResult<DecodedSums>): number =>
  Object.values(signal.reward_signals).reduce(
    (max, entry) => Math.max(max, entry.avg_latency),
    bounds?.latency_s ?? LATENCY.bound.default,
  );

/** Records a placeholder in the same way as the decoder. */
const applyPlaceholder = (details: KeyDetails, placeholder: number): KeyDetails => ({
  ...details,
  standard_errors: { ...details.standard_errors, avg_latency: placeholder },
  unclamped: { ...details.unclamped, avg_latency: placeholder },
  clamped: details.clamped.filter((mean) => mean !== 'avg_latency'),
  latency_withheld: true,
});

/**
 * Withholds the values of a result that are mostly noise. A noisy quality score or cost is removed from its entry, and
 * a noisy success rate removes the whole entry. The signal's schema requires a latency, so a noisy one is replaced with
 * the latency bound, which favours no model. With the unit `router`, a noisy latency removes the entry instead.
 * Each removal is listed in `withheld` with the reason `noise`. This is post-processing, so it costs no privacy budget.
 * @returns the same object if nothing is withheld
 */
export function withholdNoisyValues<Result extends DecodedSums & { readonly privacy: { readonly unit: string } }>(
  result: Result,
): ScreenedResult<Result> {
  const entries = { ...result.signal.reward_signals };
  const details = { ...result.details };
  const placeholder = findLatencyBound(result);
  const noisy: Record<string, KeyDetails> = {};
  const added: Withheld[] = [];
  for (const [key, entry] of Object.entries(entries)) {
    const keyDetails = result.details[key];
    const isNoisy = (measure: SignalMeasure): boolean => isMostlyNoise(measure, entry, keyDetails);
    if (isNoisy(SUCCESS) || (result.privacy.unit === 'router' && isNoisy(LATENCY))) {
      delete entries[key];
      delete details[key];
      added.push({ key, reason: 'noise' });
      continue;
    }
    if (isNoisy(LATENCY) && !isPlaceholder(keyDetails, LATENCY.mean)) {
      entries[key] = { ...entry, avg_latency: placeholder };
      details[key] = applyPlaceholder(keyDetails, placeholder);
      added.push({ key, measure: LATENCY.mean, reason: 'noise' });
    }
    for (const { mean: measure } of OPTIONAL_MEASURES.filter(isNoisy)) {
      entries[key] = { ...entries[key] };
      delete entries[key][measure];
      added.push({ key, measure, reason: 'noise' });
    }
  }
  if (added.length === 0) return result;
  for (const { key } of added) noisy[key] = result.details[key];
  const earlier = result.withheld.filter(({ key, measure }) => measure === undefined || Object.hasOwn(entries, key));
  const signal = { ...result.signal, reward_signals: entries };
  return { ...result, signal, details, withheld: [...earlier, ...added], noisy };
}
