import { type Due } from '@secagg/client';

/** A lasting problem that the node's operator should fix. */
export interface Warning {
  /** A stable, machine-readable name. */
  readonly code: string;
  /** The cause. */
  readonly detail: string;
  /** The fix. */
  readonly action: string;
}

/** A raised warning clears after this long without another occurrence. */
export const WARNING_TTL_MS = 600_000;

export type Problem = Pick<Due, 'reason' | 'detail' | 'action'> & Partial<Pick<Due, 'severity' | 'command'>>;
