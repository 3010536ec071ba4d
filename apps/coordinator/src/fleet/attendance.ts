/** Checks whether a cluster has enough running routers for its next round. */
import { type Found } from '../rounds/next-round';
import { formatNames } from './due';

export interface Attendance {
  readonly needed: number;
  readonly admitted: number;
  readonly connected: number;
  readonly missing: readonly string[];
  /** The routers that may still be reconnecting to a coordinator that has just started. */
  readonly awaited: readonly string[];
}

/** @param withNames Whether the caller may see which routers are missing. The severity never depends on it. */
export function checkAttendance(attendance: Attendance, withNames: boolean): Found[] {
  const { needed, admitted, connected, missing, awaited } = attendance;
  const list = (routers: readonly string[]): string =>
    withNames && routers.length > 0 ? ` (missing: ${formatNames(routers)})` : '';
  if (admitted < needed) return [describeSmallRoster(needed, admitted)];
  const shortage = `a round needs ${needed} routers, but ${connected} of ${admitted} are connected`;
  if (connected + awaited.length < needed)
    return [
      {
        reason: 'too_few_routers',
        detail: shortage + list(missing),
        action:
          'start the missing nodes, or revoke and replace those that will not return; ' +
          'if one is already running, `secagg status` on its machine names the cause',
        severity: 'broken',
      },
    ];
  if (connected < needed)
    return [
      {
        reason: 'routers_connecting',
        detail: shortage + list([...missing, ...awaited]),
        action: 'check again in two minutes, because the coordinator has just started',
      },
    ];
  if (missing.length === 0) return [];
  return [
    {
      reason: 'routers_missing',
      detail: `${connected} of ${admitted} routers are connected, and a round needs ${needed}${list(missing)}`,
      action: 'start the missing nodes, because results lack their requests; revoke those that will not return',
      severity: 'note',
    },
  ];
}

export const describeSmallRoster = (needed: number, admitted: number): Found => ({
  reason: 'roster_too_small',
  detail: `a round needs ${needed} routers, but the cluster has only ${admitted}, so no round can produce a result`,
  action: `let ${needed - admitted} more join while \`secagg fleet maintain\` runs; each node needs an invitation`,
  command: 'secagg routers invite NAME --preapprove',
  severity: 'broken',
});
