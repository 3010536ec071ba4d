/** Formats a round's result for the demo's output. */
import { type Measure } from '@secagg/schema';
import { isPlaceholder } from '@secagg/schema/internal/layout/decode';
import { describeClosedPairs } from '@secagg/schema/internal/layout/displayed-values';
import { listMeasureNotes } from '@secagg/schema/internal/layout/measure-notes';
import { type DemoPlan } from '../plan';
import { type RoundReport } from '../run-round';

/** The maximum number of table rows. The summary below the table covers all model–task pairs. */
const MAX_ROWS = 8;

const FORMATS: Record<Measure, { title: string; digits: number; factor: number }> = {
  total_samples: { title: 'requests', digits: 0, factor: 1 },
  success_rate: { title: 'success %', digits: 1, factor: 100 },
  avg_latency: { title: 'latency (s)', digits: 2, factor: 1 },
  quality_score: { title: 'quality', digits: 3, factor: 1 },
  cost_efficiency: { title: 'USD per million tokens', digits: 2, factor: 1e6 },
};
const columns = Object.entries(FORMATS).map(([measure, format]) => ({ measure: measure as Measure, ...format }));

type Column = (typeof columns)[number];
type Finished = RoundReport & Required<Pick<RoundReport, 'result' | 'screened' | 'truth' | 'comparison'>>;

const number = (value: number | undefined, { digits, factor }: Column): string =>
  value === undefined ? '-' : (value * factor).toFixed(digits);

function cell(column: Column, key: string, { result, truth: exact }: Finished): string {
  const entry = result.signal.reward_signals[key];
  const truth = exact.reward_signals[key];
  if (!entry || isPlaceholder(result.details[key], column.measure))
    return `withheld (${number(truth[column.measure], column)})`;
  const error = result.details[key]?.standard_errors[column.measure] ?? 0;
  const spread = error > 0 ? ` ±${number(2 * error, column)}` : '';
  return `${number(entry[column.measure], column)}${spread} (${number(truth[column.measure], column)})`;
}

export function layOut(rows: readonly (readonly string[])[]): string[] {
  const widths = rows[0].map((_, column) => Math.max(...rows.map((row) => row[column].length)));
  return rows.map((row) =>
    row.map((text, column) => (column === 0 ? text.padEnd(widths[column]) : text.padStart(widths[column]))).join('  '),
  );
}

/**
 * Formats each aggregate with the 95% margin of its noise and the true value. The busiest model–task pairs come
 * first, and closed pairs follow the table.
 */
export function table(report: Finished): string[] {
  const { result, truth } = report;
  const closed = new Set(result.withheld.flatMap(({ key, reason }) => (reason === 'few_routers' ? key : [])));
  const present = columns.filter(({ measure }) =>
    Object.values(truth.reward_signals).some((entry) => entry[measure] !== undefined),
  );
  const keys = Object.keys(truth.reward_signals)
    .filter((key) => !closed.has(key))
    .sort((a, b) => truth.reward_signals[b].total_samples - truth.reward_signals[a].total_samples);
  const shown = keys.slice(0, MAX_ROWS);
  const lines = layOut([
    ['model:task', ...present.map(({ title }) => title)],
    ...shown.map((key) => [key, ...present.map((column) => cell(column, key, report))]),
  ]);
  const rest = keys.length - shown.length;
  const note = describeClosedPairs(result);
  return [
    'aggregate ± 95% margin of the noise (true value)',
    ...lines,
    ...(rest > 0 ? [`... and ${rest} more model–task pairs`] : []),
    ...(note ? [note] : []),
    ...listMeasureNotes(result),
  ];
}

/** Summarises the aggregate's error over all model–task pairs. */
export function accuracy({ comparison, result, truth }: Finished, plan: DemoPlan, noise: boolean): string[] {
  const keys = Object.keys(truth.reward_signals).length;
  if (!noise) {
    const resolution = Object.entries<number>(plan.resolution).map(
      ([mean, step]) => `${mean} ${step.toExponential(1)}`,
    );
    const verdict =
      comparison.mismatches.length === 0
        ? `equals the true values for all ${keys} model–task pairs`
        : `DIFFERS from the true values in ${comparison.mismatches.length} numbers`;
    return [`the aggregate ${verdict}: counts exactly, means to the declared resolution (${resolution.join(', ')})`];
  }
  const open =
    keys - result.withheld.filter(({ key, reason }) => reason === 'few_routers' && key in truth.reward_signals).length;
  const { count, mean, deviation } = comparison.standardised;
  const withheld =
    comparison.withheldKeys > 0
      ? `; ${comparison.withheldKeys} pairs withheld because their counts are too small relative to the noise`
      : '';
  return [
    `standardised errors of ${count} numbers from ${open} model–task pairs: mean ${mean.toFixed(2)}, ` +
      `standard deviation ${deviation.toFixed(2)}${withheld}`,
  ];
}

export const isFinished = (report: RoundReport): report is Finished =>
  report.result !== undefined && report.truth !== undefined && report.comparison !== undefined;
