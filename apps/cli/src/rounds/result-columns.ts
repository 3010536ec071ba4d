/** The columns that the table and the CSV of `round result` share. */
import { type DecodedSums } from '@secagg/schema';
import { type DisplayedQuantity, type DisplayedValue, readDisplayedValue } from '@secagg/schema/internal';

export interface ResultColumn {
  readonly quantity: DisplayedQuantity;
  readonly heading: string;
  readonly csvName: string;
  /** Converts a signal's value to the column's unit. */
  readonly factor: number;
}

/** The median precedes the mean, because a minority of false requests cannot move the median far. */
const DEFINITIONS: Readonly<Record<DisplayedQuantity, Omit<ResultColumn, 'quantity'>>> = {
  total_samples: { heading: 'requests', csvName: 'counted_requests', factor: 1 },
  success_rate: { heading: 'success %', csvName: 'success_percent', factor: 100 },
  quality_score: { heading: 'quality', csvName: 'quality', factor: 1 },
  latency_p50: { heading: 'median s', csvName: 'latency_p50_s', factor: 1 },
  latency_p95: { heading: 'p95 s', csvName: 'latency_p95_s', factor: 1 },
  avg_latency: { heading: 'mean latency s', csvName: 'latency_mean_s', factor: 1 },
  cost_efficiency: { heading: 'USD/1M tokens', csvName: 'mean_usd_per_1m_tokens', factor: 1e6 },
  speed_p50: { heading: 'tokens/s', csvName: 'speed_p50_tokens_per_s', factor: 1 },
};

export const RESULT_COLUMNS: readonly ResultColumn[] = Object.entries(DEFINITIONS).map(([quantity, column]) => ({
  ...column,
  quantity: quantity as DisplayedQuantity,
}));

/** Returns a value in its column's unit, or undefined if it is withheld or not collected. */
export function readCell(
  result: DecodedSums,
  key: string,
  { quantity, factor }: ResultColumn,
): DisplayedValue | undefined {
  const cell = readDisplayedValue(result, key, quantity);
  if (!cell || cell.isWithheld) return undefined;
  const { value, low, high, error } = cell;
  return { ...cell, value: value * factor, low: low * factor, high: high * factor, error: error && error * factor };
}
