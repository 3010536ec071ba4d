/**
 * Computes the values and 95% intervals that people read, so that every display of a result agrees. The pages bundle
 * this module, so it must not depend on zod.
 */
import { clamp } from '../clamp';
import {
  type DisplayedQuantity,
  isLatencyInterval,
  isPercentile,
  type Percentile,
  PERCENTILE_BY_NAME,
  type PercentileField,
  QUANTITY_BY_NAME,
} from '../signal/quantities';
import { type RewardSignal } from '../signal/signal';
import { splitKey } from '../signal/split-key';
import { type DecodedSums, type KeyDetails, type Measure, type ValueSpan } from './decode';
import { GENERAL_TASK } from './general-task';
import { type EntryWithoutLatency, type ScreenedResult } from './noisy-values';
import { type PairMinimum } from './signed-pairs';

/** A value and its 95% interval, in the units of a signal. */
export interface DisplayedValue {
  readonly value: number;
  readonly low: number;
  /** Infinity if only a lower bound is known. Show `low` in that case, because `value` tends to be too low. */
  readonly high: number;
  /** One standard error. A percentile, a range and a mean latency from a histogram have none, because they are asymmetric. */
  readonly error?: number;
  /** Whether the signal withholds the value as mostly noise. Never show such a value without its interval. */
  readonly isWithheld?: boolean;
  /** If the cap lowers a mean latency, the plain mean. Show {@link LIMITED_SUFFIX} after the capped value. */
  readonly unlimited?: number;
  /** Whether a cost is known only as the range from `low` to `high`. Show both ends, and not `value`, the plain mean. */
  readonly is_range?: boolean;
}

type PresentedResult = ScreenedResult<DecodedSums> & { readonly robust?: unknown };
type Percentiles = Pick<KeyDetails, PercentileField>;

export const WEIGHT_NOTE =
  'Values describe the counted requests, so busy routers and busy hours can weigh less than in the traffic.';
export const LOWER_BOUND_NOTE = '"At least" means that slower or more expensive requests may be hidden.';
export const LIMITED_SUFFIX = '*';
export const CAP_NOTE = 'The mean latency counts each request as at most eight times the median.';
export const LIMITED_NOTE = `${LIMITED_SUFFIX} indicates that this cap lowers the mean.`;
export const RANGE_NOTE =
  'A cost "from … to …" depends on requests above 24 times the median, which may be honest or a mistake such as cents.';

type Entries = Pick<PresentedResult, 'without_latency'> & {
  readonly signal: Pick<DecodedSums['signal'], 'reward_signals'>;
};
type Entry = EntryWithoutLatency & Partial<Pick<RewardSignal, 'avg_latency'>>;

/** Returns the values of a published pair, whether or not it has an entry in the signal. */
export function findEntry({ signal, without_latency: others = {} }: Entries, key: string): Entry | undefined {
  if (Object.hasOwn(signal.reward_signals, key)) return signal.reward_signals[key];
  return Object.hasOwn(others, key) ? others[key] : undefined;
}

/** Lists the published pairs in the order of a catalogue, including those without an entry in the signal. */
export const listPublishedKeys = ({ signal, without_latency: others = {} }: Entries): string[] =>
  [...Object.keys(signal.reward_signals), ...Object.keys(others)].sort();

/** Returns true if a result's mean latencies come from histograms, so that {@link CAP_NOTE} applies. */
export const capsLatency = ({ details }: Pick<DecodedSums, 'details'>): boolean =>
  Object.values(details).some((pair) => pair.latency_limit_s !== undefined);

/**
 * Returns the standard error of a success rate, combining noise and sampling error. The sampling error is computed
 * after adding two successes and two failures (Agresti and Coull, 1998), because it would otherwise be 0 for a rate of
 * 0 or 1. It also applies to a mean score q, because a value between 0 and 1 has a variance of at most q(1 − q).
 */
export function rateError(rate: number, noiseError: number, requests: number): number {
  const count = Math.max(1, requests);
  const adjusted = (rate * count + 2) / (count + 4);
  return Math.sqrt(noiseError ** 2 + (adjusted * (1 - adjusted)) / count);
}

/** Reads a percentile of a pair's details or of a model's profile. A percentile without an interval is not shown. */
export function readPercentile(source: Percentiles, name: Percentile['name']): DisplayedValue | undefined {
  const { interval: field } = PERCENTILE_BY_NAME[name];
  const value = source[name];
  const interval = isLatencyInterval(field) ? source.latency_intervals?.[field] : source[field];
  return value === undefined || !interval ? undefined : { value, low: interval.low, high: interval.high ?? Infinity };
}

type Estimate = Omit<DisplayedValue, 'high'> & { readonly high: number | null };

/** Reads one quantity of a model's profile, or returns undefined if the profile lacks it. */
export function readProfileValue(
  profile: Percentiles & { readonly estimates?: Readonly<Record<string, Estimate>> },
  quantity: DisplayedQuantity,
): DisplayedValue | undefined {
  if (isPercentile(quantity)) return readPercentile(profile, quantity);
  const estimate = profile.estimates?.[quantity];
  return estimate && { ...estimate, high: estimate.high ?? Infinity };
}

/** A result without its sums has no interval, and then only a lower bound. */
function readHistogramLatency(details: KeyDetails, value: number): DisplayedValue {
  const { latency_intervals: intervals, standard_errors: errors, clamped, unclamped } = details;
  const low = intervals?.mean.low ?? Math.max(0, value - 2 * errors.avg_latency);
  const plainMean = clamped.includes('avg_latency') && { unlimited: unclamped.avg_latency };
  return { value, low, high: intervals?.mean.high ?? Infinity, isWithheld: false, ...plainMean };
}

function readCostRange(
  { low, high }: Required<KeyDetails>['cost_range'],
  value: number,
  error?: number,
): DisplayedValue {
  if (high !== null) return { value, low, high, isWithheld: false, is_range: true };
  return { value, error, low, high: Infinity, isWithheld: false };
}

function readMeasure(result: PresentedResult, key: string, entry: Entry, measure: Measure): DisplayedValue | undefined {
  const details = result.details[key];
  const decoded = result.noisy?.[key] ?? details;
  const isLatency = measure === 'avg_latency';
  const published = isLatency && details.latency_withheld ? details.visible_latency_s : entry[measure];
  if (isLatency && decoded.highest_knots?.avg_latency !== undefined)
    return published === undefined ? undefined : readHistogramLatency(details, published);
  if (isLatency && decoded.latency_withheld && published === undefined) return undefined;
  const estimate = published ?? decoded.unclamped[measure];
  if (estimate === undefined) return undefined;
  const range = measure === 'cost_efficiency' ? details.cost_range : undefined;
  if (range) return readCostRange(range, estimate, details.standard_errors.cost_efficiency);

  const { isRate } = QUANTITY_BY_NAME[measure];
  const max = isRate ? 1 : Infinity;
  const value = clamp(estimate, 0, max);
  const noise = decoded.standard_errors[measure] ?? 0;
  const samples = measure === 'quality_score' ? decoded.quality_samples : entry.total_samples;
  // With robust aggregation, the variation between groups already includes both noise and sampling error.
  const error = isRate && samples !== undefined && !result.robust ? rateError(value, noise, samples) : noise;
  const low = clamp(value - 2 * error, 0, max);
  const high = isLatency && details.clipped?.avg_latency ? Infinity : clamp(value + 2 * error, 0, max);
  return { value, error, low, high, isWithheld: published === undefined };
}

/**
 * Reads one quantity of a model–task pair. The value is never a placeholder or a substitute.
 * @param result the output of `presentResult`, or the response of a signal route
 * @returns undefined if the whole pair is withheld, or if the quantity was not measured
 */
export function readDisplayedValue(
  result: PresentedResult,
  key: string,
  quantity: DisplayedQuantity,
): DisplayedValue | undefined {
  const entry = findEntry(result, key);
  if (!entry) return undefined;
  if (isPercentile(quantity)) return readPercentile(result.details[key], quantity);
  return readMeasure(result, key, entry, quantity);
}

function formatTwoDigits(value: number, round: (scaled: number) => number): string {
  if (value === 0) return '0';
  const step = 10 ** (Math.floor(Math.log10(value)) - 1);
  // Without toFixed, 0.3 / 0.01 could be rounded down to 29.
  const digits = round(Number((value / step).toFixed(6)));
  return String(Number((digits * step).toPrecision(2)));
}

/** Formats the plain mean that accompanies a capped one. */
export const formatPlainMean = (value: number): string => `plain mean ${formatTwoDigits(value, Math.round)}`;

/** Returns the number that {@link formatRange} shows for a lower bound. */
export const roundLowerBound = (low: number): number => Number(formatTwoDigits(low, Math.floor));

/** Formats an asymmetric interval as "4.1 (2.8–6)", "at least 2.8" or "from 2.8 to 6". The ends are rounded outwards. */
export function formatRange({ value, low, high, is_range: isRange }: DisplayedValue): string {
  const from = roundLowerBound(low);
  if (high === Infinity) return `at least ${from}`;
  const to = formatTwoDigits(high, Math.ceil);
  return isRange ? `from ${from} to ${to}` : `${formatTwoDigits(value, Math.round)} (${from}–${to})`;
}

type DatedSpan = Omit<ValueSpan, 'rounds'> | undefined;

/**
 * Formats the days of a row's carried values as "30 Dec to 6 Jan". The scores have days only if they are carried or the
 * requests have days, and if the two differ.
 */
export function describeCarriedSpans(
  requests: DatedSpan,
  scores: DatedSpan,
  formatDay: (time: string) => string,
): { readonly requests: string | undefined; readonly scores: string | undefined } {
  const format = (span: DatedSpan): string | undefined =>
    span && [...new Set([formatDay(span.from), formatDay(span.to)])].join(' to ');
  const row = requests?.is_carried && format(requests);
  const quality = (row ?? scores?.is_carried) ? format(scores) : undefined;
  return { requests: row, scores: quality === row ? undefined : quality };
}

const MAX_CLOSED_NAMES = 10;

export const describePairMinimum = ({ routers, requests }: PairMinimum): string =>
  `a pair is decrypted only if about ${routers} routers have ${requests} requests each, or more routers have as many in total`;

/** The policy may have dropped the minimum after the round, so this promises nothing about later rounds. */
export const describePastMinimum = ({ routers, requests }: PairMinimum): string =>
  `a pair needed about ${routers} routers with ${requests} requests each, or more routers with as many in total`;

/** Returns undefined if the policy has no minimum per measure, or no optional measure. */
export function describeMeasureMinimum({ measures = {} }: PairMinimum): string | undefined {
  const caps = Object.entries(measures).map(([name, cap]) => `${cap} for ${name}`);
  if (caps.length === 0) return undefined;
  return `an optional measure is decrypted only if its values clearly exceed one router's cap (${caps.sort().join(', ')})`;
}

/** Returns the models whose pairs all remained encrypted, and have no older value. */
export function listClosedModels(result: ClosedPairs): string[] {
  const { withheld } = result;
  const closed = new Set(withheld.flatMap(({ key, reason }) => (reason === 'few_routers' ? splitKey(key).model : [])));
  for (const key of [...listPublishedKeys(result), ...Object.keys(result.pooled?.older ?? {})])
    closed.delete(splitKey(key).model);
  for (const { key, reason } of withheld) if (reason !== 'few_routers') closed.delete(splitKey(key).model);
  return [...closed];
}

interface ClosedPairs extends Entries, Pick<DecodedSums, 'withheld'> {
  readonly details?: DecodedSums['details'];
  readonly pair_minimum?: PairMinimum | undefined;
  readonly pooled?: {
    readonly rounds: readonly number[];
    readonly open_rounds?: Readonly<Record<string, number>>;
    readonly older?: Readonly<Record<string, unknown>> | undefined;
  };
}

const limitNames = (names: readonly string[]): string[] => [
  ...names.slice(0, MAX_CLOSED_NAMES),
  ...(names.length > MAX_CLOSED_NAMES ? [`${names.length - MAX_CLOSED_NAMES} more`] : []),
];

const isGeneral = (key: string): boolean => key.endsWith(`:${GENERAL_TASK}`);

/**
 * Every signed catalogue has the task `general`, even if the routers use only other tasks. Its closed pairs are
 * therefore listed only if the task was decrypted for some model.
 */
function listClosedKeys(result: ClosedPairs): string[] {
  const { withheld } = result;
  const closed = withheld.flatMap(({ key, reason }) => (reason === 'few_routers' ? key : []));
  const usesGeneral =
    listPublishedKeys(result).some(isGeneral) ||
    withheld.some(({ key, reason }) => reason !== 'few_routers' && isGeneral(key));
  return usesGeneral ? closed : closed.filter((key) => !isGeneral(key));
}

/**
 * Names the closed models, counts the closed pairs of other models, and states how many rounds a pooled pair covers if
 * it was closed in some of them. Returns undefined if there is nothing to report.
 */
export function describeClosedPairs(result: ClosedPairs): string | undefined {
  const models = listClosedModels(result);
  const { length: others } = listClosedKeys(result).filter((key) => !models.includes(splitKey(key).model));
  const closed = [
    ...limitNames(models),
    ...(others > 0 ? [`${others} ${others === 1 ? 'task' : 'tasks'} of the published models`] : []),
  ];
  const { rounds = [], open_rounds: openRounds = {} } = result.pooled ?? {};
  const partial = Object.entries(openRounds)
    // A carried value is shown with its dates instead.
    .filter(([key]) => !result.details?.[key]?.spans?.requests?.is_carried)
    .sort(([, a], [, b]) => a - b)
    .map(([key, count]) => `${key} (${count} of ${rounds.length})`);
  const sentences = [
    ...(closed.length > 0 ? [`Not decrypted, because too few routers had enough requests: ${closed.join(', ')}.`] : []),
    ...(partial.length > 0 ? [`Only some rounds decrypted ${limitNames(partial).join(', ')}.`] : []),
  ];
  if (sentences.length === 0) return undefined;
  if (result.pair_minimum) sentences.push(`At that time, ${describePastMinimum(result.pair_minimum)}.`);
  return sentences.join(' ');
}
