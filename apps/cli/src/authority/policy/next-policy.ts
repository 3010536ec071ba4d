/**
 * Prepares, describes and saves the next version of the policy. `secagg fleet init` calls these functions directly, and
 * the other commands through ../policy-change/change-policy.ts.
 */
import { randomBytes } from 'node:crypto';
import { lookAlike } from '@secagg/host/settings/text-value';
import { type Authority, type PolicyTerms, signPolicy } from '@secagg/protocol/internal/core/fleet/authority';
import { type PolicyChoices } from '@secagg/protocol/internal/policy/choices';
import { describePairs, warnAboutTerms } from '@secagg/protocol/internal/policy/describe-terms';
import { type FleetFacts } from '@secagg/protocol/internal/policy/draft';
import { type PlannedPolicy } from '@secagg/protocol/internal/policy/plan-policy';
import { listDeclined, type NamedProtection } from '@secagg/protocol/internal/policy/protections';
import { describeLayout } from '@secagg/protocol/internal/policy/terms/measures';
import { planMinimum } from '@secagg/protocol/internal/policy/terms/pair-minimum';
import { describePeriods } from '@secagg/protocol/internal/policy/terms/periods';
import { describeReaders } from '@secagg/protocol/internal/policy/terms/readers';
import { type ClusterHash, type ClusterPolicy, createClusterHash, type Signed } from '@secagg/schema';
import { CommandError, type WithWarnings } from '../../base/output';
import { addChoices } from '../../fleet-directory/cluster-choices';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { type FleetRecord } from '../../fleet-directory/fleet-record';
import { refreshStatement, type SavedStatement } from '../signing/documents';
import { type ExpectedRounds, predictRound } from '../signing/pair-minimum';
import { countMembers } from '../signing/period-minimum';
import { describeColluders } from './colluders';
import { describeCommittee } from './committee';
import { planTerms } from './plan-terms';
import { listByFlag, type PolicyOptions } from './policy-options';

export type NextPolicyOptions = PolicyOptions &
  PolicyChoices & {
    /** Adds the cluster even if its name may refer to an existing one. */
    readonly new?: true;
  };

/** The authority's knowledge of its fleet, apart from the policy. */
export interface KnownFleet extends Omit<FleetFacts, 'nowMs' | 'countRouters' | 'expectRound'> {
  readonly clusters: FleetRecord['clusters'];
  readonly routers: readonly string[];
  /** The rounds that are expected in the selected cluster. */
  readonly expected: ExpectedRounds;
  /** Returns the expected rounds of another cluster. */
  readonly readRounds?: (cluster: ClusterPolicy) => ExpectedRounds | undefined;
}

/** A policy lists only the salted hash of a cluster's id. The fleet's record stores the id and the salt. */
interface ClusterIdentity {
  readonly id: string;
  readonly hash: ClusterHash;
  readonly salt: string;
}

/** A policy that is signed but not yet saved, with the values that `savePolicy` adds to the fleet's record. */
export interface NextPolicy extends PlannedPolicy {
  readonly policy: Signed;
  /** The cluster that the options selected, if any. */
  readonly cluster: ClusterIdentity | undefined;
  readonly expected: ExpectedRounds;
  readonly owners: PolicyChoices['owners'];
  /** The protections that the options decline. */
  readonly declined: readonly NamedProtection[];
  readonly hasChosenColluders: boolean;
}

/** A policy in a command's output. Each text explains one of its terms to the operator. */
export interface PolicySummary extends WithWarnings {
  readonly version: number;
  readonly cluster: ClusterHash | undefined;
  readonly committee: string;
  readonly colluders: string | undefined;
  /** The minimum of routers in a round. */
  readonly routers: string | undefined;
  readonly measures: string | undefined;
  readonly pairs: string | undefined;
  /** The traffic that a model–task pair needs to be decrypted. */
  readonly minimum?: string;
  readonly periods: string | undefined;
  readonly readers: string;
}

export interface SavedPolicy extends PolicySummary {
  readonly file: string;
  /** Undefined if the policy requires no freshness statement, or if the fleet has no roster yet. */
  readonly statement: SavedStatement | undefined;
}

/**
 * Builds and signs the next policy without writing anything.
 * @param before The current policy, or undefined for a new fleet.
 */
export function preparePolicy(
  authority: Authority,
  fleet: KnownFleet,
  before: PolicyTerms | undefined,
  options: NextPolicyOptions,
): NextPolicy {
  const cluster = selectCluster(fleet.clusters, before, options);
  const planned = planTerms(before, cluster?.hash, options, {
    ...fleet,
    nowMs: Date.now(),
    countRouters: (terms) => countMembers(terms, fleet.routers),
    expectRound(terms) {
      const expected = terms.cluster === cluster?.hash ? fleet.expected : fleet.readRounds?.(terms);
      return expected && predictRound(terms, expected);
    },
  });
  const policy = signPolicy(authority, planned.terms);
  const declined = listDeclined(listByFlag(options));
  const hasChosenColluders = options.assumedColluders !== undefined;
  return {
    ...planned,
    policy,
    cluster,
    expected: fleet.expected,
    owners: options.owners,
    declined,
    hasChosenColluders,
  };
}

const findCluster = (terms: PolicyTerms, hash: ClusterHash | undefined): ClusterPolicy | undefined =>
  terms.clusters.find(({ cluster }) => cluster === hash);

/** Resolves `--cluster` to a known cluster, or to a new one with a random salt unless `--salt` is given. */
function selectCluster(
  named: FleetRecord['clusters'],
  before: PolicyTerms | undefined,
  options: NextPolicyOptions,
): ClusterIdentity | undefined {
  const { cluster: id } = options;
  if (id === undefined) return undefined;
  const known = Object.hasOwn(named, id) ? named[id] : undefined;
  if (!known && !options.new) rejectAmbiguousCluster(named, before, id, options.salt);
  const salt = options.salt ?? known?.salt ?? randomBytes(16).toString('hex');
  if (known && known.salt !== salt) throw new CommandError(`the cluster ${id} already has a different salt`);
  return { id, hash: createClusterHash(id, salt), salt };
}

/** @throws CommandError if an id that the record does not list may refer to an existing cluster */
export function rejectAmbiguousCluster(
  named: FleetRecord['clusters'],
  before: PolicyTerms | undefined,
  id: string,
  salt: string | undefined,
): void {
  const similarId = lookAlike(id, Object.keys(named));
  if (similarId !== undefined)
    throw new CommandError(
      `a cluster named ${similarId} already exists; pass --new to add ${id} as a separate cluster`,
    );

  const namedHashes = new Set<string>(Object.values(named).map(({ hash }) => hash));
  const nameless = (before?.clusters ?? []).filter(({ cluster }) => !namedHashes.has(cluster));
  if (nameless.length === 0) return;
  const isIdentifiedBySalt =
    salt !== undefined && nameless.some(({ cluster }) => cluster === createClusterHash(id, salt));
  if (!isIdentifiedBySalt)
    throw new CommandError(
      `the policy has a cluster whose name is not known here. If it is ${id}, pass the --salt from its ` +
        'original fleet.json; otherwise pass --new to add a separate cluster',
    );
}

/**
 * Summarises the policy for the command's output: the committee's fault tolerance, and the terms of the selected
 * cluster. Without a selected cluster, the fields that describe it are undefined.
 */
export function describePolicy({ terms, cluster: identity, expected }: NextPolicy): PolicySummary {
  const { committee } = terms;
  const cluster = findCluster(terms, identity?.hash);
  const pairs = cluster?.layout?.pairs;
  const round = cluster && predictRound(cluster, expected);
  const planned = round && planMinimum(cluster, round);
  const warnings = round ? warnAboutTerms({ policy: terms, cluster }, round) : [];
  return {
    version: terms.version,
    cluster: identity?.hash,
    committee: describeCommittee(committee),
    colluders: cluster && describeColluders(committee, cluster),
    routers: cluster && describeMinParticipants(cluster.min_participants_per_group),
    measures: cluster && describeLayout(cluster),
    pairs: pairs && describePairs(pairs),
    ...(planned && {
      minimum:
        `a pair is decrypted if it has more than about ${planned.neededRequests} requests in a round, of which each ` +
        `router supplies at most ${planned.minimum.requests}; a pair with fewer stays encrypted, ` +
        (pairs?.carry ? 'and is tried once more with the requests of one or four weeks' : 'and its requests are lost') +
        describeNeededValues(planned.neededValues),
    }),
    periods: cluster && describePeriods(cluster),
    readers: describeReaders(terms),
    warnings: warnings.length > 0 ? warnings : undefined,
  };
}

function describeNeededValues(needed: Readonly<Record<string, number>>): string {
  const counts = Object.entries(needed).map(([measure, values]) => `${values} for ${measure}`);
  return counts.length > 0 ? `; its measures each need about this many values: ${counts.join(', ')}` : '';
}

const describeMinParticipants = (minimum: number): string =>
  `a round aborts with fewer than ${minimum} routers, so a fleet of exactly ${minimum} has no result while one node is down; run at least ${minimum + 1} (--min-participants sets the minimum)`;

/** Writes the policy and renews the freshness statement. Returns the command's output. */
export function savePolicy(directory: FleetDirectory, next: NextPolicy): SavedPolicy {
  const { policy, terms, cluster, chosen, owners } = next;
  const record = directory.record();
  const minimum = findCluster(terms, cluster?.hash)?.periods && chosen.minParticipants;
  // Write the record first, so that an interruption never leaves a policy with a cluster whose salt is lost.
  if (cluster) {
    directory.writeRecord({
      ...record,
      ...(owners && { owners }),
      ...(minimum && { chosen_minimums: { ...record.chosen_minimums, [cluster.hash]: minimum } }),
      clusters: { ...record.clusters, [cluster.id]: { hash: cluster.hash, salt: cluster.salt } },
    });
  }
  saveChoices(directory, next);
  const file = directory.writeDocument('policy', policy);
  return { file, ...describePolicy(next), statement: refreshStatement(directory) };
}

function saveChoices(directory: FleetDirectory, next: NextPolicy): void {
  const { terms, cluster: selected, owners, declined, hasChosenColluders } = next;
  for (const { cluster } of terms.clusters) {
    const isSelected = cluster === selected?.hash;
    addChoices(directory, cluster, {
      // The record shows the owners of a new fleet, and every copy of the directory has them.
      owners: isSelected && terms.version > 1 ? owners : undefined,
      declined: declined
        .filter(({ appliesToFleet }) => isSelected || appliesToFleet)
        .flatMap(({ declinedBy }) => declinedBy ?? []),
      has_chosen_colluders: (isSelected && hasChosenColluders) || undefined,
    });
  }
}
