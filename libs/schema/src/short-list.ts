/** Returns the suffix of a list that omits `count` items, such as ` and 2 more`. It is empty if none are omitted. */
export const formatOmitted = (count: number): string => (count > 0 ? ` and ${count} more` : '');

/** Joins the first `limit` items and counts the rest, as in `a, b, c and 2 more`. */
export const formatShortList = (items: readonly string[], limit: number, separator = ', '): string =>
  items.slice(0, limit).join(separator) + formatOmitted(items.length - limit);
