/** The columns that the table and the CSV of `round result` share. */
import { type DecodedSums } from '@secagg/schema';
import { type DisplayedQuantity, type DisplayedValue, readDisplayedValue } from '@secagg/schema/internal';

export interface ResultColumn {
  readonly quantity: DisplayedQuantity;
  readonly heading: string;
  /** Converts a signal's value to the column's unit. */
  readonly factor: number;
}

/** The median precedes the mean, because a minority of false requests cannot move the median far. */
const DEFINITIONS: Readonly<Record<DisplayedQuantity, Omit<ResultColumn, 'quantity'>>> = {
  total_samples: { heading: 'requests', factor: 1 },
  success_rate: { heading: 'success %', factor: 100 },
  quality_score: { heading: 'quality', factor: 1 },
  latency_p50: { heading: 'median s', factor: 1 },
  latency_p95: { heading: 'p95 s', factor: 1 },
  avg_latency: { heading: 'mean latency s', factor: 1 },
  cost_efficiency: { heading: 'USD/1M tokens', factor: 1e6 },
  speed_p50: { heading: 'tokens/s', factor: 1 },
};

export const getResultColumn = (quantity: DisplayedQuantity): ResultColumn => ({ ...DEFINITIONS[quantity], quantity });

/** The columns in the order of the table. result-csv.ts has its own order and headings. */
export const RESULT_COLUMNS: readonly ResultColumn[] = (Object.keys(DEFINITIONS) as DisplayedQuantity[]).map(
  getResultColumn,
);

/** Returns a value in its column's unit, or undefined if it is withheld or not collected. */
export function readCell(
  result: DecodedSums,
  key: string,
  { quantity, factor }: ResultColumn,
): DisplayedValue | undefined {
  const cell = readDisplayedValue(result, key, quantity);
  if (!cell || cell.isWithheld) return undefined;
  const { value, low, high, error, unlimited } = cell;
  const optional = { error: error && error * factor, unlimited: unlimited && unlimited * factor };
  return { ...cell, value: value * factor, low: low * factor, high: high * factor, ...optional };
}
