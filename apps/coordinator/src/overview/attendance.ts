/** Checks whether a cluster has enough running routers for its next round. */
import { type Condition } from '@secagg/conditions';
import { rosterTooSmall, routersConnecting, routersMissing, tooFewRouters } from '../conditions/router-conditions';

export interface Attendance {
  readonly needed: number;
  readonly admitted: number;
  readonly connected: number;
  readonly missing: readonly string[];
  /** The routers that may still be reconnecting to a coordinator that has just started. */
  readonly awaited: readonly string[];
}

/** @param withNames Whether the caller may see which routers are missing. The severity never depends on it. */
export function checkAttendance(attendance: Attendance, withNames: boolean): Condition[] {
  const { needed, admitted, connected, missing, awaited } = attendance;
  const describe = (routers: readonly string[]) => ({ needed, admitted, connected, missing: withNames ? routers : [] });
  if (admitted < needed) return [rosterTooSmall({ needed, admitted })];
  if (connected + awaited.length < needed) return [tooFewRouters(describe(missing))];
  if (connected < needed) return [routersConnecting(describe([...missing, ...awaited]))];
  const hasSpare = connected + awaited.length > needed;
  return missing.length > 0 ? [routersMissing({ ...describe(missing), hasSpare })] : [];
}
