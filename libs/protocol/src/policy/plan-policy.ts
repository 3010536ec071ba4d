/** Plans the next policy from the declarations of its terms, for the command and for the aggregator classes. */
import { type ClusterHash, type ClusterPolicy, SecaggError } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import {
  LAYOUT_V2_ROUND_VERSION,
  PAIRS_ROUND_VERSION,
  SIGNED_ROUND_VERSION,
} from '@secagg/schema/internal/messages/round';
import { getModes } from '@secagg/schema/internal/modes';
import { clusterTerms, type PolicyTerms, policyTerms } from '../core/fleet/authority';
import { DEFAULT_OWNERS } from '../core/fleet/recommended-terms';
import { TERM_LIST } from './all-terms';
import { explainConflict } from './conflicts';
import { type Draft, type FleetFacts } from './draft';
import { type Term, TermError } from './term';
import { type PolicyChoices, type TermName, type TermOptions } from './choices';

export interface PlannedPolicy {
  readonly terms: PolicyTerms;
  /** The values that the options and the defaults have set for the selected cluster and the fleet. */
  readonly chosen: TermOptions;
}

/**
 * Returns the next version of a policy, without signing it. Each term comes from its option if that is given, otherwise
 * from the current policy, and otherwise from its default. A default that cannot apply fails like an explicit option,
 * so no protection is dropped silently (docs/design/adr/0301-defaults-are-never-dropped.md).
 * @param current undefined for a new fleet
 * @param selected the cluster to which the options of clusters apply. It is added if the policy does not list it.
 * @throws TermError if the options conflict, or a prerequisite is missing
 */
export function planPolicy(
  current: PolicyTerms | undefined,
  selected: ClusterHash | undefined,
  options: PolicyChoices,
  facts: FleetFacts,
): PlannedPolicy {
  const drafts = draftPolicy(current, selected, options, facts);
  // The selected cluster's problem is reported first, because the operator's options caused it.
  const own = drafts.find(({ isSelected }) => isSelected);
  for (const draft of new Set([own ?? drafts[0], ...drafts])) finishCluster(draft);
  const [{ policy }] = drafts;
  if (policy.clusters.some(({ layout }) => layout)) policy.protocol_versions = addRoundVersions(policy);
  return { terms: policy, chosen: own?.chosen ?? {} };
}

/** Writes every term without checking it. The drafts of all clusters share one policy. */
export function draftPolicy(
  current: PolicyTerms | undefined,
  selected: ClusterHash | undefined,
  options: PolicyChoices,
  facts: FleetFacts,
): Draft[] {
  const policy = copyPolicy(current, selected, facts.nowMs);
  const fleetOptions = Object.fromEntries(
    TERM_LIST.filter(([, { scope }]) => scope === 'fleet').map(([name]) => [name, options[name]]),
  );
  if (policy.clusters.length === 0)
    throw new TermError('cluster', 'a policy needs at least one cluster; pass --cluster <id>');
  if (selected === undefined && TERM_LIST.some(([name]) => options[name] !== fleetOptions[name]))
    throw new TermError('cluster', 'cluster options require --cluster <id>');

  return policy.clusters.map((cluster, index) => {
    const isSelected = cluster.cluster === selected;
    const signed = current?.clusters.at(index);
    const draft: Draft = {
      policy,
      cluster,
      layout: { input: 'requests', measures: [], pairs: { models: [], maxRequests: 0 } },
      before: current && signed && { policy: current, cluster: signed },
      options: isSelected ? options : fleetOptions,
      chosen: {},
      facts,
      owners: (isSelected ? options.owners : undefined) ?? facts.owners ?? DEFAULT_OWNERS,
      isSelected,
      hasPairs: cluster.layout?.pairs !== undefined || (isSelected && options.owners !== undefined),
    };
    for (const [name, term] of TERM_LIST) writeTerm(draft, name, term, current);
    return draft;
  });
}

/** The terms replace the zeros of a new fleet or cluster with their defaults. */
function copyPolicy(current: PolicyTerms | undefined, selected: ClusterHash | undefined, nowMs: number): PolicyTerms {
  const policy = current
    ? { ...structuredClone(current), version: current.version + 1, issued_at_ms: nowMs }
    : policyTerms({ issued_at_ms: nowMs, clusters: [], committee: { candidates: [], size: 0, threshold: 0 } });
  if (selected === undefined || policy.clusters.some(({ cluster }) => cluster === selected)) return policy;
  const zeros = { min_participants_per_group: 0, max_round_rho_units: 0, budget_rho_units: 0 };
  const added: ClusterPolicy = { min_assumed_colluders: 0, ...clusterTerms(selected, zeros) };
  return { ...policy, clusters: [...policy.clusters, added] };
}

function writeTerm(draft: Draft, name: TermName, term: Term<unknown>, current: PolicyTerms | undefined): void {
  const given = draft.options[name];
  if (term.scope === 'layout' && !draft.hasPairs) {
    if (given === undefined) return;
    // An operator can decline a protection that the cluster could not have anyway.
    if (given === false || term.protection?.declinedBy?.endsWith(` ${String(given)}`)) return term.write(draft, given);
    throw new TermError(
      name,
      'these options require signed pairs; a vector cluster has none, and secagg fleet upgrade gives them to a ' +
        'cluster of reward signals',
    );
  }
  const isFleetTerm = term.scope === 'fleet';
  const before = isFleetTerm ? current && { policy: current, cluster: draft.cluster } : draft.before;
  const isAdded = (isFleetTerm || draft.isSelected) && draft.facts.added?.includes(name) === true;
  const chosen = given ?? (!before || isAdded || term.default?.isRenewed ? term.default?.choose(draft) : undefined);
  if (chosen !== undefined) Object.assign(draft.chosen, { [name]: chosen });
  const value = chosen ?? (before && term.retain?.(before, draft));
  if (value !== undefined) term.write(draft, value);
}

function finishCluster(draft: Draft): void {
  const { policy, cluster, hasPairs } = draft;
  const terms = TERM_LIST.filter(([, { scope }]) => hasPairs || scope !== 'layout');
  for (const [name, term] of terms) {
    const problem = term.requires?.(draft);
    if (problem) throw new TermError(name, problem);
  }
  if (hasPairs) signLayout(draft);
  const conflict = explainConflict(getModes({ ...cluster, suites: policy.suites }));
  if (conflict) throw new TermError('modes', conflict);
  for (const [, term] of terms) term.finish?.(draft);
}

function signLayout({ policy, cluster, layout }: Draft): void {
  // A new layout omits the bounds that no option sets, so the signed ones remain. Its version follows from its terms.
  const { version: _version, ...retained } = cluster.layout ?? {};
  try {
    cluster.layout = { ...retained, ...createSignedLayout({ ...layout, suites: policy.suites }) };
  } catch (error) {
    throw error instanceof SecaggError ? new TermError('layout', error.message) : error;
  }
  cluster.max_groups = 1;
}

/** Adds the round versions that the clusters' layouts need, and never removes a version. */
function addRoundVersions({ protocol_versions: before = [1], clusters }: PolicyTerms): number[] {
  const versions = new Set([...before, SIGNED_ROUND_VERSION]);
  if (clusters.some(({ layout }) => layout?.pairs)) versions.add(PAIRS_ROUND_VERSION);
  if (clusters.some(({ layout }) => layout?.version)) versions.add(LAYOUT_V2_ROUND_VERSION);
  return [...versions];
}
