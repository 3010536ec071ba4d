import { type Due } from '@secagg/client';
import { type Found } from '../rounds/next-round';

/** Fills in the defaults for an entry in the list of action items that the dashboard and `secagg status` show. */
export const toDue = (found: Found): Due => ({ severity: 'due', command: null, cluster: null, ...found });

export const formatTime = (ms: number | undefined): string | null =>
  ms === undefined ? null : new Date(ms).toISOString();

/** Formats a list of names, truncated after the first three. */
export const formatNames = (all: readonly string[]): string =>
  all.length > 3 ? `${all.slice(0, 3).join(', ')} and ${all.length - 3} more` : all.join(', ');
