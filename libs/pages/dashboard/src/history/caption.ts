/** States whether and when a measure changed, consistently with the alarms of the regression report. */
import { describeMemberChange } from '@secagg/regressions/describe';
import { findNearbyChange } from '@secagg/regressions/member-changes';
import { formatRange, roundLowerBound } from '@secagg/schema/internal/layout/displayed-values';
import { type MemberHistory, type Regression, type RegressionReport } from '@secagg/schema/internal/regression-report';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { formatDate } from '../parts/format';
import { type Cell, COLUMNS, type ColumnName } from '../models/rows';
import { findLevels, type Level, type Levels, type Scale, type Unconfirmed } from './levels';
import { describeStep, listSamples, type MeasureSeries } from './series';

export interface Alarm extends Regression {
  /** Absent while the alarm is open. */
  readonly outcome?: 'recovered' | 'no_data' | 'new_level';
}

export interface CaptionContext {
  /** The alarms of the row's pair, or of its whole model. Undefined until the report has loaded. */
  readonly alarms: readonly Alarm[] | undefined;
  readonly members: MemberHistory | undefined;
  /** Whether the row is one of several tasks. */
  readonly isGrouped: boolean;
  /** The measures for which the row states the limit of an alarm. A caption repeats alarms, so it adds no second limit. */
  readonly limitedMeasures?: readonly string[] | undefined;
}

interface Change {
  readonly before: Level;
  readonly after: Level;
}

const RELATIVE: Scale = { isRelative: true, dailySpread: 0.1 };
const SCALES: Readonly<Partial<Record<ColumnName, Scale>>> = {
  success_rate: { isRelative: false, dailySpread: 0.005 },
  quality_score: { isRelative: false, dailySpread: 0.01 },
  comparison: { isRelative: false, dailySpread: 0.02 },
};
/** A caption states this many changes, and this many alarms that have ended. */
const MAX_CHANGES = 3;
const MAX_ENDED_ALARMS = 1;
/** An alarm and a change are the same event if they are this close. A longer gap around a change hides its day. */
const SAME_EVENT_MS = 3 * DAY_MS;
/** A level no longer describes the present if it has had no value for longer than this. */
const MAX_GAP_MS = 3 * DAY_MS;

const OUTCOMES = {
  recovered: ', and later a recovery',
  no_data: ', and then lacked data',
  new_level: ', which is now its baseline',
};

/** Lists the open and the earlier alarms of a pair, oldest first. */
export function listAlarms(report: RegressionReport, model: string, task: string | undefined): Alarm[] {
  const { regressions, ended, new_levels: levels = [] } = report;
  return [
    ...ended.map((alarm) => ({ ...alarm, outcome: alarm.reason })),
    ...levels.map((alarm) => ({ ...alarm, outcome: 'new_level' as const })),
    ...regressions,
  ]
    .filter((alarm) => alarm.model === model && (alarm.task ?? task) === task)
    .sort((a, b) => a.start.round - b.start.round);
}

/** The chart of the median stands for the omitted mean, which the alarms test. */
export const selectAlarms = (column: ColumnName, alarms: readonly Alarm[] = []): Alarm[] =>
  alarms.filter(({ measure }) => measure === (column === 'latency_p50' ? 'latency' : COLUMNS[column].measure));

export const findChanges = (series: MeasureSeries): ReturnType<typeof findLevels> =>
  findLevels(listSamples(series), SCALES[series.column] ?? RELATIVE);

const listChanges = (levels: readonly Level[]): Change[] =>
  levels.slice(1).map((after, i) => ({ before: levels[i], after }));

const formatDay = (ms: number | string): string => formatDate(ms, 'short');

function formatValue({ column, factor }: MeasureSeries, value: number): string {
  const shown = factor * value;
  if (column === 'quality_score') return shown.toFixed(2);
  if (column === 'success_rate' || column === 'comparison') return `${shown.toFixed(column === 'comparison' ? 0 : 1)}%`;
  return shown.toLocaleString('en', { minimumSignificantDigits: 2, maximumSignificantDigits: 2 });
}

const isCarried = ({ points }: MeasureSeries, { fromMs, toMs }: Level['last']): boolean =>
  points.some((point) => point.isCarried && point.fromMs >= fromMs && point.toMs <= toMs);

function describeChange(series: MeasureSeries, { before, after }: Change): string {
  // The change can lie anywhere in a span.
  const fromMs = isCarried(series, before.last) ? before.last.fromMs : before.last.toMs;
  const toMs = isCarried(series, after.first) ? after.first.toMs : after.first.fromMs;
  const when =
    toMs - fromMs > SAME_EVENT_MS ? `between ${formatDay(fromMs)} and ${formatDay(toMs)}` : `around ${formatDay(toMs)}`;
  const verb = after.value < before.value ? 'Fell' : 'Rose';
  return `${verb} from ${formatValue(series, before.value)} to ${formatValue(series, after.value)} ${when}.`;
}

function describeAlarm(series: MeasureSeries, alarm: Alarm, isGrouped: boolean): string {
  const { measure, task, baseline, change, start, outcome } = alarm;
  const subject = measure === 'latency' ? 'the mean' : 'it';
  const scope = task === null && isGrouped ? ' for all tasks together' : '';
  // The estimate of an alarm that has recovered describes the recovery.
  const values =
    outcome === 'recovered' || outcome === 'no_data'
      ? ''
      : ` from ${formatValue(series, baseline)} to ${formatValue(series, baseline + change.value)}`;
  const event = `${subject} ${measure === 'latency' ? 'rose' : 'fell'}${values}${scope} around ${formatDay(start.time)}`;
  const policy = alarm.score_limit_changed ? " The policy's new limit on scores may be the cause." : '';
  if (outcome) return `An earlier alarm reported that ${event}${OUTCOMES[outcome]}.${policy}`;
  return `An alarm reports that ${event}.${policy}`;
}

function describeMembers(members: MemberHistory | undefined, fromMs: number, toMs: number): string | undefined {
  const change = members && findNearbyChange(members.changes, fromMs, toMs);
  if (change) return `The members may be the cause: ${describeMemberChange(change)} on ${formatDay(change.time)}.`;
  const isUnknown = members?.unknown.some(({ from, to }) => Date.parse(from) <= toMs && Date.parse(to) >= fromMs);
  return isUnknown ? 'It is unknown whether a member was replaced then.' : undefined;
}

/** Describes a level whose values ended some days ago, because a large change can itself be the reason for that. */
function describeEndedLevel(series: MeasureSeries, level: Level): string | undefined {
  const later = series.points.filter(({ toMs }) => toMs > level.last.toMs);
  if ((later.at(-1)?.toMs ?? 0) - level.last.toMs <= MAX_GAP_MS) return undefined;
  const bound = later.flatMap(({ shown }) => shown?.low ?? []).at(-1);
  const reason =
    bound === undefined
      ? 'Later rounds have too little data to find one.'
      : `Later values are only lower bounds, and the latest is at least ${roundLowerBound(series.factor * bound)}.`;
  return `About ${formatValue(series, level.value)} until ${formatDay(level.last.toMs)}, with no clear change. ${reason}`;
}

function describeSteadyLevel(
  series: MeasureSeries,
  level: Level,
  detectable: number | undefined,
  { limitedMeasures = [] }: CaptionContext,
): string {
  const value = `About ${formatValue(series, level.value)}`;
  if (detectable === undefined) return `${value}. The history is too short to find a change.`;
  if (limitedMeasures.includes(COLUMNS[series.column].measure ?? '')) return `${value}, with no clear change.`;
  const round = (amount: number): number => Number(amount.toPrecision(2));
  let size = `of about ${round(100 * Math.expm1(detectable))}%`;
  if (SCALES[series.column]) {
    if (detectable >= 1) return `${value}. There is too little data to find a change.`;
    size = `of about ${series.column === 'quality_score' ? detectable.toFixed(2) : `${round(100 * detectable)} points`}`;
  } else if (detectable > Math.LN2) size = `by a factor of about ${round(Math.exp(detectable))}`;
  const when = isCarried(series, level.last) ? 'after a whole span' : 'within a week';
  return `${value}, with no clear change. A change ${size} would show ${when}.`;
}

/** Returns undefined if rounding hides the difference. */
function describeUnconfirmed(series: MeasureSeries, { before, latest }: Unconfirmed): string | undefined {
  const [earlier, value] = [before.value, latest].map((amount) => formatValue(series, amount));
  if (earlier === value) return undefined;
  return `About ${earlier} until ${formatDay(before.last.toMs)}. The latest value, ${value}, differs, but the change is not yet confirmed.`;
}

/** The change can lie anywhere in the two days or weeks that adjoin it. */
const getSpan = ({ before, after }: Change): [number, number] => [
  (before.last.fromMs + before.last.toMs) / 2,
  (after.first.fromMs + after.first.toMs) / 2,
];

const isWorse = ({ column }: MeasureSeries, { before, after }: Change): boolean =>
  after.value > before.value === (COLUMNS[column].isLowerBetter === true);

function isSameEvent(series: MeasureSeries, change: Change, { start }: Alarm): boolean {
  const [fromMs, toMs] = getSpan(change);
  const startMs = Date.parse(start.time);
  return isWorse(series, change) && startMs > fromMs - SAME_EVENT_MS && startMs < toMs + SAME_EVENT_MS;
}

interface Finding {
  readonly span: readonly [number, number];
  readonly text: string;
}

/** Lists the changes and the alarms, oldest first, with one finding for an event that both have found. */
function listFindings(series: MeasureSeries, all: readonly Change[], context: CaptionContext): Finding[] {
  const alarms = selectAlarms(series.column, context.alarms);
  const open = alarms.filter(({ outcome }) => !outcome);
  // If an open alarm tests the values of this chart, it alone describes the time since its start.
  const direct = open.find(
    ({ measure, task }) => measure !== 'latency' && (task !== null || !context.isGrouped || measure === 'comparison'),
  );
  const changes = direct
    ? all.filter((change) => getSpan(change)[1] < Date.parse(direct.start.time) && !isSameEvent(series, change, direct))
    : all;
  const isNew = (alarm: Alarm): boolean => !changes.some((change) => isSameEvent(series, change, alarm));
  // A loss that has become the baseline still describes the present.
  const ended = alarms.filter(({ outcome }) => outcome === 'recovered' || outcome === 'no_data').filter(isNew);
  const lasting = alarms.filter(({ outcome }) => !outcome || outcome === 'new_level').filter(isNew);
  return [
    ...changes.slice(-MAX_CHANGES).map((change) => ({ span: getSpan(change), text: describeChange(series, change) })),
    ...[...ended.slice(-MAX_ENDED_ALARMS), ...lasting].map((alarm): Finding => {
      const startMs = Date.parse(alarm.start.time);
      return { span: [startMs, startMs], text: describeAlarm(series, alarm, context.isGrouped) };
    }),
  ].sort((a, b) => a.span[0] - b.span[0]);
}

/** The regression report can lack an alarm for a loss that the history shows, so the caption explains the difference. */
function explainMissingAlarm(
  series: MeasureSeries,
  latest: Change | undefined,
  { alarms }: CaptionContext,
): string | false {
  if (!alarms || !latest || !SCALES[series.column] || !isWorse(series, latest)) return false;
  const isOpen = selectAlarms(series.column, alarms).some(({ outcome }) => !outcome);
  return !isOpen && 'No alarm is open, because alarms apply another test to recent rounds.';
}

/**
 * A cost can be anywhere in a range, so a caption claims no level for those points, and no absence of a change.
 * Returns undefined if the series has no range.
 */
function describeRanges(series: MeasureSeries, context: CaptionContext): string | undefined {
  const ranges = series.points.filter(({ shown }) => shown?.is_range);
  const { shown, toMs = 0 } = ranges.at(-1) ?? {};
  if (!shown) return undefined;
  const { factor } = series;
  const latest = `${formatRange({ ...shown, low: factor * shown.low, high: factor * shown.high })} on ${formatDay(toMs)}`;
  if (listSamples(series).length === 0)
    return `The cost is only a range, most recently ${latest}, so this chart cannot show a change.`;
  const { levels } = findChanges(series);
  const changes = listFindings(series, listChanges(levels), context).map(({ text }) => text);
  return [
    ...(changes.length > 0 ? changes : [`About ${formatValue(series, levels[0].value)} if it has a value.`]),
    `Some points are only ranges, which can hide a change. The latest is ${latest}.`,
  ].join(' ');
}

const listBounds = ({ points }: MeasureSeries): number[] =>
  points.flatMap(({ shown }) => (shown?.high === Infinity ? shown.low : []));

/** Describes the latest confirmed change, if a period that starts at `fromMs` includes rounds from before it. */
export function describeChangeSince(series: MeasureSeries, fromMs: number): Cell['change'] {
  const { length: samples } = listSamples(series);
  if (series.column === 'total_samples' || samples === 0 || listBounds(series).length > samples) return undefined;
  const change = listChanges(findChanges(series).levels).at(-1);
  if (!change || change.before.last.toMs < fromMs) return undefined;
  const { before, after } = change;
  return {
    label: `${after.value < before.value ? 'fell' : 'rose'} to ${formatValue(series, after.value)}`,
    note: `${describeChange(series, change)} The value in the table combines rounds from before and after that change.`,
  };
}

/** Returns the conclusion of a chart. The number of requests has none, because it does not describe the model. */
export function writeCaption(series: MeasureSeries, context: CaptionContext): string {
  if (series.column === 'total_samples') {
    const step = describeStep(series);
    return step === 'round' || step === 'week' ? '' : `The mean of each ${step}'s rounds.`;
  }
  const ranges = describeRanges(series, context);
  if (ranges) return ranges;
  const bounds = listBounds(series);
  const isMostlyBounds = bounds.length > listSamples(series).length;
  const { levels, detectable, unconfirmed }: Levels = isMostlyBounds
    ? { levels: [], detectable: undefined }
    : findChanges(series);
  // An open alarm already describes the latest values.
  const hasOpenAlarm = selectAlarms(series.column, context.alarms).some(({ outcome }) => !outcome);
  const difference = unconfirmed && !hasOpenAlarm && describeUnconfirmed(series, unconfirmed);
  const changes = listChanges(difference ? levels.with(-1, unconfirmed.before) : levels);
  const findings = listFindings(series, changes, context);
  const ended = findings.length === 0 && !isMostlyBounds && describeEndedLevel(series, levels[0]);
  if (ended) return ended;
  const sentences = findings.flatMap(({ span, text }) => [text, describeMembers(context.members, ...span)]);
  if (isMostlyBounds) {
    const latest = roundLowerBound(series.factor * bounds[bounds.length - 1]);
    sentences.push(`At least ${latest}. Most values are only lower bounds, so this chart cannot show a change.`);
  } else if (difference) sentences.push(difference);
  else if (findings.length === 0) sentences.push(describeSteadyLevel(series, levels[0], detectable, context));
  return [
    changes.length > MAX_CHANGES &&
      `Began at ${formatValue(series, levels[0].value)}, and changed ${changes.length} times.`,
    ...new Set(sentences),
    explainMissingAlarm(series, changes.at(-1), context),
    !isMostlyBounds && bounds.length > 0 && 'This ignores the lower bounds.',
  ]
    .filter(Boolean)
    .join(' ');
}
