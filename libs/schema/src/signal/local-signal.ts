/** Reads a router's own signal, and tolerates the forms that common counters and JSON libraries produce. */
import { describeOmissions, formatNames, type SignalWarning } from '../layout/signal-report';
import { type DeclaredMeasures } from './declared-measures';
import { isRecord, type LostMean, removeEmptyMeasures } from './empty-measures';
import { MAX_KEY_LENGTH, signalKeySchema } from './key';
import { listUnknownFields, parseRequestSignal, type RequestSignal } from './request-signal';
import { MAX_SIGNAL_KEYS } from './signal';

export interface ParsedSignal {
  readonly signal: RequestSignal;
  /** Present if requests were dropped because of their names. */
  readonly warning: SignalWarning | undefined;
  /** Present if a mean was NaN, null or absent although requests should have had its measure. */
  readonly nanWarning: SignalWarning | undefined;
  readonly notes: readonly SignalWarning[];
}

/**
 * Validates a signal without its idle pairs, invalid names and empty measures, which must not cause a rejection.
 * @throws SecaggError `invalid`, with the offending field in `details.path`
 */
export function parseLocalSignal(
  value: unknown,
  declared: DeclaredMeasures = {},
  maxKeys = MAX_SIGNAL_KEYS,
): ParsedSignal {
  const input = isRecord(value) ? { ...value } : undefined;
  // Go encodes a nil map as null.
  if (input?.reward_signals === null) input.reward_signals = {};
  const given = input?.reward_signals;
  const pairs = isRecord(given) ? given : {};
  const keys = Object.keys(pairs);
  const idle = keys.filter((key) => countRequests(pairs[key]) === 0);
  const invalid = keys.filter((key) => countRequests(pairs[key]) !== 0 && !signalKeySchema.safeParse(key).success);
  const dropped = new Set([...idle, ...invalid]);
  if (input && dropped.size > 0)
    input.reward_signals = Object.fromEntries(Object.entries(pairs).filter(([key]) => !dropped.has(key)));

  const { input: cleaned, lost: lostMeans } = removeEmptyMeasures(input ?? value, declared.signalMeasures);
  const signal = parseRequestSignal(cleaned, maxKeys);
  const notes = describeOmissions(signal, listUnknownFields(cleaned, signal));
  if (idle.length > 0) notes.push(describeIdlePairs(idle));
  const lost = invalid.reduce((sum, key) => sum + (countRequests(pairs[key]) ?? 0), 0);
  return {
    signal,
    notes,
    warning: invalid.length > 0 ? describeInvalidNames(invalid, lost) : undefined,
    nanWarning: lostMeans.length > 0 ? describeLostMeans(lostMeans) : undefined,
  };
}

function countRequests(entry: unknown): number | undefined {
  const count = isRecord(entry) ? entry.total_samples : undefined;
  return typeof count === 'number' && Number.isSafeInteger(count) && count >= 0 ? count : undefined;
}

const describeIdlePairs = (keys: readonly string[]): SignalWarning => ({
  code: 'signal_idle_pairs',
  detail: `these pairs of the latest signal have no requests and were dropped: ${formatNames(keys)}`,
  action: 'check their total_samples if they were not idle',
});

const describeLostMeans = (lost: readonly LostMean[]): SignalWarning => ({
  code: 'signal_mean_nan',
  detail:
    `the ${[...new Set(lost.map(({ field }) => field))].join(' and ')} of ` +
    `${formatNames([...new Set(lost.map(({ key }) => key))])} was NaN, null or absent, although its count ` +
    'or a declaration promises a value; epsilon does not cover a request that removes a mean',
  action:
    'make the router average only the requests that have a value, and send their number, even 0, in quality_samples ' +
    'or cost_samples; list a measure in signalMeasures only if every request has it',
});

const describeInvalidNames = (keys: readonly string[], requests: number): SignalWarning => ({
  code: 'signal_invalid_names',
  detail: `${requests} requests were dropped from a signal, because no catalogue can list ${formatNames(keys)}`,
  action: `name each pair model:task, with at most ${MAX_KEY_LENGTH} characters and no control characters`,
});
