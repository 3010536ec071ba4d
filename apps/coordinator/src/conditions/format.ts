import { HOUR_MS } from '@secagg/schema/internal';

export const formatTime = (ms: number | undefined): string | null =>
  ms === undefined ? null : new Date(ms).toISOString();

export const formatDate = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

/** Formats a list of names, truncated after the first three. */
export const formatNames = (all: readonly string[]): string =>
  all.length > 3 ? `${all.slice(0, 3).join(', ')} and ${all.length - 3} more` : all.join(', ');

/** Returns a suffix that names the missing parties. The list is empty if the caller may not see them. */
export const formatMissing = (names: readonly string[]): string =>
  names.length > 0 ? ` (missing: ${formatNames(names)})` : '';

/** Returns a suffix that names the parties, unless the list is empty. */
export const formatList = (names: readonly string[]): string => (names.length > 0 ? `: ${formatNames(names)}` : '');

export function formatLength(ms: number): string {
  const [unit, unitMs] = ms >= HOUR_MS ? ['h', HOUR_MS] : ms >= 60_000 ? ['min', 60_000] : ['s', 1000];
  return `${Number((ms / unitMs).toFixed(1))} ${unit}`;
}
