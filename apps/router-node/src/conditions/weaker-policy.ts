/**
 * Notifies the owner if the policy reveals more than an earlier policy or `secagg join` stated, in a way that no setting
 * of the node limits.
 */
import { dirname } from 'node:path';
import { type Condition, renderCondition } from '@secagg/conditions';
import { readAcceptedTerms } from '@secagg/host';
import {
  type FleetView,
  getReliedTerms,
  listWeakerTerms,
  type ReliedTerms,
  reliedTermsSchema,
  type WeakerTerm,
} from '@secagg/protocol/internal';
import { DAY_MS } from '@secagg/schema/internal';
import { type Logger } from 'pino';
import { candidatesChanged, minimumLowered, quotasRemoved, speedAdded, termsWeakened } from './policy-conditions';
import { NODE_READER } from './reader';

const NOTICE_MS = 30 * DAY_MS;

interface Settings {
  readonly cluster: string;
  readonly authorityKeyFile?: string | undefined;
}

/** A cluster that an earlier policy did not list shared no speed. */
const UNKNOWN_TERMS: ReliedTerms = { measures_speed: false };

const NOTICES: Record<NonNullable<WeakerTerm['notice']>, (term: WeakerTerm) => Condition> = {
  speed_added: speedAdded,
  minimum_lowered: minimumLowered,
  quotas_removed: quotasRemoved,
  candidates_changed: candidatesChanged,
};

/** Returns undefined if the policy does not list the cluster. */
function findTerms({ policy }: FleetView, cluster: string): ReliedTerms | undefined {
  const listed = policy.clusters.find((entry) => entry.cluster === cluster);
  return listed && getReliedTerms({ policy, cluster: listed });
}

/** Reads the terms that `secagg join` saved next to the authority's key. */
const readAccepted = ({ authorityKeyFile }: Settings): ReturnType<typeof readAcceptedTerms> =>
  authorityKeyFile ? readAcceptedTerms(dirname(authorityKeyFile), reliedTermsSchema) : {};

export function logUnreadableTerms(settings: Settings, log: Pick<Logger, 'warn'>): void {
  const { terms, problem } = readAccepted(settings);
  if (!problem) return;
  const effect = terms
    ? 'the node reads the terms that you accepted from privacy.txt instead'
    : 'the node cannot compare the policy with the terms that you accepted';
  // With --start, a node that has joined may skip the coordinator, and then records nothing.
  log.warn(`${problem}; ${effect}; restore the file, or repeat secagg join with your invitation and without --start`);
}

function compareTerms(stated: readonly ReliedTerms[], active: ReliedTerms | undefined): Condition[] {
  if (!active) return [];
  const weaker = listWeakerTerms(stated, active);
  const others = weaker.filter(({ notice }) => !notice);
  return [
    ...weaker.flatMap((term) => (term.notice ? [NOTICES[term.notice](term)] : [])),
    ...(others.length > 0 ? [termsWeakened(others)] : []),
  ];
}

/** Compares an accepted policy with its predecessor, or a node's first policy with what `secagg join` stated. */
export function logWeakerPolicy(view: FleetView, settings: Settings, log: Pick<Logger, 'info' | 'warn'>): void {
  const { cluster } = settings;
  const stated = view.previous
    ? (findTerms(view.previous, cluster) ?? UNKNOWN_TERMS)
    : readAccepted(settings).terms?.values;
  for (const condition of compareTerms([stated ?? UNKNOWN_TERMS], findTerms(view, cluster))) {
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
  const stated: ReliedTerms[] = [];
  for (let view = latest; view.previous && nowMs - (view.takenAtMs ?? nowMs) < NOTICE_MS; view = view.previous)
    stated.push(findTerms(view.previous, settings.cluster) ?? UNKNOWN_TERMS);
  const accepted = readAccepted(settings).terms;
  if (accepted && nowMs - Math.max(createdAtMs, accepted.acceptedAtMs) < NOTICE_MS) stated.push(accepted.values);
  return compareTerms(stated, findTerms(latest, settings.cluster));
}
