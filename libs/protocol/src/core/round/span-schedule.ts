/**
 * Chooses the rounds that each value carries (docs/design/protocol.md, "Carried totals"). The schedule reads only
 * published sums, because its choices are public, and must not reveal a closed count.
 */
import { type PartyId, type RoundConfig, type RoundNumber } from '@secagg/schema';
import { carriesTotals, nameFields } from '@secagg/schema/internal/layout/fields';
import { findPresence, type KeyedLayout, locateGatedMeasures } from '@secagg/schema/internal/layout/presence';
import {
  type CarriedValue,
  isValueClosed,
  listSpanStarts,
  listSpentValues,
  MAX_CARRY_MS,
} from '@secagg/schema/internal/layout/spans';
import { type Carried, MAX_CARRIED_ROUNDS } from '@secagg/schema/internal/messages/carried';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { getMeasureThreshold, getPresenceThreshold, readVariance, type RoundTerms } from './pair-minimum';

const WEEK_MS = 7 * DAY_MS;
/** Rounds start a little late, so a week can have one daily round fewer. */
const WHOLE_WEEK_MS = 6 * DAY_MS;
const LONG_SPAN_WEEKS = 4;
/** A router must still have a round when it claims its data, although its clock may be ahead. */
const MAX_AGE_MS = MAX_CARRY_MS - HOUR_MS;

/** The state of one value since the last round that opened it or tried it again. */
export interface Span {
  /** Only later rounds can be carried. */
  readonly afterRound: number;
  readonly sinceMs: number;
  /** Present if the next attempt is after four weeks instead of one. */
  readonly isLong?: true;
}

/** A summary of a cluster's published rounds. It can be stored as JSON. */
export interface SpanSchedule {
  /** Identifies the fields, because routers discard their totals if those change. */
  readonly fields: string;
  /** The published rounds that routers may still have, in increasing order. */
  readonly rounds: readonly { readonly round: number; readonly startMs: number; readonly endMs: number }[];
  readonly spans: Readonly<Record<string, Readonly<Record<CarriedValue, Span>>>>;
}

export type PublishedTerms = RoundTerms & Pick<RoundConfig, 'round' | 'start_ms' | 'round_time_ms' | 'carried'>;

const getWeek = (timeMs: number): number => Math.floor(timeMs / WEEK_MS);

/** Returns the time from which a round tries a value again, if its oldest retained round was at `firstMs`. */
export const findAttemptTime = ({ sinceMs, isLong }: Span, firstMs: number): number =>
  WEEK_MS * (isLong ? getWeek(sinceMs) + LONG_SPAN_WEEKS : getWeek(firstMs) + 1);

/** Returns an open value's published count as a multiple of the count that opens it. */
function getSurplus({ layout, privacy }: RoundTerms, size: number, pair: Float64Array, value: CarriedValue): number {
  const { fields, pair_minimum: minimum } = layout;
  const quality = locateGatedMeasures(fields).find(({ name }) => name === 'quality');
  const variance = readVariance(privacy);
  if (!minimum) return Infinity;
  if (value === 'requests')
    return pair[0] / getPresenceThreshold(minimum, fields[findPresence(fields)].scale, variance, size);
  if (!quality) return Infinity;
  const { scale } = fields[quality.presence];
  const count = fields.findIndex(({ name }) => name === 'quality_samples');
  const needed = getMeasureThreshold(minimum.measures?.quality ?? 0, scale, variance, size) / scale;
  return pair[count] / fields[count].scale / needed;
}

/**
 * Returns the schedule after a published round, or undefined if routers retain nothing of that round.
 * @param size the number of routers in the round
 * @param sums the published sums
 */
export function advanceSchedule(
  earlier: SpanSchedule | undefined,
  config: PublishedTerms,
  size: number,
  sums: Float64Array,
): SpanSchedule | undefined {
  const { layout, round, start_ms: startMs, round_time_ms: endMs } = config;
  if (startMs === undefined || !carriesTotals(layout.fields)) return undefined;
  const fields = nameFields(layout.fields);
  const before = earlier?.fields === fields ? earlier : undefined;
  const { requests, scores } = listSpentValues(config, sums);
  const spent = { requests: new Set(requests), scores: new Set(scores) };
  const starts = listSpanStarts(config);

  const advance = (key: string, k: number, value: CarriedValue): Span => {
    const span = before?.spans[key]?.[value] ?? { afterRound: round - 1, sinceMs: startMs };
    if (!spent[value].has(key)) return span;
    const carriedFromMs = starts?.[key]?.[value];
    const lengthMs = endMs - (carriedFromMs ?? startMs);
    const pair = sums.subarray(k * layout.fields.length, (k + 1) * layout.fields.length);
    const isLong = isValueClosed(layout, sums, k, value)
      ? span.isLong || (carriedFromMs !== undefined && lengthMs >= WHOLE_WEEK_MS)
      : span.isLong && lengthMs > WEEK_MS && getSurplus(config, size, pair, value) * WEEK_MS <= lengthMs;
    return { afterRound: round, sinceMs: endMs, ...(isLong && { isLong }) };
  };
  const spans = layout.keys.flatMap((key, k) =>
    isWatchKey(key)
      ? []
      : [[key, { requests: advance(key, k, 'requests'), scores: advance(key, k, 'scores') }] as const],
  );
  const retained = before?.rounds.filter((entry) => entry.startMs < startMs && endMs - entry.endMs < MAX_AGE_MS) ?? [];
  const rounds = [...retained, { round, startMs, endMs }].slice(-MAX_CARRIED_ROUNDS);
  return { fields, rounds, spans: Object.fromEntries(spans) };
}

export interface Carriers {
  /** The routers that are expected to take part, each with the rounds that it has retained. */
  readonly retained: ReadonlyMap<string, { has(round: number): boolean }>;
  /** The lowest minimum of participants that a period may have. */
  readonly quorum: number;
}

interface NextRound {
  readonly layout: KeyedLayout;
  readonly startMs: number;
  readonly nowMs: number;
}

/** Returns what the next round carries, or undefined if no value is due. */
export function planCarried(
  schedule: SpanSchedule | undefined,
  { layout, startMs, nowMs }: NextRound,
  { retained, quorum }: Carriers,
): Carried | undefined {
  if (schedule?.fields !== nameFields(layout.fields)) return undefined;
  const routers = [...retained.keys()].sort() as PartyId[];
  const available = schedule.rounds
    .filter((entry) => entry.startMs < startMs && nowMs - entry.endMs < MAX_AGE_MS)
    .map((entry) => ({ ...entry, without: routers.filter((router) => !retained.get(router)?.has(entry.round)) }))
    .filter(({ without }) => routers.length - without.length >= Math.max(1, quorum));
  const listRounds = (span: Span): typeof available => available.filter(({ round }) => round > span.afterRound);
  const isDue = (span: Span): boolean => {
    const first = listRounds(span).at(0);
    return first !== undefined && nowMs >= findAttemptTime(span, first.endMs);
  };
  const hasScores = layout.fields.some(({ name }) => name === 'quality');
  const keys = layout.keys.flatMap((name, key) => {
    const spans = schedule.spans[name] as SpanSchedule['spans'][string] | undefined;
    if (!spans) return [];
    const requests = listRounds(spans.requests).length;
    // Scores would end a long span of requests early, so they wait for it.
    if (spans.requests.isLong && !isDue(spans.requests)) return [];
    const scores = hasScores && isDue(spans.scores) ? listRounds(spans.scores).length : 0;
    return scores > 0 || isDue(spans.requests) ? [{ key, requests, scores }] : [];
  });
  if (keys.length === 0) return undefined;
  const used = available.slice(-Math.max(...keys.flatMap(({ requests, scores }) => [requests, scores])));
  const rounds = used.map((entry) => ({
    round: entry.round as RoundNumber,
    start_ms: entry.startMs,
    ...(entry.without.length > 0 && { without: entry.without }),
  }));
  return { rounds, keys };
}
