/**
 * Removes values that are mostly noise from a result before it is handed to a consumer of the plain signal, which has
 * no field for a standard error. Transcripts and `signal.json` contain the result before this step.
 */
import { MEASURES, type MeasureSpec, OPTIONAL_MEASURES } from '../signal/measures';
import { type RewardSignal } from '../signal/signal';
import { type DecodedSums, type KeyDetails, type Withheld } from './decode';

/**
 * A latency or cost must be at least this many standard errors. A lower threshold would publish only the rounds in
 * which the noise happened to inflate the value.
 */
const MIN_STANDARD_ERRORS = 4;
/** The largest standard error of a success rate or quality score, which range from 0 to 1. */
const MAX_RATE_ERROR = 0.2;

/** A result whose signal contains no value that is mostly noise. */
export type ScreenedResult<Result> = Result & {
  /** The estimates and standard errors of each model–task pair from which something was removed. */
  readonly noisy?: Readonly<Record<string, KeyDetails>>;
};

function isMostlyNoise(
  { mean, bound }: MeasureSpec,
  entry: RewardSignal,
  { standard_errors: errors }: KeyDetails,
): boolean {
  const [value, error] = [entry[mean], errors[mean]];
  if (value === undefined || error === undefined) return false;
  return bound ? error > bound.negligibleError && value < MIN_STANDARD_ERRORS * error : error > MAX_RATE_ERROR;
}

/**
 * Withholds the values of a round with unit `router` that are mostly noise. A noisy quality score or cost is removed
 * from its entry. A noisy success rate or latency removes the whole entry, because the signal's schema requires both.
 * Each removal is listed in `withheld` with the reason `noise`. This is post-processing, so it costs no privacy budget.
 * @returns the same object if nothing is withheld, and for rounds with unit `request`
 */
export function withholdNoisyValues<Result extends DecodedSums & { readonly privacy: { readonly unit: string } }>(
  result: Result,
): ScreenedResult<Result> {
  if (result.privacy.unit !== 'router') return result;
  const entries = { ...result.signal.reward_signals };
  const details = { ...result.details };
  const noisy: Record<string, KeyDetails> = {};
  const added: Withheld[] = [];
  for (const [key, entry] of Object.entries(entries)) {
    const keyDetails = result.details[key];
    const isNoisy = (measure: MeasureSpec): boolean => isMostlyNoise(measure, entry, keyDetails);
    if (MEASURES.some((measure) => measure.count === 'samples' && isNoisy(measure))) {
      delete entries[key];
      delete details[key];
      added.push({ key, reason: 'noise' });
      noisy[key] = keyDetails;
      continue;
    }
    for (const { mean: measure } of OPTIONAL_MEASURES.filter(isNoisy)) {
      entries[key] = { ...entries[key] };
      delete entries[key][measure];
      added.push({ key, measure, reason: 'noise' });
      noisy[key] = keyDetails;
    }
  }
  if (added.length === 0) return result;
  const earlier = result.withheld.filter(({ key, measure }) => measure === undefined || Object.hasOwn(entries, key));
  const signal = { ...result.signal, reward_signals: entries };
  return { ...result, signal, details, withheld: [...earlier, ...added], noisy };
}
