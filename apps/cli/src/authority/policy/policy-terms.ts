/**
 * Builds the terms of the next policy from the previous policy and the options of policy-options.ts. This covers the
 * committee, the fleet-wide terms and each cluster's privacy limits. signed-terms/apply-terms.ts adds the rest.
 *
 * Each term comes from its option if that is given, otherwise from the previous policy, and otherwise from a default.
 * The cluster options apply only to the selected cluster.
 */
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal';
import {
  type ClusterTerms,
  clusterTerms,
  corruptCandidates,
  HONEST_BY_DEFAULT,
  type PolicyTerms,
  policyTerms,
} from '@secagg/protocol/internal';
import { type ClusterHash, type ClusterPolicy, type PartyId } from '@secagg/schema';
import { DAY_MS, getModes, HOUR_MS, MINUTE_MS } from '@secagg/schema/internal';
import { UsageError } from '../../base/output';
import { type Committee, countOtherColluders, withColluders } from './colluders';
import { type PolicyOptions } from './policy-options';
import { rejectConflicts } from './signed-terms/conflicts';

const DEFAULT_VALID_DAYS = 365;
const DEFAULT_COMMITTEE_SIZE = 4;
const DEFAULT_THRESHOLD = 2;
const DEFAULT_MAX_EPOCH_MS = 7 * DAY_MS;
const DEFAULT_CLOCK_TOLERANCE_MS = MINUTE_MS;
const DEFAULT_FRESHNESS = { max_age_ms: 7 * DAY_MS, grace_ms: DAY_MS };
const DEFAULT_ROUND_EPSILON = 1;
export const DEFAULT_BUDGET_EPSILON = 8;
const DEFAULT_OTHER_COLLUDERS = 1;

/**
 * @param before The previous policy, or undefined for a new fleet.
 * @param selected The cluster to which the cluster options apply. It is added if the policy does not list it yet.
 * @throws UsageError if the options conflict
 * @throws CommandError if a cluster would have no honest router
 */
export function buildPolicyTerms(
  before: PolicyTerms | undefined,
  selected: ClusterHash | undefined,
  options: PolicyOptions,
  nowMs: number,
): PolicyTerms {
  const committee = updateCommittee(before?.committee, options);
  const suites = chooseSuites(before, options);
  const clusters = updateClusters(before, selected, options, committee);
  // The signed layouts are checked later, once their own options have been applied.
  for (const cluster of clusters) rejectConflicts(getModes({ ...cluster, layout: undefined, suites }));
  const sealingSuites = chooseSealingSuites(before, options);
  // A signed policy with this conflict must remain renewable, so only a new choice is checked.
  if (options.suites) rejectConflicts(getModes({ suites, sealing_suites: sealingSuites }));

  const misbehaviour = options.misbehaviour ?? before?.misbehaviour;
  const freshness = updateFreshness(before, options);
  const clockToleranceMs = toMs(options.clockToleranceS, 1000);
  return policyTerms({
    version: (before?.version ?? 0) + 1,
    issued_at_ms: nowMs,
    not_after_ms: nowMs + (options.validDays ?? DEFAULT_VALID_DAYS) * DAY_MS,
    clusters,
    committee,
    ...(before?.protocol_versions && { protocol_versions: before.protocol_versions }),
    ...(misbehaviour === 'exclude' && { misbehaviour }),
    ...(freshness && { freshness }),
    ...(suites && { suites }),
    sealing_suites: sealingSuites,
    clock_tolerance_ms: clockToleranceMs ?? before?.clock_tolerance_ms ?? DEFAULT_CLOCK_TOLERANCE_MS,
  });
}

/** Converts an optional duration to whole milliseconds. */
const toMs = (value: number | undefined, unitMs: number): number | undefined =>
  value === undefined ? undefined : Math.round(value * unitMs);

function updateCommittee(
  before: PolicyTerms['committee'] | undefined,
  options: PolicyOptions,
): PolicyTerms['committee'] {
  const size = options.committee ?? before?.size ?? DEFAULT_COMMITTEE_SIZE;
  const candidates = options.candidates ?? before?.candidates ?? Array.from({ length: size }, (_, i) => `router-${i}`);
  const maxPerOrganisation = options.maxPerOrganisation ?? before?.max_per_organisation ?? 0;
  return {
    candidates: [...new Set(candidates)] as PartyId[],
    size,
    threshold: options.threshold ?? before?.threshold ?? DEFAULT_THRESHOLD,
    ...(maxPerOrganisation > 0 && { max_per_organisation: maxPerOrganisation }),
    max_epoch_ms: toMs(options.maxEpochHours, HOUR_MS) ?? before?.max_epoch_ms ?? DEFAULT_MAX_EPOCH_MS,
  };
}

/** Returns undefined to select the default suites, which depend on the sealing suite. */
function chooseSuites(before: PolicyTerms | undefined, options: PolicyOptions): PolicyTerms['suites'] | undefined {
  if (options.suites) return options.suites;
  // The previous suites may include lattice suites, which would undermine the post-quantum guarantee of xwing.
  if (options.sealing === 'xwing') return undefined;
  return before?.suites;
}

function chooseSealingSuites(
  before: PolicyTerms | undefined,
  { sealing }: PolicyOptions,
): PolicyTerms['sealing_suites'] {
  if (sealing !== undefined) return [`hpke-${sealing}-sha256-aes256gcm`];
  return before?.sealing_suites ?? ['hpke-x25519-sha256-aes256gcm'];
}

/**
 * Returns undefined if the policy requires no freshness statements. A new fleet requires them by default, but an
 * existing fleet without them gets them only with `--freshness-hours`.
 */
function updateFreshness(before: PolicyTerms | undefined, options: PolicyOptions): PolicyTerms['freshness'] {
  const current = before ? before.freshness : DEFAULT_FRESHNESS;
  const maxAgeMs = toMs(options.freshnessHours, HOUR_MS) ?? current?.max_age_ms ?? 0;
  if (maxAgeMs === 0) {
    if (options.freshnessGraceHours !== undefined)
      throw new UsageError(
        '--freshness-grace-hours requires freshness statements; enable them with --freshness-hours <n>',
      );
    return undefined;
  }
  const graceMs = toMs(options.freshnessGraceHours, HOUR_MS) ?? current?.grace_ms ?? DEFAULT_FRESHNESS.grace_ms;
  return { max_age_ms: maxAgeMs, grace_ms: graceMs };
}

function updateClusters(
  before: PolicyTerms | undefined,
  selected: ClusterHash | undefined,
  options: PolicyOptions,
  committee: Committee,
): ClusterTerms[] {
  const existing = before?.clusters.find(({ cluster }) => cluster === selected);
  const changes = toClusterChanges(options, existing);
  if (selected === undefined) {
    if (!before?.clusters.length) throw new UsageError('a policy needs at least one cluster; pass --cluster <id>');
    const hasClusterOptions =
      Object.keys(changes).length > 0 || options.assumedColluders !== undefined || options.rounds !== undefined;
    if (hasClusterOptions) throw new UsageError('cluster options require --cluster <id>');
  }

  // A new committee changes the number of corrupt candidates, so the colluders of every cluster are counted again.
  const clusters: ClusterTerms[] = !before
    ? []
    : before.clusters.map((cluster) => {
        const otherColluders = countOtherColluders(before.committee, cluster);
        if (cluster.cluster !== selected) return withColluders(cluster, otherColluders, committee);
        const changed = withColluders(
          { ...cluster, ...changes },
          options.assumedColluders ?? otherColluders,
          committee,
        );
        return divideBudget(changed, options.rounds);
      });
  if (selected !== undefined && !existing)
    clusters.push(divideBudget(createCluster(selected, changes, options, committee), options.rounds));

  for (const cluster of clusters) checkBudgetProtection(cluster);
  return clusters;
}

const epsilonToUnits = (epsilon: number, { delta = DEFAULT_DELTA }: PolicyOptions): number =>
  rhoToBudgetUnits(epsilonToRho(epsilon, delta));

type ClusterChanges = { -readonly [Field in keyof ClusterPolicy]?: ClusterPolicy[Field] };

/**
 * Converts the cluster options to fields of a cluster's policy. An omitted option adds no field. A field whose value is
 * undefined removes that term from the policy, which is how the policy expresses the term's default.
 * @param before The selected cluster's previous terms, if it already exists.
 */
function toClusterChanges(options: PolicyOptions, before: ClusterPolicy | undefined): ClusterChanges {
  if (options.unsafeNoNoise && options.requireNoise)
    throw new UsageError('--unsafe-no-noise and --require-noise are mutually exclusive');
  if (options.rounds !== undefined && options.epsilon !== undefined)
    throw new UsageError('--rounds and --epsilon are mutually exclusive; --budget-epsilon sets the total');

  const { members, unit, minParticipants, epsilon, maxRoundUnits, budgetEpsilon } = options;
  const { budgetDays, budgetProtects, verifiedInputs, quarantineRounds } = options;
  const changes: ClusterChanges = {};
  if (members !== undefined) changes.members = [...new Set(members)].sort() as PartyId[];
  if (unit !== undefined) changes.privacy_units = [unit];
  // The value `all` depends on the roster, so `preparePolicy` resolves it.
  if (typeof minParticipants === 'number') changes.min_participants_per_group = minParticipants;
  if (epsilon !== undefined) changes.max_round_rho_units = epsilonToUnits(epsilon, options);
  if (maxRoundUnits !== undefined) changes.max_round_rho_units = maxRoundUnits;
  if (budgetEpsilon !== undefined) changes.budget_rho_units = epsilonToUnits(budgetEpsilon, options);

  // In training, the same examples enter every round, so only a lifetime budget (0 days) limits their total cost.
  const startsTraining = unit === 'example' && !before?.privacy_units.includes('example');
  if (budgetDays !== undefined) changes.budget_window_days = budgetDays;
  else if (startsTraining) changes.budget_window_days = 0;

  if (budgetProtects !== undefined) changes.budget_protects = budgetProtects === 'event' ? 'event' : undefined;
  if (options.unsafeNoNoise) changes.unsafe_no_noise = true;
  if (options.requireNoise) changes.unsafe_no_noise = false;
  // `applySignedTerms` applies the option to signed pairs, which cannot have the limits per router of a stored policy.
  if (verifiedInputs !== undefined) changes.verified_inputs = undefined;
  if (quarantineRounds !== undefined) changes.quarantine_rounds = quarantineRounds === 0 ? undefined : quarantineRounds;
  return changes;
}

function createCluster(
  hash: ClusterHash,
  changes: ClusterChanges,
  options: PolicyOptions,
  committee: Committee,
): ClusterTerms {
  const otherColluders = options.assumedColluders ?? DEFAULT_OTHER_COLLUDERS;
  const colluders = otherColluders + corruptCandidates(committee, { members: changes.members ?? [] });
  const defaults = {
    min_participants_per_group: colluders + HONEST_BY_DEFAULT,
    max_round_rho_units: epsilonToUnits(DEFAULT_ROUND_EPSILON, options),
    budget_rho_units: epsilonToUnits(DEFAULT_BUDGET_EPSILON, options),
  };
  return withColluders(clusterTerms(hash, { ...defaults, ...changes }), otherColluders, committee);
}

/** Applies `--rounds`, which limits each round to an equal share of the budget. */
function divideBudget(cluster: ClusterTerms, rounds: number | undefined): ClusterTerms {
  if (rounds === undefined) return cluster;
  return { ...cluster, max_round_rho_units: Math.floor(cluster.budget_rho_units / rounds) };
}

function checkBudgetProtection({ budget_protects: protects, privacy_units: privacyUnits }: ClusterTerms): void {
  if (protects === 'event' && privacyUnits.some((unit) => unit !== 'request'))
    throw new UsageError(
      '--budget-protects event requires --unit request, because a router is in every round and must be ' +
        'protected over the whole window',
    );
}
