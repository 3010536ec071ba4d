/** Lays out the charts of a row's details, and writes the texts that explain their points and marks. */
import { type PairHistory } from '@secagg/coordinator-api/history/schema';
import { describeMemberChange } from '@secagg/regressions/describe';
import { type MemberChange, type MemberHistory } from '@secagg/schema/internal/regression-report';
import { COLUMNS, describeCell, explainLimits, toCell } from '../models/rows';
import { formatInterval } from '../models/wording';
import { type ChartLine } from '../parts/chart';
import { type ChartTip } from '../parts/chart-tips';
import { formatCount, formatDate, formatHour } from '../parts/format';
import { hasValue, type MeasureSeries, type Point } from './series';

export interface HistoryChart {
  /** Unix times in seconds. */
  readonly positions: readonly number[];
  readonly lines: readonly Omit<ChartLine, 'colour'>[];
  readonly axis: { readonly from?: number; readonly to?: number; readonly min?: number; readonly max?: number };
  readonly tips: readonly ChartTip[];
}

/** The axis of a rate spans at least ten points, and any other starts at 0, so that noise does not look like a change. */
const MIN_RATE_SPAN = 0.1;
const MAX_LISTED_CHANGES = 4;

function chooseAxis({ column }: MeasureSeries, { band }: Pick<ChartLine, 'band'>): HistoryChart['axis'] {
  if (column === 'comparison') return { min: -1, max: 1 };
  if (COLUMNS[column].max === undefined) return { from: 0 };
  const edges = [...(band?.lows ?? []), ...(band?.highs ?? [])].filter((edge) => edge !== null);
  if (Math.max(...edges) < MIN_RATE_SPAN) return { from: 0, to: MIN_RATE_SPAN, max: 1 };
  return { from: Math.min(...edges, Math.max(...edges) - MIN_RATE_SPAN), max: 1 };
}

const getMiddle = ({ fromMs, toMs }: Point): number => (fromMs + toMs) / 2000;

/** Returns the time axis that all charts of a row share, in Unix seconds. */
export function findTimeRange(series: readonly MeasureSeries[]): [number, number] {
  const points = series.flatMap((entry) => [entry.points[0], entry.points[entry.points.length - 1]]);
  return [Math.min(...points.map(({ fromMs }) => fromMs)) / 1000, Math.max(...points.map(({ toMs }) => toMs)) / 1000];
}

/** A week or a span has a position at each end, so that its line is level. A slope would suggest a gradual change. */
function listPositions({ step, points }: MeasureSeries): { point: Point; position: number }[] {
  return points.flatMap((point, i) => {
    if (step !== 'week' && !point.isCarried) return { point, position: getMiddle(point) };
    // Each round covers the time since the previous one. The extra millisecond keeps the positions ascending.
    return [i === 0 ? point.fromMs : points[i - 1].toMs + 1, point.toMs].map((ms) => ({ point, position: ms / 1000 }));
  });
}

function describeTime({ step }: MeasureSeries, { fromMs, toMs }: Point): string {
  const days = [...new Set([fromMs, toMs].map((ms) => formatDate(ms, 'short')))].join(' to ');
  if (step === 'period') return `Around ${days}`;
  return step === 'round' && fromMs === toMs ? `${days}, ${formatHour(toMs)}` : days;
}

function describeValue({ column, step }: MeasureSeries, { shown }: Point): string {
  if (!shown) return 'no value';
  const { measure } = COLUMNS[column];
  if (step === 'period' && measure) {
    const { value, range } = formatInterval(measure, shown);
    return range ? `${value} (${range})` : value;
  }
  return describeCell(toCell(column, shown));
}

/** Adds each change of the members to the first point that includes it. */
function listTips(series: MeasureSeries, changes: readonly MemberChange[]): ChartTip[] {
  return series.points.map((point, i) => {
    const afterMs = i === 0 ? point.fromMs - 1 : series.points[i - 1].toMs;
    const included = changes.filter(({ time }) => Date.parse(time) > afterMs && Date.parse(time) <= point.toMs);
    const value = `${describeTime(series, point)}: ${describeValue(series, point)}`;
    return { position: getMiddle(point), text: [value, ...included.map(describeMemberChange)].join('; ') };
  });
}

export function buildChart(series: MeasureSeries, changes: readonly MemberChange[]): HistoryChart {
  const placed = listPositions(series);
  const read = (edge: 'low' | 'high'): (number | null)[] =>
    placed.map(({ point: { shown } }) => (shown && shown.high < Infinity ? shown[edge] : null));
  const values = placed.map(({ point: { shown } }) => (hasValue(shown) ? shown.value : null));
  const line = { values, band: { lows: read('low'), highs: read('high') } };
  const bounds = placed.map(({ point: { shown } }) => (shown?.high === Infinity ? shown.low : null));
  return {
    positions: placed.map(({ position }) => position),
    lines: [line, ...(bounds.some((bound) => bound !== null) ? [{ values: bounds, isDashed: true }] : [])],
    axis: chooseAxis(series, line),
    tips: listTips(series, changes),
  };
}

/** Explains the marks, and names the periods in which a replacement would have none. */
export function describeMarks({ changes, unknown }: MemberHistory): string {
  const listed = changes.slice(-MAX_LISTED_CHANGES);
  const events = listed.map((change) => `${describeMemberChange(change)} on ${formatDate(change.time, 'short')}`);
  const scope =
    changes.length > listed.length ? `. The latest ${listed.length} of ${formatCount(changes.length)} are` : '';
  const periods = unknown.map(({ from, to }) => `from ${formatDate(from, 'short')} to ${formatDate(to, 'short')}`);
  return [
    changes.length > 0 &&
      `Triangles mark changes of the members, which can move every value${scope}: ${events.join('; ')}.`,
    periods.length > 0 &&
      `The members are unknown ${periods.join(' and ')}, apart from their number, so a replacement has no mark there.`,
  ]
    .filter(Boolean)
    .join(' ');
}

const countRounds = (count: number): string => `${formatCount(count)} ${count === 1 ? 'round' : 'rounds'}`;

/** States how far a history reaches, and explains its charts. */
export function describeReach(history: PairHistory, series: readonly MeasureSeries[]): string {
  const { retained, other_settings_until: changed, unreadable_rounds: unreadable } = history;
  const damage = unreadable && `It omits ${countRounds(unreadable)} that the service cannot read.`;
  if (!retained || series.length === 0)
    return ['No retained round has enough data for a history.', damage].filter(Boolean).join(' ');
  const cells = series.flatMap(({ column, points }) => points.map(({ shown }) => toCell(column, shown)));
  return [
    `The history reaches back to ${formatDate(retained.from)}, and covers ${countRounds(retained.rounds)}.`,
    damage,
    'Bands are 95% intervals, and gaps have too little data or no round.',
    series.some(({ points }) => points.some(({ isCarried }) => isCarried)) &&
      'A span combines rounds that had too little data on their own.',
    'Values also change if the model receives other prompts.',
    series.some(({ points }) => points.some(({ shown }) => shown?.high === Infinity)) &&
      'Dashed lines and hollow points mean "at least".',
    cells.some((cell) => cell?.isRange) && 'A band without a line is a range.',
    // A history with medians omits the capped mean.
    explainLimits(cells, false),
    changed && `The fleet had other settings until ${formatDate(changed)}, which can change the values.`,
  ]
    .filter(Boolean)
    .join(' ');
}
