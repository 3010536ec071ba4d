/**
 * Builds the history of one model–task pair from a service's retained rounds (docs/design/adr/0277). This is
 * post-processing, so it costs no privacy budget.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { SecaggError } from '@secagg/schema';
import { selectPoolable } from '@secagg/schema/internal/layout/pool-rounds';
import { type CarriedValue } from '@secagg/schema/internal/layout/spans';
import { type DisplayedQuantity, QUANTITIES, QUANTITY_BY_NAME } from '@secagg/schema/internal/signal/quantities';
import {
  decodePair,
  type HistorySource,
  isPoolable,
  markSpans,
  type Measurement,
  measuresOnlySuccesses,
  type PairValues,
  readPair,
} from './pair-rounds';
import { type HistoryPoint, type MeasureHistory, type PairHistory } from './schema';
import { countPeriods, groupByTime, type Step, type Timed, type TimeGroup } from './time-groups';

/** A chart cannot separate more single rounds than this. */
const MAX_SINGLE_ROUNDS = 150;
/** Single rounds are precise if the margin of a rate is within two points, and any other within a tenth of its value. */
const PRECISE_RATE_MARGIN = 0.02;
const PRECISE_RELATIVE_MARGIN = 0.1;
/** This share of single rounds must be precise. A gap in every night, or one round in four, would fragment the line. */
const PRECISE_SHARE = 0.8;
/** Days are mostly noise if they have no value or only a lower bound, or if the margin of a rate exceeds ten points. */
const USABLE_RATE_MARGIN = 0.1;

type DecodedGroup = TimeGroup<HistorySource & Timed> & PairValues;
type Groups = Readonly<Partial<Record<Step, readonly DecodedGroup[]>>>;

const isRate = (quantity: DisplayedQuantity): boolean => QUANTITY_BY_NAME[quantity].isRate;
const toTime = (ms: number): string => new Date(ms).toISOString();

/**
 * Reads or decodes one round or one point at a time, and lets the service handle other requests in between.
 * @param sources the retained rounds, with undefined for one that cannot be read
 * @throws SecaggError `unavailable` if `signal` aborts
 */
export async function buildPairHistory(
  pair: string,
  sources: Iterable<HistorySource | undefined> | AsyncIterable<HistorySource | undefined>,
  signal: AbortSignal,
): Promise<PairHistory> {
  const pause = async (): Promise<void> => {
    await yieldToEventLoop();
    if (signal.aborted) throw new SecaggError('unavailable', 'the request was cancelled, or the service is stopping');
  };
  const rounds: HistorySource[] = [];
  let unreadable = 0;
  for await (const source of sources) {
    const round = source && readPair(source, pair);
    if (round) rounds.push(round);
    else unreadable += 1;
    await pause();
  }
  const header = { pair, ...(unreadable > 0 && { unreadable_rounds: unreadable }) };
  if (rounds.length === 0) return { ...header, measures: {} };
  const [latest] = rounds.sort((a, b) => b.timeMs - a.timeMs);
  let different: HistorySource | undefined;
  for (let i = 1; i < rounds.length && !different; i++) {
    if (!hasSameSettings(latest, rounds[i])) different = rounds[i];
    await pause();
  }

  const requests = await decodeGroups(rounds, pair, 'requests', pause);
  // A pair's quality can have other spans than its other values.
  const isCarried = rounds.some((round) => isPoolable(round) && round.spans?.[pair]);
  const scores = isCarried ? await decodeGroups(rounds, pair, 'scores', pause) : requests;
  // A new definition of latency would look like a change in the model.
  const redefined = rounds.find((round) => measuresOnlySuccesses(round) !== measuresOnlySuccesses(latest));
  const measures = QUANTITIES.flatMap(({ name: quantity, measure }) => {
    const afterMs = redefined && measure === 'latency' ? redefined.timeMs : -Infinity;
    const history = buildMeasure(measure === 'quality' ? scores : requests, quantity, afterMs);
    return history.points.some(({ estimate }) => estimate) ? [[quantity, history] as const] : [];
  });
  return {
    ...header,
    retained: { rounds: rounds.length, from: toTime(rounds[rounds.length - 1].timeMs), to: toTime(latest.timeMs) },
    ...(different && { other_settings_until: toTime(different.timeMs) }),
    measures: Object.fromEntries(measures),
  };
}

async function decodeGroups(
  rounds: readonly HistorySource[],
  pair: string,
  value: CarriedValue,
  pause: () => Promise<void>,
): Promise<Groups> {
  const marked = markSpans(rounds, pair, value);
  const groups: Partial<Record<Step, DecodedGroup[]>> = {};
  for (const step of listSteps(rounds)) {
    const decoded: DecodedGroup[] = (groups[step] = []);
    for (const group of groupByTime(marked, step)) {
      decoded.push({ ...group, ...decodePair(group.sources, pair, value) });
      await pause();
    }
  }
  return groups;
}

/** Lists the steps that yield a readable line, shortest first. Rounds without sums cannot be combined. */
function listSteps(rounds: readonly HistorySource[]): Step[] {
  if (!isPoolable(rounds[0])) return ['round'];
  const [days, weeks] = [countPeriods(rounds, 'day'), countPeriods(rounds, 'week')];
  const steps: Step[] = rounds.length <= MAX_SINGLE_ROUNDS || days === 1 ? ['round'] : [];
  if (days > 1 && (days < rounds.length || steps.length === 0)) steps.push('day');
  if (weeks > 1) steps.push('week');
  return steps;
}

const hasSameSettings = (a: HistorySource, b: HistorySource): boolean =>
  isPoolable(a) && isPoolable(b) ? selectPoolable([a, b]).length === 2 : isPoolable(a) === isPoolable(b);

function isPrecise(quantity: DisplayedQuantity, { shown, error = Infinity }: Measurement): boolean {
  const limit = isRate(quantity) ? PRECISE_RATE_MARGIN : PRECISE_RELATIVE_MARGIN * shown.value;
  return shown.high < Infinity && !shown.is_range && 2 * error <= limit;
}

const isUsable = (quantity: DisplayedQuantity, { shown, error = 0 }: Measurement): boolean =>
  isRate(quantity) ? 2 * error <= USABLE_RATE_MARGIN : shown.high < Infinity;

/**
 * Selects the shortest step at which enough points are clear, or else the longest. It ignores the times at which
 * even the longest step has no value, so that a measure which began recently is not reduced to one point.
 */
function selectStep(groups: Groups, quantity: DisplayedQuantity): Step {
  const steps = Object.keys(groups) as Step[];
  // Single rounds would show mostly the daily peaks.
  if (quantity === 'total_samples' && groups.day) return 'day';
  const countValues = (step: Step): number => groups[step]?.filter(({ values }) => values[quantity]).length ?? 0;
  // A single weekly point shows no history.
  if (countValues('week') === 1 && countValues('day') > 1) steps.pop();
  // A week adds the noise of all its rounds, so it can withhold a value that one of its days has.
  while (steps.length > 1 && countValues(steps[steps.length - 1]) === 0) steps.pop();
  const longest = steps[steps.length - 1];
  const measured = groups[longest]?.filter(({ values }) => values[quantity]) ?? [];
  const isRelevant = ({ rounds, toMs }: DecodedGroup): boolean =>
    rounds > 0 && measured.some((group) => toMs >= group.fromMs && toMs <= group.toMs);
  const found = steps.slice(0, -1).find((step) => {
    const relevant = groups[step]?.filter(isRelevant) ?? [];
    if (step === 'round' && steps.includes('day')) return hasPreciseRounds(groups.round ?? [], relevant, quantity);
    const usable = relevant.filter(({ values }) => values[quantity] && isUsable(quantity, values[quantity]));
    return usable.length > relevant.length / 2;
  });
  return found ?? longest;
}

/** Considers every round from the first relevant one to the last, including those in which the pair stayed encrypted. */
function hasPreciseRounds(
  rounds: readonly DecodedGroup[],
  relevant: readonly DecodedGroup[],
  quantity: DisplayedQuantity,
): boolean {
  if (relevant.length === 0) return false;
  const span = rounds.slice(rounds.indexOf(relevant[0]), rounds.indexOf(relevant[relevant.length - 1]) + 1);
  const precise = span.filter(({ values }) => values[quantity] && isPrecise(quantity, values[quantity]));
  return precise.length > PRECISE_SHARE * span.filter(({ sources }) => sources.length > 0).length;
}

/** @param afterMs Points whose values come only from rounds at or before this time are gaps. */
function buildMeasure(groups: Groups, quantity: DisplayedQuantity, afterMs: number): MeasureHistory {
  const step = selectStep(groups, quantity);
  const points = (groups[step] ?? []).map(
    ({ fromMs, toMs, rounds, latestMs = fromMs, values, sources }): HistoryPoint => {
      const measured = latestMs > afterMs ? values[quantity] : undefined;
      const isCarried = sources.some(({ carriedFromMs }) => carriedFromMs !== undefined);
      const point = { from: toTime(fromMs), to: toTime(toMs), rounds, ...(isCarried && { is_carried: true as const }) };
      if (!measured) return point;
      const { shown, error } = measured;
      // A total would fall in every day that lacks a round.
      const divisor = quantity === 'total_samples' ? rounds : 1;
      const estimate = {
        value: shown.value / divisor,
        low: shown.low / divisor,
        high: shown.high === Infinity ? null : shown.high / divisor,
        ...(shown.error !== undefined && { error: shown.error / divisor }),
        ...(error !== undefined && { total_error: error / divisor }),
        ...(shown.unlimited !== undefined && { unlimited: shown.unlimited }),
        ...(shown.is_range && { is_range: true }),
      };
      return { ...point, estimate };
    },
  );
  return { step, points };
}
