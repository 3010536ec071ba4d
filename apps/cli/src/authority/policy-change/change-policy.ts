/**
 * Signs the next version of the policy in a fleet directory, for `secagg fleet policy` and `secagg fleet upgrade`.
 *
 * The command works in four steps, and writes nothing until the last one:
 * 1. Read the fleet's record and the coordinator's plan, so that newly signed terms match the rounds that already run.
 * 2. Build and sign the policy in memory (../policy/next-policy.ts).
 * 3. Check that rounds can run under it, and collect the warnings.
 * 4. Save it, unless this is a dry run. The caller publishes it.
 */
import { warnAboutChanges } from '@secagg/protocol/internal/policy/describe-terms';
import { type FleetFacts } from '@secagg/protocol/internal/policy/draft';
import { describeAdditions } from '@secagg/protocol/internal/policy/protections';
import { warnAboutLiars } from '@secagg/protocol/internal/policy/terms/pair-minimum';
import { type ClusterPolicy, createClusterHash, type FleetPolicy } from '@secagg/schema';
import { policyMessage } from '@secagg/schema/internal/messages/fleet';
import { addWarnings, UsageError } from '../../base/output';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { type FleetRecord } from '../../fleet-directory/fleet-record';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { completeRoster } from '../signing/renewals';
import { addCommitteeRoles, warnAboutMembership } from '../membership/membership';
import { hasDefaultColluders, readChosenMinimums } from '../signing/assumed-colluders';
import { listCountedRouters } from '../signing/period-minimum';
import { warnAboutNames } from '../policy/catalogue-names';
import {
  describePolicy,
  type KnownFleet,
  type NextPolicy,
  type NextPolicyOptions,
  type PolicySummary,
  preparePolicy,
  type SavedPolicy,
  savePolicy,
} from '../policy/next-policy';
import { readExpectedRounds } from '../signing/pair-minimum';
import { hasPairs } from '../policy/pair-cluster';
import { checkFleetTerms, type PairReview, reviewPairTerms } from '../policy/review';
import { checkPlanFits, type ConfiguredPlan, findLocalPlan, readConfiguredBounds } from '../policy/configured-terms';
import { warnAboutConsent } from './member-consent';
import { addClusterDefaults } from './new-cluster';
import { dropRemovedModes } from './removed-modes';

export type PolicyChangeOptions = NextPolicyOptions & {
  /** The keys of the running coordinator's plan, if the command has requested them. */
  readonly plannedKeys?: readonly string[];
};

/** The output of a policy change. A dry run saves nothing, so it has neither a file nor a statement. */
export interface PolicyChange
  extends PolicySummary, Partial<PairReview>, Partial<Pick<SavedPolicy, 'file' | 'statement'>> {
  /** The candidates that received a new certificate with the role `committee`. */
  readonly committee_role_added?: readonly string[];
}

/** The contents of the fleet directory before the change. */
interface CurrentFleet {
  readonly record: FleetRecord;
  /** Undefined until the first policy is signed. */
  readonly policy: FleetPolicy | undefined;
  /** The hash of the cluster that `--cluster` names. Undefined without that option, or if its salt is not known yet. */
  readonly hash: string | undefined;
  /** That cluster's terms. */
  readonly cluster: ClusterPolicy | undefined;
}

/** The protections that `secagg fleet upgrade` adds, and the cluster's owners before it. */
type Upgrade = Pick<FleetFacts, 'added' | 'owners'>;

interface PreparedChange {
  readonly next: NextPolicy;
  readonly review: PairReview | undefined;
  readonly warnings: string[];
}

/** Signs the next policy in memory, and checks that rounds can run under it. */
export function prepareChange(
  directory: FleetDirectory,
  given: PolicyChangeOptions,
  upgrade?: Upgrade,
): PreparedChange {
  const { record, policy, hash, cluster } = readCurrentFleet(directory, given);
  const { cluster: id, candidates } = given;
  const options =
    id !== undefined && policy && !cluster ? addClusterDefaults({ ...given, cluster: id }, record, policy) : given;
  checkPeriodOptions(options, cluster, upgrade);
  const plan = findLocalPlan(directory, hash);
  // A first layout retains the plan's bounds.
  const bounds = !cluster?.layout && options.input === 'signals' ? readConfiguredBounds(plan) : {};

  const fleet = { ...describeKnownFleet(directory, record, plan), ...upgrade };
  const converts = policy && cluster && options.owners !== undefined && !hasPairs(cluster);
  const before = converts ? dropRemovedModes(policy, hash) : policy;
  const next = preparePolicy(directory.authority(), fleet, before, { ...bounds, ...options });

  const { terms } = next;
  const changed = terms.clusters.find((other) => other.cluster === hash);
  if (changed) checkPlanFits(changed, plan);
  if (policy) checkFleetTerms(directory, terms, policy);
  const review = cluster && reviewPairTerms(directory, terms, cluster, given.plannedKeys);
  const warnings = [
    ...(policy ? warnAboutConsent(directory, policy, terms) : []),
    ...warnAboutNames('task', options.tasks),
    ...(directory.document('roster') && affectsMembership(options)
      ? warnAboutMembership(directory, terms, candidates)
      : []),
    ...(cluster && changed ? warnAboutChanges(cluster, changed) : []),
    ...(options.threshold === undefined ? [] : warnAboutMinimums(directory, policy, next)),
    ...warnAboutSlowSchedule(options.everyS, plan),
  ];
  if (upgrade && policy && cluster && changed)
    warnings.push(...describeAdditions({ policy, cluster }, { policy: terms, cluster: changed }));
  return { next, review, warnings };
}

/** Signs the next policy. Except in a dry run, the caller must hold the directory's lock. */
export function applyPolicyOptions(
  directory: FleetDirectory,
  options: PolicyChangeOptions,
  upgrade?: Upgrade,
): PolicyChange {
  const { candidates, dryRun, owners } = options;
  const { next, review, warnings } = prepareChange(directory, options, upgrade);
  if (dryRun) return addWarnings({ ...describePolicy(next), ...review }, warnings);

  // Certify first, so that an interruption never leaves a policy whose candidates cannot serve.
  const promoted = candidates ? addCommitteeRoles(directory, candidates) : [];
  if (candidates && directory.document('roster')) completeRoster(directory);
  // A new cluster's default owners must not change the rest of the fleet, such as the place of its invitations.
  const saved = savePolicy(directory, { ...next, owners });
  return addWarnings({ ...saved, ...review, ...(promoted.length > 0 && { committee_role_added: promoted }) }, warnings);
}

function readCurrentFleet(directory: FleetDirectory, { cluster: id, salt }: NextPolicyOptions): CurrentFleet {
  const signed = directory.document('policy');
  const policy = signed && policyMessage.decode(signed.body);
  const record = directory.record();
  // The salt identifies a cluster whose name this copy of the directory has not recorded.
  const hash = id && (record.clusters[id]?.hash ?? (salt && createClusterHash(id, salt)));
  return { record, policy, hash, cluster: policy?.clusters.find(({ cluster }) => cluster === hash) };
}

/** A policy stores an interval only in its periods, and tasks only in its periods or its signed pairs. */
function checkPeriodOptions(options: NextPolicyOptions, cluster: ClusterPolicy | undefined, upgrade?: Upgrade): void {
  if (options.periods || cluster?.periods || (upgrade?.added?.includes('periods') && !options.dev)) return;
  const hasUnusedTasks = options.tasks !== undefined && options.owners === undefined && !hasPairs(cluster);
  if (options.everyS !== undefined || hasUnusedTasks)
    throw new UsageError('--every-s and --tasks require a --cluster with --periods');
}

function describeKnownFleet(
  directory: FleetDirectory,
  record: FleetRecord,
  plan: ConfiguredPlan | undefined,
): KnownFleet {
  const routers = listCountedRouters(directory);
  return {
    clusters: record.clusters,
    owners: record.owners,
    chosenMinimums: readChosenMinimums(directory, directory.document('policy') ? directory.policy().clusters : []),
    hasDefaultColluders: (cluster) => hasDefaultColluders(directory, cluster),
    intervalMs: plan?.trigger?.everyMs,
    routers,
    expected: { routers, privacy: plan?.privacy },
    readRounds: (cluster) => readExpectedRounds(directory, cluster, routers),
  };
}

/** Returns true if the options change which parties, or how many, the roster must contain. */
const affectsMembership = ({
  candidates,
  committee,
  threshold,
  members,
  minParticipants,
}: NextPolicyOptions): boolean =>
  [candidates, committee, threshold, members, minParticipants].some((value) => value !== undefined);

/** The committee's threshold applies to every cluster, but `describePolicy` reviews only the selected one. */
function warnAboutMinimums(directory: FleetDirectory, before: FleetPolicy | undefined, next: NextPolicy): string[] {
  const others = next.terms.clusters.filter(({ cluster }) => cluster !== next.cluster?.hash);
  return others.flatMap((other) => {
    const earlier = before?.clusters.find(({ cluster }) => cluster === other.cluster);
    const [oldMinimum, minimum] = [earlier, other].map((cluster) => cluster?.layout?.pairs?.minimum?.routers);
    const change = minimum === oldMinimum ? [] : [`a pair now needs ${minimum} routers instead of ${oldMinimum}`];
    const name = clusterName(other.cluster, directory);
    return [...change, ...warnAboutLiars({ policy: next.terms, cluster: other })].map(
      (text) => `in cluster ${name}, ${text}`,
    );
  });
}

/** A period is only a minimum, so shortening it does not make the coordinator start rounds more often. */
function warnAboutSlowSchedule(periodS: number | undefined, plan: ConfiguredPlan | undefined): string[] {
  const intervalS = (plan?.trigger?.everyMs ?? 0) / 1000;
  if (!periodS || periodS >= intervalS) return [];
  return [`the coordinator still schedules a round every ${intervalS} s; change that with secagg cluster apply`];
}
