/** Converts a pair's history, and the series of the regression report, to one form for charts and captions. */
import { type MeasureHistory, type PairHistory } from '@secagg/coordinator-api/history/schema';
import { type PairSeries } from '@secagg/regressions/history';
import { type DisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { type DisplayedQuantity } from '@secagg/schema/internal/signal/quantities';
import { COLUMNS, type ColumnName } from '../models/rows';
import { type Sample } from './levels';

export interface Point extends Pick<Sample, 'fromMs' | 'toMs' | 'isCarried'> {
  /** Absent if the point is a gap. */
  readonly shown?: DisplayedValue;
  /** One standard error from noise and sampling, if the service states it. */
  readonly error?: number | undefined;
}

export interface MeasureSeries {
  readonly column: ColumnName;
  readonly title: string;
  /** Converts a value to the unit of the title. */
  readonly factor: number;
  /** The report combines rounds until they have enough requests, so its periods vary. */
  readonly step: MeasureHistory['step'] | 'period';
  /** Oldest first. */
  readonly points: readonly Point[];
}

const REPORT_SERIES: Readonly<Record<PairSeries['measure'], Pick<MeasureSeries, 'column' | 'title' | 'factor'>>> = {
  success: { column: 'success_rate', title: 'Success (%)', factor: 100 },
  quality: { column: 'quality_score', title: 'Quality', factor: 1 },
  latency: { column: 'avg_latency', title: 'Mean latency (s), at least', factor: 1 },
  comparison: { column: 'comparison', title: 'Net win rate (%)', factor: 100 },
};

function readReport({ measure, history }: PairSeries): MeasureSeries | undefined {
  if (!history) return undefined;
  const { times_s: times, values, lows, highs } = history;
  const points = times.map((seconds, i) => ({
    fromMs: 1000 * seconds,
    toMs: 1000 * seconds,
    shown: { value: values[i], low: lows[i], high: highs[i] },
  }));
  return { ...REPORT_SERIES[measure], step: 'period', points };
}

function readHistory(column: DisplayedQuantity, { step, points }: MeasureHistory): MeasureSeries {
  const { title, factor = 1 } = COLUMNS[column];
  return {
    column,
    title: column === 'total_samples' ? `${title} per round` : title,
    factor,
    step,
    points: points.map(({ from, to, estimate, is_carried: isCarried }) => ({
      fromMs: Date.parse(from),
      toMs: Date.parse(to),
      ...(isCarried && { isCarried }),
      ...(estimate && { shown: { ...estimate, high: estimate.high ?? Infinity }, error: estimate.total_error }),
    })),
  };
}

/**
 * Returns the series in the order of the table's columns. The median latency replaces the mean, which is often only a
 * lower bound.
 * @param reported Series of the report. They replace the history's, because only the report combines robust rounds.
 */
export function listSeries(history: PairHistory | undefined, reported: readonly PairSeries[]): MeasureSeries[] {
  const fromReport = reported.flatMap((entry) => readReport(entry) ?? []);
  const all = (Object.keys(COLUMNS) as ColumnName[]).flatMap((column) => {
    const measure = history?.measures[column as DisplayedQuantity];
    return (
      fromReport.find((series) => series.column === column) ??
      (measure ? readHistory(column as DisplayedQuantity, measure) : [])
    );
  });
  const hasMedian = all.some(({ column }) => column === 'latency_p50');
  return all.filter(({ column }) => !hasMedian || column !== 'avg_latency');
}

/** Returns true if a point has a value within a two-sided interval, rather than only a lower bound or a range. */
export const hasValue = (shown: Point['shown']): shown is DisplayedValue =>
  shown !== undefined && shown.high < Infinity && !shown.is_range;

/** Names the time that each point covers, such as "week". */
export function describeStep({ step, points }: MeasureSeries): string {
  const shown = points.filter((point) => point.shown);
  if (!shown.some(({ isCarried }) => isCarried)) return step;
  return shown.every(({ isCarried }) => isCarried) ? 'span' : `${step} or span`;
}

/** Returns the points that can show a change. */
export const listSamples = ({ points }: MeasureSeries): Sample[] =>
  points.flatMap(({ fromMs, toMs, isCarried, shown, error }) =>
    hasValue(shown)
      ? { fromMs, toMs, isCarried, value: shown.value, error: error ?? (shown.high - shown.low) / 4 }
      : [],
  );
