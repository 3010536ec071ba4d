/** Prepares, describes and saves the next version of the policy. */
import { randomBytes } from 'node:crypto';
import { tolerance } from '@secagg/crypto';
import { lookAlike } from '@secagg/host';
import { type Authority, type PolicyTerms, signPolicy } from '@secagg/protocol';
import { type ClusterHash, type ClusterPolicy, createClusterHash, policyMessage } from '@secagg/schema';
import { refreshStatement } from '../signing/documents';
import { addCommitteeRoles, warnAboutMembership } from '../membership/membership';
import { type FleetDirectory, type FleetRecord } from '../directory/fleet-directory';
import { clusterName } from '../directory/fleet-lookup';
import { completeRoster } from '../maintainer/renewals';
import { addWarnings, CommandError, UsageError } from '../../output';
import { describePairs } from './owners/describe';
import {
  derivePairMinimum,
  type ExpectedRounds,
  explainClosedPairs,
  readExpectedRounds,
  reviewPairMinimum,
  warnAboutLiars,
} from './owners/pair-minimum';
import { checkFleetTerms, reviewPairTerms } from './owners/review';
import { checkPlanFits, findLocalPlan, readConfiguredBounds } from './signed-terms/configured-terms';
import { describeLayout, describePeriods, warnAboutNewTerms, warnAboutReleases } from './signed-terms/describe';
import { applySignedTerms, type SignedTermOptions, hasOptions } from './signed-terms/options';
import { applyMinimums, listCountedRouters } from '../signing/period-minimum';
import { describeColluders } from './colluders';
import { checkSampledDelta, chooseVersions, describeRoutingGain, describeSampledRounds } from './sampling';
import { buildPolicyTerms, type PolicyOptions, policyWarnings } from './policy-options';
import { describeReaders, type Readers } from './signed-terms/readers';

type Options = PolicyOptions & SignedTermOptions & { readonly new?: true; readonly readers?: Readers };

/** Signs the next policy. Except in a dry run, the caller must hold the directory's lock. */
export function applyPolicyOptions(
  options: Options & { readonly dir: FleetDirectory; readonly plannedKeys?: readonly string[] },
): object {
  const { dir: directory, candidates, committee, threshold, members, minParticipants } = options;
  const signed = directory.document('policy');
  const before = signed && policyMessage.decode(signed.body);
  const record = directory.record();
  const hash = options.cluster === undefined ? undefined : record.clusters[options.cluster]?.hash;
  const earlier = before?.clusters.find(({ cluster }) => cluster === hash);
  const signsPairs = (options.owners ?? earlier?.layout?.pairs) !== undefined;
  const needsPeriods = options.everyS !== undefined || (options.tasks !== undefined && !signsPairs);
  if (needsPeriods && !options.periods && !earlier?.periods)
    throw new UsageError('--every-s and --tasks require a --cluster with --periods');
  const plan = findLocalPlan(directory, hash);
  const scheduleS = plan?.trigger?.everyMs && plan.trigger.everyMs / 1000;
  const {
    everyS = earlier?.periods ? undefined : scheduleS,
    tasks = earlier?.periods || signsPairs ? undefined : plan?.tasks,
  } = options;
  const bounds = !earlier?.layout && hasOptions(options) && options.input !== 'requests' && readConfiguredBounds(plan);
  const routers = listCountedRouters(directory);
  const readRounds = (cluster: ClusterPolicy) => readExpectedRounds(directory, cluster, routers);
  const fleet = { ...record, routers, privacy: plan?.privacy, readRounds };
  const next = preparePolicy(directory.authority(), fleet, before, {
    ...bounds,
    ...options,
    everyS,
    tasks,
  });
  const changed = next.terms.clusters.find(({ cluster }) => cluster === hash);
  if (changed) checkPlanFits(changed, plan);
  if (before) checkFleetTerms(directory, next.terms, before);
  const review = earlier && reviewPairTerms(directory, next.terms, earlier, options.plannedKeys);
  const hasRoster = directory.document('roster') !== undefined;
  const affectsMembership = (candidates ?? committee ?? threshold ?? members ?? minParticipants) !== undefined;
  const warnings = hasRoster && affectsMembership ? warnAboutMembership(directory, next.terms, candidates) : [];
  if (changed) warnings.push(...warnAboutNewTerms(earlier, changed));
  if (before && !before.readers && options.readers === 'members') warnings.push(warnAboutReleases('before 0.7.0'));
  // The threshold applies to every cluster, but `describePolicy` reviews only the selected one.
  if (threshold !== undefined)
    for (const other of next.terms.clusters.filter(({ cluster }) => cluster !== next.cluster?.hash))
      for (const warning of warnAboutLiars(next.terms.committee, other))
        warnings.push(`in cluster ${clusterName(other.cluster, directory)}, ${warning}`);
  if (record.owners && before && next.terms.clusters.length > before.clusters.length)
    warnings.push(
      'a new cluster does not inherit --owners; once the coordinator has its plan, run secagg fleet upgrade ' +
        `--cluster <id> --owners ${record.owners}`,
    );
  if (everyS && scheduleS && everyS < scheduleS)
    warnings.push(
      `the coordinator still schedules a round every ${scheduleS} s; change that with secagg cluster apply`,
    );
  if (options.dryRun) return addWarnings({ ...describePolicy(next), ...review }, warnings);
  // Certify first, so that an interruption never leaves a policy whose candidates cannot serve.
  const promoted = candidates ? addCommitteeRoles(directory, candidates) : [];
  if (candidates && hasRoster) completeRoster(directory);
  const saved = savePolicy(directory, next);
  return addWarnings({ ...saved, ...review, ...(promoted.length > 0 && { committee_role_added: promoted }) }, warnings);
}

interface KnownFleet extends Pick<FleetRecord, 'clusters' | 'chosen_minimums'>, ExpectedRounds {
  /** Returns the expected rounds of a cluster that the options do not select. */
  readonly readRounds?: (cluster: ClusterPolicy) => ExpectedRounds | undefined;
}

export function preparePolicy(
  authority: Authority,
  fleet: KnownFleet,
  before: PolicyTerms | undefined,
  options: Options,
) {
  const { clusters: known, routers } = fleet;
  const { cluster: id, salt } = options;
  if (id !== undefined && !options.new) rejectAmbiguousCluster(known, before, id, salt);
  // The cluster that the options apply to.
  const cluster = id === undefined ? undefined : { id, ...resolveCluster(known, id, salt) };
  if (options.sampled) checkSampledDelta(options.delta);
  const chosen = applySignedTerms(buildPolicyTerms(before, cluster?.hash, options, Date.now()), cluster?.hash, options);
  const selected = chosen.clusters.find((entry) => entry.cluster === cluster?.hash);
  const minimums = { ...fleet.chosen_minimums };
  if (selected?.periods)
    minimums[selected.cluster] =
      options.minParticipants ?? minimums[selected.cluster] ?? selected.min_participants_per_group;
  else if (options.minParticipants === 'all')
    throw new UsageError('--min-participants all requires a --cluster with --periods');
  const expected = { routers, privacy: fleet.privacy };
  const clusters = applyMinimums(chosen.clusters, routers, minimums).map((entry) => {
    if (entry.cluster !== cluster?.hash) {
      // The committee and the roster change the noise of every cluster.
      const earlier = before?.clusters.find((other) => other.cluster === entry.cluster);
      const hasSameNoise =
        earlier?.min_assumed_colluders === entry.min_assumed_colluders &&
        earlier.min_participants_per_group === entry.min_participants_per_group;
      const rounds = hasSameNoise ? undefined : fleet.readRounds?.(entry);
      return rounds ? derivePairMinimum(entry, rounds) : entry;
    }
    const problem = options.minRoutersPerPair && explainClosedPairs(entry, expected);
    if (problem) throw new UsageError(problem);
    return derivePairMinimum(entry, expected);
  });
  const next = {
    ...chosen,
    clusters,
    ...((options.readers ?? before?.readers) === 'members' && { readers: 'members' as const }),
  };
  const terms = options.sampled ? { ...next, protocol_versions: chooseVersions(next, true) } : next;
  return { policy: signPolicy(authority, terms), terms, cluster, minimums, expected, owners: options.owners };
}
export type NextPolicy = ReturnType<typeof preparePolicy>;

/** @throws CommandError if a new cluster name may refer to an existing cluster */
function rejectAmbiguousCluster(
  known: FleetRecord['clusters'],
  before: PolicyTerms | undefined,
  id: string,
  salt: string | undefined,
): void {
  if (Object.hasOwn(known, id)) return;
  const alike = lookAlike(id, Object.keys(known));
  if (alike !== undefined)
    throw new CommandError(`a cluster named ${alike} already exists; pass --new to add ${id} as a separate cluster`);
  const named = new Set<string>(Object.values(known).map(({ hash }) => hash));
  const nameless = (before?.clusters ?? []).filter(({ cluster }) => !named.has(cluster));
  const isNamed = salt !== undefined && nameless.some(({ cluster }) => cluster === createClusterHash(id, salt));
  if (nameless.length > 0 && !isNamed)
    throw new CommandError(
      `the policy has a cluster whose name is not known here. If it is ${id}, pass the --salt from its ` +
        'original fleet.json; otherwise pass --new to add a separate cluster',
    );
}

/** Summarises the policy's fault tolerance and collusion assumptions. */
export function describePolicy({ terms, cluster, expected }: NextPolicy): object {
  const { size, threshold } = terms.committee;
  const meant = terms.clusters.find((entry) => entry.cluster === cluster?.hash);
  const minimum = meant && reviewPairMinimum(terms.committee, meant, expected);
  const warnings = [...policyWarnings(terms, cluster?.hash), ...(minimum?.warnings ?? [])];
  return {
    version: terms.version,
    cluster: cluster?.hash,
    committee: tolerance(size, threshold).statement,
    colluders: meant && describeColluders(terms.committee, meant),
    routers: meant && describeMinimum(meant.min_participants_per_group),
    measures: meant && describeLayout(meant),
    pairs: meant?.layout?.pairs && describePairs(meant.layout.pairs),
    ...(minimum?.traffic && { minimum: minimum.traffic }),
    periods: meant && describePeriods(meant),
    readers: describeReaders(terms),
    sampling: meant && describeSampledRounds(terms, meant),
    routing:
      meant?.privacy_units.includes('request') && (!meant.layout || describeSampledRounds(terms, meant))
        ? describeRoutingGain(terms, meant)
        : undefined,
    warnings: warnings.length > 0 ? warnings : undefined,
  };
}

const describeMinimum = (minimum: number): string =>
  `a round aborts with fewer than ${minimum} routers, so a fleet of exactly ${minimum} has no result while one node is down; run at least ${minimum + 1} (--min-participants sets the minimum)`;

export function savePolicy(directory: FleetDirectory, next: NextPolicy): object {
  const { policy, cluster, minimums, owners } = next;
  const record = {
    ...directory.record(),
    ...(owners && { owners }),
    ...(Object.keys(minimums).length > 0 && { chosen_minimums: minimums }),
  };
  if (cluster) {
    const { id, hash, salt } = cluster;
    directory.writeRecord({ ...record, clusters: { ...record.clusters, [id]: { hash, salt } } });
  }
  const file = directory.writeDocument('policy', policy);
  return { file, ...describePolicy(next), statement: refreshStatement(directory) };
}

function resolveCluster(
  clusters: FleetRecord['clusters'],
  id: string,
  salt?: string,
): { hash: ClusterHash; salt: string } {
  const known = Object.hasOwn(clusters, id) ? clusters[id] : undefined;
  const chosen = salt ?? known?.salt ?? randomBytes(16).toString('hex');
  if (known && known.salt !== chosen) throw new CommandError(`the cluster ${id} already has a different salt`);
  return { hash: createClusterHash(id, chosen), salt: chosen };
}
