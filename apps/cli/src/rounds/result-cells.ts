/** Reads the cells that the table and the CSV of `round result` share. */
import { type DecodedSums } from '@secagg/schema';
import { type DisplayedValue, type Quantity, readDisplayedValue } from '@secagg/schema/internal';

/** Returns a value in its column's unit, or undefined if it is withheld or not collected. */
export function readCell(result: DecodedSums, key: string, { name, factor }: Quantity): DisplayedValue | undefined {
  const cell = readDisplayedValue(result, key, name);
  if (!cell || cell.isWithheld) return undefined;
  const { value, low, high, error, unlimited } = cell;
  const optional = { error: error && error * factor, unlimited: unlimited && unlimited * factor };
  return { ...cell, value: value * factor, low: low * factor, high: high * factor, ...optional };
}
