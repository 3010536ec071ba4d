/** Reads the cells that the table and the CSV of `round result` share. */
import { type DecodedSums, type ValueSpan } from '@secagg/schema';
import { type DisplayedValue, findEntry, readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { type CarriedValue } from '@secagg/schema/internal/layout/spans';
import { type Quantity } from '@secagg/schema/internal/signal/quantities';

/** Returns a value in its column's unit, or undefined if it is withheld or not collected. */
export function readCell(result: DecodedSums, key: string, { name, factor }: Quantity): DisplayedValue | undefined {
  const cell = readDisplayedValue(result, key, name);
  if (!cell || cell.isWithheld) return undefined;
  const { value, low, high, error, unlimited } = cell;
  const optional = { error: error && error * factor, unlimited: unlimited && unlimited * factor };
  return { ...cell, value: value * factor, low: low * factor, high: high * factor, ...optional };
}

/** Returns the time that a value covers, or undefined if the value is withheld or its time is unknown. */
export function readSpan(result: DecodedSums, key: string, value: CarriedValue): ValueSpan | undefined {
  const shown = findEntry(result, key)?.[value === 'scores' ? 'quality_score' : 'total_samples'];
  return shown === undefined ? undefined : result.details[key].spans?.[value];
}
