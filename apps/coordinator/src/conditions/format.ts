import { formatShortList } from '@secagg/schema/internal/short-list';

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
