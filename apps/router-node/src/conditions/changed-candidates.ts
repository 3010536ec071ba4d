/** Notifies the owner if the committee's candidates differ from those that an earlier policy or `secagg join` stated. */
import { type Condition } from '@secagg/conditions/condition';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { findReliedTerms, listWeakerTerms, type ReliedTerms } from '@secagg/protocol/internal/policy/weaker-terms';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type Logger } from 'pino';
import { type Config } from '../config';
import { readJoinedTerms } from './joined-terms';
import { candidatesChanged } from './policy-conditions';
import { formatCondition } from './reader';

const NOTICE_MS = 30 * DAY_MS;

type Settings = Pick<Config, 'authorityKeyFile' | 'cluster'>;

function compareCandidates(stated: readonly (ReliedTerms | undefined)[], active: ReliedTerms | undefined): Condition[] {
  const known = stated.filter((terms) => terms !== undefined);
  const changes = active ? listWeakerTerms(known, active) : [];
  return changes.filter(({ note }) => note === 'candidates_changed').map(candidatesChanged);
}

/** Compares a new policy with its predecessor, or a node's first policy with what `secagg join` stated. */
export function logChangedCandidates(view: FleetView, settings: Settings, log: Pick<Logger, 'info'>): void {
  const { cluster } = settings;
  const stated = view.previous ? findReliedTerms(view.previous, cluster) : readJoinedTerms(settings).terms?.values;
  for (const condition of compareCandidates([stated], findReliedTerms(view, cluster)))
    log.info({ code: condition.reason }, formatCondition(condition));
}

/**
 * Compares the latest policy with those that it replaced in the past month, as far as the node retains them. During
 * the node's first month as a member, it also compares the policy with what `secagg join` stated.
 * @param createdAtMs when the node first started
 */
export function checkCandidates(
  latest: FleetView | undefined,
  settings: Settings,
  { nowMs, createdAtMs }: { readonly nowMs: number; readonly createdAtMs: number },
): Condition[] {
  if (!latest) return [];
  const stated: (ReliedTerms | undefined)[] = [];
  for (let view = latest; view.previous && nowMs - (view.takenAtMs ?? nowMs) < NOTICE_MS; view = view.previous)
    stated.push(findReliedTerms(view.previous, settings.cluster));
  const joined = readJoinedTerms(settings).terms;
  if (joined && nowMs - Math.max(createdAtMs, joined.acceptedAtMs) < NOTICE_MS) stated.push(joined.values);
  return compareCandidates(stated, findReliedTerms(latest, settings.cluster));
}
