/**
 * Predicts when the coordinator tries a pair's carried requests, by applying its schedule to the verified rounds. If the
 * node lacks earlier rounds, it assumes that they have lengthened every span, so each time is an upper bound.
 */
import { type KnownRound } from '@secagg/node-feature/core-types';
import {
  advanceSchedule,
  findAttemptTime,
  type SpanSchedule,
} from '@secagg/protocol/internal/core/round/span-schedule';
import { type RoundLayout, type RoundNumber } from '@secagg/schema';
import { nameFields } from '@secagg/schema/internal/layout/fields';
import { type PairMinimum } from '@secagg/schema/internal/layout/signed-pairs';
import { type Carried } from '@secagg/schema/internal/messages/carried';
import { type AccountPeriod } from '../../store/observations/claims/account-table';
import { getShareVariance } from '../rounds/verified-rounds';

export class AttemptTimes {
  private schedule: SpanSchedule | undefined;
  private latest: Pick<KnownRound, 'round' | 'period'> = { round: 0 };
  private applied = new Set<number>();

  /** @param rounds the verified rounds, latest first */
  learn(rounds: readonly KnownRound[], minimum: PairMinimum | undefined): void {
    // A node fetches missed rounds latest first.
    if (rounds.some(({ round }) => round < this.latest.round && !this.applied.has(round))) {
      this.schedule = undefined;
      this.latest = { round: 0 };
    }
    for (const known of rounds.toReversed()) {
      const { round, period } = known;
      if (round <= this.latest.round) continue;
      const isNext = round === this.latest.round + 1 || period?.startMs === this.latest.period?.endMs;
      this.schedule = applyRound(isNext ? this.schedule : assumeLongSpans(this.schedule, known), known, minimum);
      this.latest = { round, period };
    }
    this.applied = new Set(rounds.map(({ round }) => round));
  }

  /** Returns the time for a pair's requests of one round, or undefined if a later round has ended their span. */
  find(key: string, round: number, { sinceMs, untilMs }: AccountPeriod): number | undefined {
    const span = this.schedule?.spans[key]?.requests ?? { afterRound: round - 1, sinceMs, isLong: true };
    if (span.afterRound >= round) return undefined;
    const first = this.schedule?.rounds.find((entry) => entry.round > span.afterRound);
    return findAttemptTime(span, Math.min(first?.endMs ?? untilMs, untilMs));
  }
}

function assumeLongSpans(schedule: SpanSchedule | undefined, { layout, period }: KnownRound): SpanSchedule {
  const spans = layout.keys.map((key) => {
    const afterRound = schedule?.spans[key]?.requests.afterRound ?? 0;
    const span = { afterRound, sinceMs: period?.startMs ?? 0, isLong: true } as const;
    return [key, { requests: span, scores: span }] as const;
  });
  return { fields: nameFields(layout.fields), rounds: schedule?.rounds ?? [], spans: Object.fromEntries(spans) };
}

function applyRound(
  schedule: SpanSchedule | undefined,
  known: KnownRound,
  minimum: PairMinimum | undefined,
): SpanSchedule | undefined {
  const { round, layout, period, participants, source } = known;
  if (!period || source.kind !== 'sums') return undefined;
  const { numerator, denominator } = getShareVariance({ ...known, source });
  const terms = {
    round: round as RoundNumber,
    layout: { ...layout, pair_minimum: minimum } as RoundLayout,
    privacy: { noise_variance_numerator: numerator, noise_variance_denominator: denominator },
    start_ms: period.startMs,
    round_time_ms: period.endMs,
    carried: toCarried(known),
  };
  return advanceSchedule(schedule, terms, participants, source.sums);
}

/** Returns an announcement's entry with the same spans. The schedule does not read the numbers of its rounds. */
function toCarried({ layout, round, spans }: KnownRound): Carried | undefined {
  if (!spans) return undefined;
  const starts = [...new Set(Object.values(spans).flatMap((span) => Object.values(span)))].sort((a, b) => a - b);
  const countRounds = (startMs?: number): number =>
    startMs === undefined ? 0 : starts.length - starts.indexOf(startMs);
  return {
    rounds: starts.map((startMs) => ({ round: round as RoundNumber, start_ms: startMs })),
    keys: layout.keys.flatMap((name, key) =>
      Object.hasOwn(spans, name)
        ? { key, requests: countRounds(spans[name].requests), scores: countRounds(spans[name].scores) }
        : [],
    ),
  };
}
