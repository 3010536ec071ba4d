/**
 * Notifies the owner if the policy reveals more than an earlier policy or `secagg join` stated, in a way that no setting
 * of the node limits.
 */
import { dirname } from 'node:path';
import { type Condition, renderCondition } from '@secagg/conditions';
import {
  describeChangedCandidates,
  getReliedTerms,
  getTerms,
  listWeakerTerms,
  readAcceptedTerms,
  type Terms,
} from '@secagg/host';
import { type FleetView } from '@secagg/protocol/internal';
import { DAY_MS } from '@secagg/schema/internal';
import { type Logger } from 'pino';
import { candidatesChanged, minimumLowered, quotasRemoved, speedAdded, termsWeakened } from './policy-conditions';
import { NODE_READER } from './reader';

const NOTICE_MS = 30 * DAY_MS;

interface Settings {
  readonly cluster: string;
  readonly authorityKeyFile?: string | undefined;
}

const WITHOUT_LAYOUT = getTerms(undefined);

type SignedTerms = Terms & { readonly relied: ReturnType<typeof getReliedTerms> };

/** Returns undefined if the policy does not list the cluster. */
function findTerms({ policy }: FleetView, cluster: string): SignedTerms | undefined {
  const listed = policy.clusters.find((entry) => entry.cluster === cluster);
  return listed && { ...getTerms(listed.layout), relied: getReliedTerms(policy, listed) };
}

/** Reads the terms that `secagg join` saved next to the authority's key. */
const readAccepted = ({ authorityKeyFile }: Settings): ReturnType<typeof readAcceptedTerms> =>
  authorityKeyFile ? readAcceptedTerms(dirname(authorityKeyFile)) : {};

export function logUnreadableTerms(settings: Settings, log: Pick<Logger, 'warn'>): void {
  const { terms, problem } = readAccepted(settings);
  if (!problem) return;
  const effect = terms
    ? 'the node reads the terms that you accepted from privacy.txt instead'
    : 'the node cannot compare the policy with the terms that you accepted';
  // With --start, a node that has joined may skip the coordinator, and then records nothing.
  log.warn(`${problem}; ${effect}; restore the file, or repeat secagg join with your invitation and without --start`);
}

function compareTerms(stated: readonly Terms[], active: SignedTerms | undefined): Condition[] {
  if (!active) return [];
  const relied = stated.map((terms) => terms.relied ?? {});
  const weaker = listWeakerTerms(relied, active.relied);
  const change = describeChangedCandidates(relied, active.relied);
  const earlier = Math.max(...stated.map(({ routers }) => routers));
  return [
    ...(active.hasSpeed && stated.some(({ hasSpeed }) => !hasSpeed) ? [speedAdded()] : []),
    ...(active.routers < earlier ? [minimumLowered({ earlier, routers: active.routers })] : []),
    ...(!active.hasQuotas && stated.some(({ hasQuotas }) => hasQuotas) ? [quotasRemoved()] : []),
    ...(weaker.length > 0 ? [termsWeakened(weaker)] : []),
    ...(change ? [candidatesChanged({ change })] : []),
  ];
}

/** Compares an accepted policy with its predecessor, or a node's first policy with what `secagg join` stated. */
export function logWeakerPolicy(view: FleetView, settings: Settings, log: Pick<Logger, 'info' | 'warn'>): void {
  const { cluster } = settings;
  const stated = view.previous ? (findTerms(view.previous, cluster) ?? WITHOUT_LAYOUT) : readAccepted(settings).terms;
  for (const condition of compareTerms([stated ?? WITHOUT_LAYOUT], findTerms(view, cluster))) {
    const { reason, detail, action } = renderCondition(condition, NODE_READER);
    // Without a record, the fleet may have had speed from the start. Other candidates are not weaker.
    log[stated && reason !== 'candidates_changed' ? 'warn' : 'info']({ code: reason }, `${detail}; ${action}`);
  }
}

/**
 * Compares the latest policy with those that it replaced in the past month, as far as the node retains them. During
 * the node's first month as a member, it also compares the policy with what `secagg join` stated.
 * @param createdAtMs when the node first started
 */
export function checkWeakerPolicy(
  latest: FleetView | undefined,
  settings: Settings,
  { nowMs, createdAtMs }: { readonly nowMs: number; readonly createdAtMs: number },
): Condition[] {
  if (!latest) return [];
  const stated: Terms[] = [];
  for (let view = latest; view.previous && nowMs - (view.takenAtMs ?? nowMs) < NOTICE_MS; view = view.previous)
    stated.push(findTerms(view.previous, settings.cluster) ?? WITHOUT_LAYOUT);
  const accepted = readAccepted(settings).terms;
  if (accepted && nowMs - Math.max(createdAtMs, accepted.acceptedAtMs) < NOTICE_MS) stated.push(accepted);
  return compareTerms(stated, findTerms(latest, settings.cluster));
}
