/** Notifies the owner that a new policy reveals more than the one before it, in a way that no setting of the node limits. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Problem } from '@secagg/node-feature/warning';
import { type FleetView } from '@secagg/protocol';
import { type ClusterPolicy } from '@secagg/schema';
import { SPEED_STATEMENT } from '@secagg/schema/internal';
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

type Layout = ClusterPolicy['layout'];

const findLayout = ({ policy }: FleetView, cluster: string): Layout =>
  policy.clusters.find((entry) => entry.cluster === cluster)?.layout;

function checkSpeed(before: Layout, after: Layout): Problem | undefined {
  return after?.measures.includes('speed') && !before?.measures.includes('speed') ? ADDED_SPEED : undefined;
}

function checkMinimum(before: Layout, after: Layout): Problem | undefined {
  const [earlier, routers] = [before, after].map((layout) => layout?.pairs?.minimum?.routers ?? 1);
  if (!after || routers >= earlier) return undefined;
  return {
    reason: 'minimum_lowered',
    detail:
      routers === 1
        ? `the fleet's policy no longer requires ${earlier} routers per pair, so every member can read this node's ` +
          'totals for a model that no other router uses'
        : `the fleet's policy now requires ${routers} routers per pair instead of ${earlier}, so fewer colluding ` +
          "routers can read this node's totals for a model",
    action: `if you do not accept this, stop the node and ask the fleet's operator for --min-routers-per-pair ${earlier}`,
    severity: 'note',
  };
}

const CHECKS = [checkSpeed, checkMinimum];

export function logWeakerPolicy(view: FleetView, cluster: string, log: Pick<Logger, 'warn'>): void {
  if (!view.previous) return;
  for (const check of CHECKS) {
    const problem = check(findLayout(view.previous, cluster), findLayout(view, cluster));
    if (problem) log.warn({ code: problem.reason }, `${problem.detail}; ${problem.action}`);
  }
}

/** Returns the guarantee that `secagg join` saved next to the authority's key, unless the node cannot read it. */
function readGuarantee(authorityKeyFile: string | undefined): string | undefined {
  try {
    return authorityKeyFile && readFileSync(join(dirname(authorityKeyFile), 'privacy.txt'), 'utf8');
  } catch {
    return undefined;
  }
}

/** A node's first policy has no predecessor, but the fleet may have added speed after the node joined. */
export function logUnstatedSpeed(
  view: FleetView,
  { cluster, authorityKeyFile }: { readonly cluster: string; readonly authorityKeyFile?: string | undefined },
  log: Pick<Logger, 'info' | 'warn'>,
): void {
  const problem = view.previous ? undefined : checkSpeed(undefined, findLayout(view, cluster));
  if (!problem) return;
  const guarantee = readGuarantee(authorityKeyFile);
  if (guarantee?.includes(SPEED_STATEMENT)) return;
  // Without a record, the fleet may have had speed from the start.
  log[guarantee ? 'warn' : 'info']({ code: problem.reason }, `${problem.detail}; ${problem.action}`);
}

/** Compares the latest policy with those that it replaced in the past month, as far as the node retains them. */
export function checkWeakerPolicy(latest: FleetView | undefined, cluster: string, nowMs: number): Problem[] {
  if (!latest) return [];
  const replaced: Layout[] = [];
  for (let view = latest; view.previous && nowMs - (view.takenAtMs ?? nowMs) < NOTICE_MS; view = view.previous)
    replaced.unshift(findLayout(view.previous, cluster));
  const active = findLayout(latest, cluster);
  return CHECKS.flatMap((check) => replaced.map((before) => check(before, active)).find(Boolean) ?? []);
}
