/** Reads the spans of a round's values from its announcement (docs/design/protocol.md, "Carried totals"). */
import { type RoundConfig } from '../messages/round';
import { isWatchKey } from '../signal/watch-keys';
import { DAY_MS } from '../time-units';
import { isClosed, isMeasureClosed, type KeyedLayout } from './presence';

/** A router deletes a round's totals this long after the round. */
export const MAX_CARRY_MS = 28 * DAY_MS;

/** The values of a model–task pair. Its `scores` are the fields of quality, and its `requests` are all others. */
export const CARRIED_VALUES = ['requests', 'scores'] as const;
export type CarriedValue = (typeof CARRIED_VALUES)[number];

/** The time at which each carried value of a pair starts. An absent value covers only the round's own period. */
export type SpanStarts = Readonly<Partial<Record<CarriedValue, number>>>;

export interface SpannedRound extends Pick<RoundConfig, 'carried'> {
  readonly layout: KeyedLayout;
}

/** Returns the spans of the pairs that a round carries, or undefined if it carries none. */
export function listSpanStarts({ layout, carried }: SpannedRound): Record<string, SpanStarts> | undefined {
  if (!carried) return undefined;
  const { rounds, keys } = carried;
  const entries = keys.map((entry) => {
    const values = CARRIED_VALUES.filter((value) => entry[value] > 0);
    const starts = values.map((value) => [value, rounds[rounds.length - entry[value]].start_ms] as const);
    return [layout.keys[entry.key], Object.fromEntries(starts)] as const;
  });
  return Object.fromEntries(entries);
}

/** The times that a round's values cover. */
export interface RoundSpans {
  /** Absent if the round had no period, or if an earlier release stored the round without it. */
  readonly period?: { readonly startMs: number; readonly endMs: number } | undefined;
  /** By model–task pair. Each span ends with `period`. Absent if the round carried nothing. */
  readonly spans?: Readonly<Record<string, SpanStarts>> | undefined;
  /** The rounds that the longest span includes, oldest first. Present together with `spans`. */
  readonly carriedRounds?: readonly CarriedRound[] | undefined;
}

type CarriedRound = Readonly<Record<'round' | 'startMs', number>>;

export function readRoundSpans(config: SpannedRound & Pick<RoundConfig, 'start_ms' | 'round_time_ms'>): RoundSpans {
  const { start_ms: startMs, round_time_ms: endMs } = config;
  const spans = listSpanStarts(config);
  const carriedRounds = config.carried?.rounds.map(({ round, start_ms }) => ({ round, startMs: start_ms }));
  return { ...(startMs !== undefined && { period: { startMs, endMs } }), ...(spans && { spans, carriedRounds }) };
}

/** Returns the earlier rounds whose totals a round adds to one value, oldest first. */
export function listCarriedRounds(
  { spans, carriedRounds = [] }: RoundSpans,
  key: string,
  value: CarriedValue,
): readonly CarriedRound[] {
  const fromMs = spans?.[key]?.[value];
  return fromMs === undefined ? [] : carriedRounds.filter(({ startMs }) => startMs >= fromMs);
}

/** Returns the rounds whose data is not in one value, given those among them that decrypted it. */
export function listMissingRounds<Round extends RoundSpans & { readonly round: number }>(
  rounds: readonly Round[],
  opened: readonly Round[],
  key: string,
  value: CarriedValue,
): Round[] {
  const carried = new Set(opened.flatMap((entry) => listCarriedRounds(entry, key, value)).map(({ round }) => round));
  return rounds.filter((entry) => !opened.includes(entry) && !carried.has(entry.round));
}

/** Returns whether a value of the key at index `k` stayed encrypted in a round with these published sums. */
export const isValueClosed = (layout: KeyedLayout, sums: ArrayLike<number>, k: number, value: CarriedValue): boolean =>
  value === 'requests' ? isClosed(layout, sums, k) : isMeasureClosed(layout, sums, k, 'quality');

/** For each value, the keys whose totals no later round may carry. */
export type SpentValues = Readonly<Record<CarriedValue, readonly string[]>>;

/** Returns the values that a published round has opened or tried again. */
export function listSpentValues({ layout, carried }: SpannedRound, sums: ArrayLike<number>): SpentValues {
  const tried = new Map(carried?.keys.map((entry) => [entry.key, entry]));
  // A round that carries only scores also ends the span of the requests, which must not outlast that of the scores.
  const isTried = (k: number, value: CarriedValue): boolean =>
    value === 'requests' ? tried.has(k) : (tried.get(k)?.scores ?? 0) > 0;
  const select = (value: CarriedValue): string[] =>
    layout.keys.filter((key, k) => !isWatchKey(key) && (isTried(k, value) || !isValueClosed(layout, sums, k, value)));
  return { requests: select('requests'), scores: select('scores') };
}
