import { formatShortList } from '@secagg/schema/internal/short-list';

const MAX_NAMES = 3;

/** Shortens a list of names for the text of a condition. */
export const formatList = (names: readonly string[], separator = ', '): string =>
  formatShortList(names, MAX_NAMES, separator);
