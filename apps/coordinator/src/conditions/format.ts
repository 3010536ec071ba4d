import { formatShortList, HOUR_MS, MINUTE_MS } from '@secagg/schema/internal';

export const formatTime = (ms: number | undefined): string | null =>
  ms === undefined ? null : new Date(ms).toISOString();

export const formatDate = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

/** Formats a list of names, truncated after the first `limit`. */
export const formatNames = (all: readonly string[], limit = 3): string => formatShortList(all, limit);

/** Returns a suffix that names the missing parties. The list is empty if the caller may not see them. */
export const formatMissing = (names: readonly string[]): string =>
  names.length > 0 ? ` (missing: ${formatNames(names)})` : '';

/** Returns a suffix that names the parties, unless the list is empty. */
export const formatList = (names: readonly string[], limit?: number): string =>
  names.length > 0 ? `: ${formatNames(names, limit)}` : '';

/** Formats a duration in the largest of hours, minutes and seconds that fits, with at most one decimal. */
export function formatLength(ms: number): string {
  const formatIn = (unit: string, unitMs: number): string => `${Number((ms / unitMs).toFixed(1))} ${unit}`;
  if (ms >= HOUR_MS) return formatIn('h', HOUR_MS);
  if (ms >= MINUTE_MS) return formatIn('min', MINUTE_MS);
  return formatIn('s', 1000);
}
