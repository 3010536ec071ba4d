/** Converts a pair's history, and the series of the regression report, to the charts of a row's details. */
import { type HistoryPoint, type MeasureHistory, type PairHistory } from '@secagg/coordinator-api';
import { type PairSeries } from '@secagg/regressions';
import { type DisplayedQuantity } from '@secagg/schema/internal';
import { type ChartLine } from '../parts/chart';
import { formatCount, formatDate } from '../parts/format';
import { COLUMNS, type ColumnName, toCell } from './rows';

export interface HistoryChart {
  readonly column: ColumnName;
  readonly title: string;
  /** States the chart's main facts in words. */
  readonly summary: string;
  /** Unix times in seconds. */
  readonly positions: readonly number[];
  readonly lines: readonly Omit<ChartLine, 'colour'>[];
  /** Converts a value to the unit of the title. */
  readonly factor: number;
  readonly axis: { readonly from?: number; readonly to?: number; readonly min?: number; readonly max?: number };
}

/** The axis of a rate spans at least ten points, and any other starts at 0, so that noise does not look like a change. */
const MIN_RATE_SPAN = 0.1;

const REPORT_CHARTS: Readonly<Record<PairSeries['measure'], Pick<HistoryChart, 'column' | 'title' | 'factor'>>> = {
  success: { column: 'success_rate', title: 'Success (%)', factor: 100 },
  quality: { column: 'quality_score', title: 'Quality', factor: 1 },
  latency: { column: 'avg_latency', title: 'Mean latency (s), at least', factor: 1 },
  comparison: { column: 'comparison', title: 'Net win rate (%)', factor: 100 },
};

function chooseAxis(column: ColumnName, { band }: Pick<ChartLine, 'band'>): HistoryChart['axis'] {
  if (column === 'comparison') return { min: -1, max: 1 };
  if (COLUMNS[column].max === undefined) return { from: 0 };
  const edges = [...(band?.lows ?? []), ...(band?.highs ?? [])].filter((edge) => edge !== null);
  if (Math.max(...edges) < MIN_RATE_SPAN) return { from: 0, to: MIN_RATE_SPAN, max: 1 };
  return { from: Math.min(...edges, Math.max(...edges) - MIN_RATE_SPAN), max: 1 };
}

function buildReportChart({ measure, history }: PairSeries): HistoryChart | undefined {
  if (!history) return undefined;
  const { times_s: positions, values, lows, highs, from_round: first, to_round: last } = history;
  const line = { values, band: { lows, highs } };
  const chart = REPORT_CHARTS[measure];
  const summary = `From round ${first} to ${last}, combined if traffic is low.`;
  return { ...chart, summary, positions, lines: [line], axis: chooseAxis(chart.column, line) };
}

function describePoint(quantity: DisplayedQuantity, { estimate, to }: HistoryPoint): string {
  const cell = estimate && toCell(quantity, { ...estimate, high: estimate.high ?? Infinity });
  return `${cell?.text.replace(' ± ', '\u00a0±\u00a0')} on ${formatDate(to, 'short')}`;
}

function buildChart(quantity: DisplayedQuantity, { step, points }: MeasureHistory): HistoryChart {
  const { title, factor = 1 } = COLUMNS[quantity];
  const read = (edge: 'value' | 'low' | 'high'): (number | null)[] =>
    points.map(({ estimate }) => (estimate && estimate.high !== null ? estimate[edge] : null));
  const line = { values: read('value'), band: { lows: read('low'), highs: read('high') } };
  const bounds = points.map(({ estimate }) => (estimate?.high === null ? estimate.low : null));
  const measured = points.filter(({ estimate }) => estimate);
  const ends = [...new Set([measured[0], measured[measured.length - 1]])];
  const gaps = measured.length < points.length ? ', with gaps' : '';
  return {
    column: quantity,
    title: quantity === 'total_samples' ? `${title} per round` : title,
    summary: `By ${step}${gaps}: ${ends.map((point) => describePoint(quantity, point)).join(', then ')}.`,
    positions: points.map(({ from, to }) => (Date.parse(from) + Date.parse(to)) / 2000),
    lines: [line, ...(bounds.some((bound) => bound !== null) ? [{ values: bounds, isDashed: true }] : [])],
    factor,
    axis: chooseAxis(quantity, line),
  };
}

/**
 * Returns the charts in the order of the table's columns.
 * @param series Series of the report. They replace the history's, because only the report combines robust rounds.
 */
export function listCharts(history: PairHistory | undefined, series: readonly PairSeries[]): HistoryChart[] {
  const reported = series.flatMap((entry) => buildReportChart(entry) ?? []);
  return (Object.keys(COLUMNS) as ColumnName[]).flatMap((column) => {
    const measure = history?.measures[column as DisplayedQuantity];
    const own = measure && buildChart(column as DisplayedQuantity, measure);
    return reported.find((chart) => chart.column === column) ?? own ?? [];
  });
}

/** States how far a history reaches, and explains its charts. */
export function describeReach(
  { retained, other_settings_until: changed }: PairHistory,
  charts: readonly HistoryChart[],
): string {
  if (!retained || charts.length === 0) return 'No retained round has enough data for a history.';
  const { rounds, from } = retained;
  return [
    `The history reaches back to ${formatDate(from)}, and covers ${formatCount(rounds)} ${rounds === 1 ? 'round' : 'rounds'}.`,
    'Bands are 95% intervals, and gaps have too little data or no round.',
    charts.some(({ lines }) => lines.length > 1) && 'Dashed lines and hollow points mean "at least".',
    changed && `The fleet had other settings until ${formatDate(changed)}, which can change the values.`,
  ]
    .filter(Boolean)
    .join(' ');
}
