/**
 * Signs the next version of the policy in a fleet directory, for `secagg fleet policy` and `secagg fleet upgrade`.
 *
 * The command works in four steps, and writes nothing until the last one:
 * 1. Complete the options from the coordinator's plan, so that newly signed terms match the rounds that already run.
 * 2. Build and sign the policy in memory (../policy/next-policy.ts).
 * 3. Check that rounds can run under it, and collect the warnings.
 * 4. Save it, unless this is a dry run. The caller publishes it.
 */
import { type ClusterPolicy, createClusterHash, type FleetPolicy } from '@secagg/schema';
import { policyMessage, SCORES_PER_PAIR } from '@secagg/schema/internal';
import { addWarnings, UsageError } from '../../base/output';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { type FleetRecord } from '../../fleet-directory/fleet-record';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { completeRoster } from '../signing/renewals';
import { addCommitteeRoles, warnAboutMembership } from '../membership/membership';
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
import { readExpectedRounds, warnAboutLiars } from '../signing/pair-minimum';
import { hasPairs } from '../policy/owners/pair-cluster';
import { DEFAULT_OWNERS } from '../policy/owners/recommended-options';
import { checkFleetTerms, type PairReview, reviewPairTerms } from '../policy/owners/review';
import {
  checkPlanFits,
  type ConfiguredPlan,
  findLocalPlan,
  readConfiguredBounds,
} from '../policy/signed-terms/configured-terms';
import { warnAboutNewTerms } from '../policy/signed-terms/describe';
import { needsSignedPairs } from '../policy/signed-terms/options';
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

/** Signs the next policy. Except in a dry run, the caller must hold the directory's lock. */
export function applyPolicyOptions(directory: FleetDirectory, given: PolicyChangeOptions): PolicyChange {
  const { candidates, plannedKeys } = given;
  const current = readCurrentFleet(directory, given);
  const options = addOwnerDefaults(given, current);
  checkPeriodOptions(options, current.cluster);
  const plan = findLocalPlan(directory, current.hash);
  const completed = withPlanDefaults(options, current.cluster, plan);

  const fleet = describeKnownFleet(directory, current.record, plan);
  const converts = options.owners !== undefined && current.cluster !== undefined && !hasPairs(current.cluster);
  const before = converts && current.policy ? dropRemovedModes(current.policy, current.hash) : current.policy;
  const next = preparePolicy(directory.authority(), fleet, before, completed);

  const changed = next.terms.clusters.find(({ cluster }) => cluster === current.hash);
  if (changed) checkPlanFits(changed, plan);
  if (current.policy) checkFleetTerms(directory, next.terms, current.policy);
  const review = current.cluster && reviewPairTerms(directory, next.terms, current.cluster, plannedKeys);
  const hasRoster = directory.document('roster') !== undefined;
  const warnings = [
    ...warnAboutNames('task', options.tasks),
    ...(hasRoster && affectsMembership(options) ? warnAboutMembership(directory, next.terms, candidates) : []),
    ...(changed ? warnAboutNewTerms(current.cluster, changed) : []),
    ...(options.threshold === undefined ? [] : warnAboutMinimums(directory, current.policy, next)),
    ...warnAboutSlowSchedule(completed.everyS, plan),
  ];
  if (options.dryRun) return addWarnings({ ...describePolicy(next), ...review }, warnings);

  // Certify first, so that an interruption never leaves a policy whose candidates cannot serve.
  const promoted = candidates ? addCommitteeRoles(directory, candidates) : [];
  if (candidates && hasRoster) completeRoster(directory);
  // A new cluster's default owners must not change the rest of the fleet, such as the place of its invitations.
  const saved = savePolicy(directory, { ...next, owners: given.owners });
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

/** A new cluster gets the recommended terms, and a cluster of several owners gets a limit on scores once it needs one. */
function addOwnerDefaults(given: NextPolicyOptions, { record, policy, cluster }: CurrentFleet): NextPolicyOptions {
  const { cluster: id } = given;
  const isNew = id !== undefined && policy !== undefined && !cluster;
  const options = isNew ? addClusterDefaults({ ...given, cluster: id }, record, policy) : given;
  const hasDefaultLimit =
    (options.owners ?? record.owners ?? DEFAULT_OWNERS) === 'several' && (isNew || hasPairs(cluster));
  return hasDefaultLimit ? { ...options, defaultMaxScores: SCORES_PER_PAIR } : options;
}

const willSignPairs = (options: NextPolicyOptions, cluster: ClusterPolicy | undefined): boolean =>
  options.owners !== undefined || cluster?.layout?.pairs !== undefined;

/** A policy stores an interval only in its periods, and tasks only in its periods or its signed pairs. */
function checkPeriodOptions(options: NextPolicyOptions, cluster: ClusterPolicy | undefined): void {
  if (options.periods || cluster?.periods) return;
  const hasUnusedTasks = options.tasks !== undefined && !willSignPairs(options, cluster);
  if (options.everyS !== undefined || hasUnusedTasks)
    throw new UsageError('--every-s and --tasks require a --cluster with --periods');
}

/** Uses the plan's interval and bounds for terms that the cluster does not sign yet and that no option sets. */
function withPlanDefaults(
  options: NextPolicyOptions,
  cluster: ClusterPolicy | undefined,
  plan: ConfiguredPlan | undefined,
): NextPolicyOptions {
  const everyS = options.everyS ?? (cluster?.periods ? undefined : getIntervalSeconds(plan));
  const signsFirstLayout = !cluster?.layout && needsSignedPairs(options);
  const bounds = signsFirstLayout && options.input !== 'requests' ? readConfiguredBounds(plan) : {};
  return { ...bounds, ...options, everyS };
}

function getIntervalSeconds(plan: ConfiguredPlan | undefined): number | undefined {
  const everyMs = plan?.trigger?.everyMs;
  return everyMs === undefined ? undefined : everyMs / 1000;
}

function describeKnownFleet(
  directory: FleetDirectory,
  record: FleetRecord,
  plan: ConfiguredPlan | undefined,
): KnownFleet {
  const routers = listCountedRouters(directory);
  return {
    ...record,
    routers,
    privacy: plan?.privacy,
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
    return [...change, ...warnAboutLiars(next.terms.committee, other)].map((text) => `in cluster ${name}, ${text}`);
  });
}

/** A period is only a minimum, so shortening it does not make the coordinator start rounds more often. */
function warnAboutSlowSchedule(periodS: number | undefined, plan: ConfiguredPlan | undefined): string[] {
  const intervalS = getIntervalSeconds(plan);
  if (!periodS || !intervalS || periodS >= intervalS) return [];
  return [`the coordinator still schedules a round every ${intervalS} s; change that with secagg cluster apply`];
}
