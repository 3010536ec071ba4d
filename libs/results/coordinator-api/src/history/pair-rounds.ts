/** Extracts one model–task pair from a round, and decodes it from one round or several, as the table of models does. */
import { type DecodedSums } from '@secagg/schema';
import { type DisplayedValue, readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { omitsFailedLatencies } from '@secagg/schema/internal/layout/fields';
import {
  addRounds,
  decodeTotals,
  type PoolableRound,
  selectPoolable,
} from '@secagg/schema/internal/layout/pool-rounds';
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { presentResult } from '@secagg/schema/internal/layout/present-result';
import { type CarriedValue, isValueClosed, listCarriedRounds } from '@secagg/schema/internal/layout/spans';
import { computeTotalErrors } from '@secagg/schema/internal/layout/total-errors';
import { type DisplayedQuantity, QUANTITY_NAMES } from '@secagg/schema/internal/signal/quantities';
import { buildHeader } from '../serve-signal';
import { type Timed } from './time-groups';

/** A round whose sums cannot be combined, because it is robust or because the service did not store them. */
interface DecodedRound {
  readonly timeMs: number;
  readonly result: Pick<DecodedSums, 'details'> & { readonly signal: Pick<DecodedSums['signal'], 'reward_signals'> };
  readonly isRobust: boolean;
  readonly omitsFailedLatencies: boolean;
}

export type HistorySource = PoolableRound | DecodedRound;

export interface Measurement {
  readonly shown: DisplayedValue;
  /** The standard error from noise and sampling, without a percentile's fixed allowance for the knots. */
  readonly error: number | undefined;
}

export interface PairValues {
  /** The number of rounds behind the values, including carried ones. */
  readonly rounds: number;
  /** The time of the latest of those rounds, whose settings the others share. */
  readonly latestMs?: number;
  readonly values: Partial<Record<DisplayedQuantity, Measurement>>;
}

export const isPoolable = (round: HistorySource): round is PoolableRound => 'source' in round;

export const measuresOnlySuccesses = (round: HistorySource): boolean =>
  isPoolable(round) ? omitsFailedLatencies(round.layout.fields) : round.omitsFailedLatencies;

/** Removes all other pairs, and also this one if it remained encrypted. */
function selectPair(round: HistorySource, key: string): HistorySource {
  if (!isPoolable(round)) {
    const select = <Value>(all: Readonly<Record<string, Value>>): Record<string, Value> =>
      Object.hasOwn(all, key) ? { [key]: all[key] } : {};
    const { signal, details } = round.result;
    return {
      ...round,
      result: { signal: { reward_signals: select(signal.reward_signals) }, details: select(details) },
    };
  }
  const { layout, source } = round;
  const { fields } = layout;
  const index = layout.keys.indexOf(key);
  const isOpen = index >= 0 && !isClosed(layout, source.sums, index);
  const sums = isOpen ? fields.map((_, offset) => source.sums[index * fields.length + offset]) : [];
  return {
    ...round,
    layout: { keys: isOpen ? [key] : [], fields },
    source: { kind: 'sums', sums, noiseVariance: source.noiseVariance },
  };
}

const isTime = (ms: number | undefined): boolean => !Number.isNaN(new Date(ms ?? NaN).getTime());

/** Like {@link selectPair}, but returns undefined if the stored round is damaged. */
export function readPair(round: HistorySource, key: string): HistorySource | undefined {
  try {
    const selected = selectPair(round, key);
    if (!isPoolable(selected)) decodePair([selected], key);
    else if (!hasValidSums(selected)) return undefined;
    return isTime(selected.timeMs) ? selected : undefined;
  } catch {
    return undefined;
  }
}

const hasValidSums = ({ layout, source, period, carriedRounds = [] }: PoolableRound): boolean =>
  [period?.startMs ?? 0, period?.endMs ?? 0, ...carriedRounds.map(({ startMs }) => startMs)].every(isTime) &&
  layout.fields.length > 0 &&
  layout.fields.every(({ name, scale }) => typeof name === 'string' && scale > 0) &&
  Array.from(source.sums).every((sum) => Math.abs(sum) <= Number.MAX_SAFE_INTEGER) &&
  source.noiseVariance >= 0;

/**
 * Sets `carriedFromMs` on the rounds that opened a carried value of the pair.
 * @param rounds results of {@link selectPair}
 */
export function markSpans(
  rounds: readonly HistorySource[],
  key: string,
  value: CarriedValue,
): (HistorySource & Timed)[] {
  const times = new Map(rounds.filter(isPoolable).map(({ round, timeMs }) => [round, timeMs]));
  return rounds.map((round) => {
    if (!isPoolable(round) || round.layout.keys.length === 0) return round;
    const carried = listCarriedRounds(round, key, value);
    if (carried.length === 0 || isValueClosed(round.layout, round.source.sums, 0, value)) return round;
    // If the service lacks the first round, that round took place when the next period began.
    return { ...round, carriedFromMs: times.get(carried[0].round) ?? (carried.at(1) ?? round.period)?.startMs };
  });
}

/** With the unit `router`, a noisy latency would remove the whole pair, which only consumers of a signal need. */
const privacy = { unit: 'request' };

/**
 * Combines the rounds that have the settings of the latest one with the pair. If that one has no sums, it stands alone.
 * @param rounds results of {@link selectPair}, latest first
 * @param value the value whose carried rounds are counted
 */
export function decodePair(
  rounds: readonly HistorySource[],
  key: string,
  value: CarriedValue = 'requests',
): PairValues {
  const open = rounds.filter((round) =>
    isPoolable(round) ? round.layout.keys.length > 0 : Object.hasOwn(round.result.details, key),
  );
  const latest = open.at(0);
  if (!latest) return { rounds: 0, values: {} };
  if (!isPoolable(latest)) {
    const stored = { ...(latest.result as DecodedSums), withheld: [], privacy, robust: latest.isRobust };
    return { rounds: 1, latestMs: latest.timeMs, values: readValues(presentResult(stored, []), key) };
  }
  const pooled = selectPoolable(open.filter(isPoolable));
  const totals = addRounds(pooled);
  const result = presentResult({ ...decodeTotals(latest.layout, totals, buildHeader('', pooled)), privacy }, pooled);
  const errors = computeTotalErrors(result, latest.layout, totals).get(key);
  const opened = pooled.filter(({ layout, source }) => !isValueClosed(layout, source.sums, 0, value));
  const carried = opened.flatMap((round) => listCarriedRounds(round, key, value));
  return { rounds: pooled.length + carried.length, latestMs: latest.timeMs, values: readValues(result, key, errors) };
}

function readValues(
  result: DecodedSums,
  key: string,
  errors?: Partial<Record<DisplayedQuantity, number>>,
): PairValues['values'] {
  return Object.fromEntries(
    QUANTITY_NAMES.flatMap((quantity) => {
      const shown = readDisplayedValue(result, key, quantity);
      return shown && !shown.isWithheld ? [[quantity, { shown, error: errors?.[quantity] ?? shown.error }]] : [];
    }),
  );
}
