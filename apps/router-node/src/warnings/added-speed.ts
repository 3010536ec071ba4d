/** Notifies the owner that a new policy adds the measure `speed`, which uses data that earlier policies did not share. */
import { type Problem } from '@secagg/node-feature/warning';
import { type FleetView } from '@secagg/protocol';
import { type Logger } from 'pino';

const NOTICE_MS = 30 * 86_400_000;

const ADDED_SPEED = {
  reason: 'speed_added',
  detail:
    "the fleet's policy now has the measure speed, so the output tokens per second of this node's requests enter its " +
    'sums, with the same noise as the other measures',
  action: "if you do not want to share this, ask the fleet's operator to remove speed from --measures",
  severity: 'note',
} as const satisfies Problem;

const hasSpeed = ({ policy }: FleetView, cluster: string): boolean =>
  policy.clusters.some((entry) => entry.cluster === cluster && entry.layout?.measures.includes('speed'));

const addsSpeed = (view: FleetView, cluster: string): boolean =>
  view.previous !== undefined && !hasSpeed(view.previous, cluster) && hasSpeed(view, cluster);

export function logAddedSpeed(view: FleetView, cluster: string, log: Pick<Logger, 'warn'>): void {
  const { reason, detail, action } = ADDED_SPEED;
  if (addsSpeed(view, cluster)) log.warn({ code: reason }, `${detail}; ${action}`);
}

/** Returns the note for a month after the change, as long as the node retains the earlier policy. */
export function checkAddedSpeed(latest: FleetView | undefined, cluster: string, nowMs: number): Problem[] {
  for (let view = latest; view && hasSpeed(view, cluster); view = view.previous)
    if (addsSpeed(view, cluster)) return nowMs - (view.takenAtMs ?? nowMs) < NOTICE_MS ? [ADDED_SPEED] : [];
  return [];
}
