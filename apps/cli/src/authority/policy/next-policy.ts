/**
 * Prepares, describes and saves the next version of the policy. `secagg fleet init` calls these functions directly, and
 * the other commands through ../policy-change/change-policy.ts.
 *
 * {@link preparePolicy} applies the options in this order, because each step depends on the previous ones:
 * 1. The committee, the fleet-wide terms and the privacy limits (policy-terms.ts).
 * 2. The signed layout, pairs and periods (signed-terms/apply-terms.ts).
 * 3. The minimum number of participants, which periods tie to the size of the roster (../signing/period-minimum.ts).
 * 4. The cap of a minimum per pair, which depends on the noise that the other terms imply (../signing/pair-minimum.ts).
 */
import { randomBytes } from 'node:crypto';
import { lookAlike } from '@secagg/host';
import { type Authority, type PolicyTerms, signPolicy } from '@secagg/protocol/internal';
import { type ClusterHash, type ClusterPolicy, createClusterHash, type Signed } from '@secagg/schema';
import { CommandError, UsageError, type WithWarnings } from '../../base/output';
import { addChoices } from '../../fleet-directory/cluster-choices';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { type FleetRecord } from '../../fleet-directory/fleet-record';
import { refreshStatement, type SavedStatement } from '../signing/documents';
import { applyMinimums, type ChosenMinimums } from '../signing/period-minimum';
import { describeColluders } from './colluders';
import { describeCommittee } from './committee';
import { describePairs } from './owners/describe';
import { listDeclined, type Protection, PROTECTIONS } from './owners/protections';
import { warnAboutLowScoreLimit } from './owners/score-limit';
import {
  derivePairMinimum,
  type ExpectedRounds,
  explainClosedPairs,
  followThreshold,
  reviewPairMinimum,
} from '../signing/pair-minimum';
import { type PolicyOptions } from './policy-options';
import { buildPolicyTerms } from './policy-terms';
import { listPolicyWarnings } from './policy-warnings';
import { applySignedTerms } from './signed-terms/apply-terms';
import { describeLayout, describePeriods } from './signed-terms/describe';
import { type SignedTermOptions } from './signed-terms/options';
import { describeReaders, type Readers } from './signed-terms/readers';

export type NextPolicyOptions = PolicyOptions &
  SignedTermOptions & {
    /** Adds the cluster even if its name may refer to an existing one. */
    readonly new?: true;
    readonly readers?: Readers;
    /** Declines periods. */
    readonly dev?: true;
  };

/** The authority's knowledge of its fleet, apart from the policy. */
export interface KnownFleet extends Pick<FleetRecord, 'clusters' | 'chosen_minimums'>, ExpectedRounds {
  /** The routers for which a new fleet plans its rounds. Defaults to `routers`. */
  readonly expectedRouters?: readonly string[];
  /** Returns the expected rounds of a cluster that the options do not select. */
  readonly readRounds?: (cluster: ClusterPolicy) => ExpectedRounds | undefined;
}

/** A policy lists only the salted hash of a cluster's id. The fleet's record stores the id and the salt. */
interface ClusterIdentity {
  readonly id: string;
  readonly hash: ClusterHash;
  readonly salt: string;
}

/** A policy that is signed but not yet saved, with the values that `savePolicy` adds to the fleet's record. */
export interface NextPolicy {
  readonly policy: Signed;
  readonly terms: PolicyTerms;
  /** The cluster that the options selected, if any. */
  readonly cluster: ClusterIdentity | undefined;
  readonly minimums: ChosenMinimums;
  /** The rounds that are expected in the selected cluster. */
  readonly expected: ExpectedRounds;
  readonly owners: SignedTermOptions['owners'];
  /** The protections that the options decline. */
  readonly declined: readonly Protection[];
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
  const selected = selectCluster(fleet.clusters, before, options);
  const hash = selected?.hash;

  const basicTerms = buildPolicyTerms(before, hash, options, Date.now());
  const adapted = basicTerms.clusters.map((cluster) =>
    before ? followThreshold(cluster, before.committee, basicTerms.committee) : cluster,
  );
  const draft = applySignedTerms({ ...basicTerms, clusters: adapted }, hash, options);

  const minimums = updateChosenMinimums(fleet.chosen_minimums, findCluster(draft, hash), options);
  const expected = { routers: fleet.expectedRouters ?? fleet.routers, privacy: fleet.privacy };
  const clusters = applyMinimums(draft.clusters, fleet.routers, minimums).map((cluster) => {
    if (cluster.cluster === hash) return adaptSelectedCluster(cluster, expected, options);
    return adaptOtherCluster(cluster, findCluster(before, cluster.cluster), fleet);
  });

  let terms: PolicyTerms = { ...draft, clusters };
  const readers = options.readers ?? before?.readers;
  if (readers === 'members') terms = { ...terms, readers };
  const policy = signPolicy(authority, terms);
  return {
    policy,
    terms,
    cluster: selected,
    minimums,
    expected,
    owners: options.owners,
    declined: listDeclined(options),
  };
}

const findCluster = (terms: PolicyTerms | undefined, hash: ClusterHash | undefined): ClusterPolicy | undefined =>
  terms?.clusters.find(({ cluster }) => cluster === hash);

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
 * With periods, the signed minimum of participants follows the roster. The operator's own choice is recorded
 * separately, so that the signed minimum can fall back to it if the roster shrinks.
 */
function updateChosenMinimums(
  before: ChosenMinimums | undefined,
  selected: ClusterPolicy | undefined,
  { minParticipants }: NextPolicyOptions,
): ChosenMinimums {
  if (!selected?.periods) {
    if (minParticipants === 'all') throw new UsageError('--min-participants all requires a --cluster with --periods');
    return { ...before };
  }
  const minimum = minParticipants ?? before?.[selected.cluster] ?? selected.min_participants_per_group;
  return { ...before, [selected.cluster]: minimum };
}

/** A minimum per pair that cannot work is an error if this command sets it, and otherwise only causes a warning. */
function adaptSelectedCluster(
  cluster: ClusterPolicy,
  expected: ExpectedRounds,
  options: NextPolicyOptions,
): ClusterPolicy {
  if (options.minRoutersPerPair) {
    const problem = explainClosedPairs(cluster, expected);
    if (problem) throw new UsageError(problem);
  }
  return derivePairMinimum(cluster, expected);
}

/** The committee and the roster can change the noise of any cluster, whose minimum per pair must then follow. */
function adaptOtherCluster(
  cluster: ClusterPolicy,
  before: ClusterPolicy | undefined,
  fleet: KnownFleet,
): ClusterPolicy {
  const hasSameCap =
    before?.min_assumed_colluders === cluster.min_assumed_colluders &&
    before.min_participants_per_group === cluster.min_participants_per_group &&
    before.layout?.pairs?.minimum?.routers === cluster.layout?.pairs?.minimum?.routers;
  if (hasSameCap) return cluster;
  const expected = fleet.readRounds?.(cluster);
  return expected ? derivePairMinimum(cluster, expected) : cluster;
}

/**
 * Summarises the policy for the command's output: the committee's fault tolerance, and the terms of the selected
 * cluster. Without a selected cluster, the fields that describe it are undefined.
 */
export function describePolicy({ terms, cluster: identity, expected }: NextPolicy): PolicySummary {
  const { committee } = terms;
  const cluster = findCluster(terms, identity?.hash);
  const pairs = cluster?.layout?.pairs;
  const pairMinimum = cluster && reviewPairMinimum(committee, cluster, expected);
  const warnings = cluster ? listPolicyWarnings(terms, cluster) : [];
  if (pairMinimum) warnings.push(...pairMinimum.warnings);
  if (cluster) warnings.push(...warnAboutLowScoreLimit(cluster, expected.routers.length));
  return {
    version: terms.version,
    cluster: identity?.hash,
    committee: describeCommittee(committee),
    colluders: cluster && describeColluders(committee, cluster),
    routers: cluster && describeMinParticipants(cluster.min_participants_per_group),
    measures: cluster && describeLayout(cluster),
    pairs: pairs && describePairs(pairs),
    ...(pairMinimum?.traffic && { minimum: pairMinimum.traffic }),
    periods: cluster && describePeriods(cluster),
    readers: describeReaders(terms),
    warnings: warnings.length > 0 ? warnings : undefined,
  };
}

const describeMinParticipants = (minimum: number): string =>
  `a round aborts with fewer than ${minimum} routers, so a fleet of exactly ${minimum} has no result while one node is down; run at least ${minimum + 1} (--min-participants sets the minimum)`;

/** Writes the policy and renews the freshness statement. Returns the command's output. */
export function savePolicy(directory: FleetDirectory, next: NextPolicy): SavedPolicy {
  const { policy, cluster, minimums, owners } = next;
  const record = directory.record();
  // Write the record first, so that an interruption never leaves a policy with a cluster whose salt is lost.
  if (cluster) {
    directory.writeRecord({
      ...record,
      ...(owners && { owners }),
      ...(Object.keys(minimums).length > 0 && { chosen_minimums: minimums }),
      clusters: { ...record.clusters, [cluster.id]: { hash: cluster.hash, salt: cluster.salt } },
    });
  }
  saveChoices(directory, next);
  const file = directory.writeDocument('policy', policy);
  return { file, ...describePolicy(next), statement: refreshStatement(directory) };
}

function saveChoices(directory: FleetDirectory, { terms, cluster: selected, owners, declined }: NextPolicy): void {
  for (const { cluster } of terms.clusters) {
    const isSelected = cluster === selected?.hash;
    addChoices(directory, cluster, {
      // The record shows the owners of a new fleet, and every copy of the directory has them.
      owners: isSelected && terms.version > 1 ? owners : undefined,
      // Only the readers apply to the whole fleet.
      declined: declined.filter((name) => isSelected || name === 'readers').map((name) => PROTECTIONS[name].declinedBy),
    });
  }
}
