/** Defines the command-line options for the fleet policy and applies them. */
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { type OptionsOf } from '@secagg/host';
import { type ClusterTerms, clusterTerms, corruptCandidates, type PolicyTerms, policyTerms } from '@secagg/protocol';
import { HONEST_BY_DEFAULT } from '@secagg/protocol/internal';
import { type ClusterHash, type ClusterPolicy, type PartyId } from '@secagg/schema';
import { DAY_MS, getModes, HOUR_MS } from '@secagg/schema/internal';
import { UsageError, type Command, pluralise } from '../../output';
import { rejectConflicts, warnAboutConflicts } from './signed-terms/conflicts';
import { type Committee, countOtherColluders, withColluders } from './colluders';
import {
  list,
  count,
  delta,
  inputLimits,
  membersOrAll,
  nonNegative,
  oneOf,
  positive,
  positiveCount,
} from '../../parse';

/**
 * @param signs whether the command signs the first policy or the next version, in which omitted options keep their
 * values
 */
export function addPolicyOptions<Arguments extends unknown[], Options>(
  command: Command<Arguments, Options>,
  signs: 'first' | 'next',
) {
  const byDefault = (value: string) => (signs === 'first' ? ` (default: ${value})` : '');
  /** Formats the default of a cluster option. In a later policy, it applies only to a newly added cluster. */
  const ofCluster = (value: string) => ` (${signs === 'first' ? 'default' : 'new cluster'}: ${value})`;
  return command
    .option('--dry-run', 'print the fault tolerance and collusion assumptions without signing anything')
    .option(
      '--cluster <id>',
      signs === 'first'
        ? 'id of the first cluster (default with --nodes: default)'
        : 'cluster that the following options, up to --quarantine-rounds, apply to; a new id adds a cluster',
    )
    .option('--salt <text>', 'salt that hides the cluster id in its hash (16 random bytes by default)')
    .option(
      '--members <ids>',
      `routers in the cluster, or '*' for every router of the roster${ofCluster('every router of the roster')}`,
      membersOrAll,
    )
    .option(
      '--unit <unit>',
      `privacy unit that rounds may use: request, router, both, or example for vectors${ofCluster('request')}`,
      oneOf('request', 'router', 'both', 'example'),
    )
    .option(
      '--min-participants <n>',
      `minimum number of routers in a group for its sum to be decrypted, or all with periods${ofCluster('assumed colluders plus 3')}`,
      (text) => (text.trim().toLowerCase() === 'all' ? ('all' as const) : positiveCount(text)),
    )
    .option(
      '--assumed-colluders <n>',
      'routers per group assumed to collude or to add no noise, in addition to up to t-1 committee ' +
        `members${ofCluster('1')}`,
      count,
    )
    .option('--max-groups <n>', `maximum number of groups per round${ofCluster('1')}`, positiveCount)
    .option('--epsilon <e>', `maximum privacy cost of one round${ofCluster('1, or 0.5 with --owners')}`, positive)
    .option(
      '--rounds <n>',
      'instead of --epsilon, divide --budget-epsilon evenly among this many rounds' +
        (signs === 'first' ? '; the schedule of a vector cluster stops after them' : ''),
      positiveCount,
    )
    .option('--delta <d>', 'delta for --epsilon and --budget-epsilon (default: 1e-6)', delta)
    .option('--budget-epsilon <e>', `maximum total privacy cost of all rounds in a window${ofCluster('8')}`, positive)
    .option(
      '--budget-days <n>',
      `length of the budget window in days, or 0 for a lifetime budget${ofCluster('30, or 0 with --unit example')}`,
      count,
    )
    .option(
      '--budget-protects <what>',
      'window: the budget limits all rounds in the window together; event: it limits only the rounds that ' +
        `contain a given request, so rounds can continue indefinitely${ofCluster('window')}`,
      oneOf('window', 'event'),
    )
    .option('--unsafe-no-noise', 'allow rounds without noise; use only for trials with data that needs no protection')
    .option('--require-noise', `forbid rounds without noise${ofCluster('forbidden')}`)
    .option(
      '--verified-inputs <limits>',
      'require routers to prove that each contribution is within limits: on or off with --owners, and otherwise ' +
        `off or <requests>,<scored> per round, such as 1000,100${ofCluster('off, or on with --owners')}`,
      inputLimits,
    )
    .option(
      '--quarantine-rounds <n>',
      `number of rounds for which a suspected router is excluded, 0 to 10000${ofCluster('0, no quarantine')}`,
      count,
    )
    .option('--candidates <ids>', `parties eligible for the committee${byDefault('router-0 to router-<m-1>')}`, list)
    .option('--committee <m>', `number of committee members${byDefault('4')}`, positiveCount)
    .option(
      '--threshold <t>',
      `number of members needed to decrypt a vector; recommended: m = 3t-2${byDefault('2')}`,
      positiveCount,
    )
    .option(
      '--max-per-organisation <n>',
      `maximum number of committee members per organisation, or 0 for no limit${byDefault('0')}`,
      count,
    )
    .option('--max-epoch-hours <n>', `maximum length of an epoch in hours${byDefault('168')}`, positiveCount)
    .option(
      '--suites <names>',
      'allowed cipher suites, from pad, rlwe-2048 and rlwe-4096; every party must support ' +
        `them${byDefault('pad,rlwe-4096; with xwing: pad')}`,
      suiteList,
    )
    .option(
      '--sealing <suite>',
      `x25519, or xwing for post-quantum security${byDefault('x25519')}`,
      oneOf('x25519', 'xwing'),
    )
    .option('--clock-tolerance-s <n>', `maximum clock skew in seconds${byDefault('60')}`, positiveCount)
    .option(
      '--misbehaviour <what>',
      'response to proven misbehaviour: record it, or exclude the party until it has a new ' +
        `certificate${byDefault('record')}`,
      oneOf('record', 'exclude'),
    )
    .option(
      '--freshness-hours <n>',
      'maximum age of the freshness statement in hours; 0 disables statements, so parties cannot detect a ' +
        `coordinator that withholds new documents${byDefault('168')}`,
      nonNegative,
    )
    .option(
      '--freshness-grace-hours <n>',
      `hours that parties keep working after the freshness statement expires${byDefault('24')}`,
      nonNegative,
    )
    .option('--valid-days <n>', 'days until the policy expires (default: 365)', positiveCount);
}
export type PolicyOptions = OptionsOf<typeof addPolicyOptions> & {
  /** Replaces `epsilon` with an exact cost. */
  readonly maxRoundUnits?: number;
};

const units = (epsilon: number, atDelta: number) => rhoToBudgetUnits(epsilonToRho(epsilon, atDelta));
const present = <T>(value: T | undefined, set: (value: T) => Partial<ClusterPolicy>): Partial<ClusterPolicy> =>
  value === undefined ? {} : set(value);

function clusterChanges(options: PolicyOptions): Partial<ClusterPolicy> {
  const { delta: atDelta = 1e-6 } = options;
  if (options.unsafeNoNoise && options.requireNoise)
    throw new UsageError('--unsafe-no-noise and --require-noise are mutually exclusive');
  if (options.rounds !== undefined && options.epsilon !== undefined)
    throw new UsageError('--rounds and --epsilon are mutually exclusive; --budget-epsilon sets the total');
  return {
    ...present(options.members, (members) => ({ members: [...new Set(members)].sort() as PartyId[] })),
    ...present(options.unit, (unit) => ({ privacy_units: unit === 'both' ? ['router', 'request'] : [unit] })),
    ...present(options.minParticipants, (n) => (n === 'all' ? {} : { min_participants_per_group: n })),
    ...present(options.maxGroups, (n) => ({ max_groups: n })),
    ...present(options.epsilon, (epsilon) => ({ max_round_rho_units: units(epsilon, atDelta) })),
    ...present(options.maxRoundUnits, (cost) => ({ max_round_rho_units: cost })),
    ...present(options.budgetEpsilon, (epsilon) => ({ budget_rho_units: units(epsilon, atDelta) })),
    ...present(options.budgetDays, (days) => ({ budget_window_days: days })),
    ...present(options.budgetProtects, (protects) => ({
      budget_protects: protects === 'window' ? undefined : protects,
    })),
    ...(options.unsafeNoNoise || options.requireNoise ? { unsafe_no_noise: options.unsafeNoNoise === true } : {}),
    ...present(options.verifiedInputs, (limits) => ({
      verified_inputs: typeof limits === 'string' ? undefined : limits,
    })),
    ...present(options.quarantineRounds, (rounds) => ({ quarantine_rounds: rounds === 0 ? undefined : rounds })),
  };
}

function updateClusters(
  before: PolicyTerms | undefined,
  cluster: ClusterHash | undefined,
  options: PolicyOptions,
  committee: Committee,
): ClusterTerms[] {
  const known = before?.clusters ?? [];
  const wasTraining = known.some((entry) => entry.cluster === cluster && entry.privacy_units.includes('example'));
  // The same examples enter every round, so only a lifetime budget limits their total cost.
  const changes = clusterChanges(options.unit === 'example' && !wasTraining ? { budgetDays: 0, ...options } : options);
  if (cluster === undefined) {
    if (known.length === 0) throw new UsageError('a policy needs at least one cluster; pass --cluster <id>');
    if (Object.keys(changes).length > 0 || (options.assumedColluders ?? options.rounds) !== undefined)
      throw new UsageError('cluster options require --cluster <id>');
  }
  const kept = known.map((entry) => {
    const isSelected = entry.cluster === cluster;
    const others =
      (isSelected ? options.assumedColluders : undefined) ??
      countOtherColluders((before as PolicyTerms).committee, entry);
    return withColluders({ ...entry, ...(isSelected ? changes : {}) }, others, committee);
  });
  const isNew = cluster !== undefined && !known.some((entry) => entry.cluster === cluster);
  const after = (isNew ? [...kept, newCluster(cluster, changes, options, committee)] : kept).map((entry) =>
    entry.cluster === cluster && options.rounds !== undefined
      ? { ...entry, max_round_rho_units: Math.floor(entry.budget_rho_units / options.rounds) }
      : entry,
  );
  const withOtherUnits = after.filter(({ privacy_units }) => privacy_units.some((unit) => unit !== 'request'));
  if (withOtherUnits.some(({ budget_protects }) => budget_protects === 'event'))
    throw new UsageError(
      '--budget-protects event requires --unit request, because a router is in every round and must be ' +
        'protected over the whole window',
    );
  return after;
}

function newCluster(
  cluster: ClusterHash,
  changes: Partial<ClusterPolicy>,
  { delta: atDelta = 1e-6, assumedColluders: others = 1 }: PolicyOptions,
  committee: Committee,
): ClusterTerms {
  const colluders = others + corruptCandidates(committee, { members: changes.members ?? [] });
  const defaults = {
    min_participants_per_group: colluders + HONEST_BY_DEFAULT,
    max_round_rho_units: units(1, atDelta),
    budget_rho_units: units(8, atDelta),
  };
  return withColluders(clusterTerms(cluster, { ...defaults, ...changes }), others, committee);
}

/** With this many scores per round, one router outweighs a fleet whose gateways score a few dozen requests each. */
const LOOSE_SCORE_LIMIT = 1000;

/** Warns if training examples have a budget that refills. */
export function warnAboutRefill({ privacy_units: privacyUnits, budget_window_days: days }: ClusterPolicy): string[] {
  if (!privacyUnits.includes('example') || days === 0) return [];
  return [
    `the budget refills after ${pluralise(days, 'day')}, so it does not limit the total cost of an example that is used for ` +
      'longer; the authority can sign a lifetime budget with secagg fleet policy --cluster <id> --budget-days 0',
  ];
}

/** Returns warnings for settings that are allowed but rarely intended. */
export function policyWarnings(policy: PolicyTerms, cluster: ClusterHash | undefined): string[] {
  const { committee, clusters } = policy;
  const terms = clusters.find((entry) => entry.cluster === cluster);
  if (!terms) return [];
  const scoreLimit = terms.verified_inputs?.max_scored_per_router ?? 0;
  return [
    ...warnAboutRefill(terms),
    terms.layout?.pairs?.proofs === false &&
      'without proofs, one router can falsify or void every result, and is never named',
    ...warnAboutConflicts(policy, terms),
    terms.budget_protects === 'event' &&
      'each request is protected individually, so protection weakens with the number of requests that a ' +
        "user sends; each owner must set their node's budgetProtects (SECAGG_BUDGET_PROTECTS) to event, or the node " +
        'can exhaust its budget and skip rounds for a whole window',
    terms.verified_inputs &&
      'parties whose release does not support verified inputs reject this policy, including the maintainer; ' +
        'upgrade them before you publish it',
    scoreLimit >= LOOSE_SCORE_LIMIT &&
      `a malicious router can still invent ${scoreLimit} quality scores per round; to protect routing, pass ` +
        '--verified-inputs <requests>,<scored> with about twice the scores of a typical gateway',
    terms.unsafe_no_noise && 'rounds without noise are allowed; they provide no differential privacy',
    countOtherColluders(committee, terms) === 0 &&
      'only corrupt committee members are assumed to collude; if any other router omits or subtracts its ' +
        'noise, every round costs the remaining routers more than their ledgers record',
  ].filter((warning) => typeof warning === 'string');
}

/** Builds the next policy by applying the options to the previous policy, or to the defaults if there is none. */
export function buildPolicyTerms(
  before: PolicyTerms | undefined,
  cluster: ClusterHash | undefined,
  options: PolicyOptions,
  nowMs: number,
): PolicyTerms {
  const size = options.committee ?? before?.committee.size ?? 4;
  const candidates =
    options.candidates ?? before?.committee.candidates ?? Array.from({ length: size }, (_, i) => `router-${i}`);
  const { sealing, clockToleranceS, maxEpochHours } = options;
  // Drop the previous suites when switching to xwing, because the lattice suites would undermine its post-quantum
  // guarantee.
  const suites = options.suites ?? (sealing === 'xwing' ? undefined : before?.suites);
  const maxPerOrganisation = options.maxPerOrganisation ?? before?.committee.max_per_organisation ?? 0;
  const committee = {
    candidates: [...new Set(candidates)] as PartyId[],
    size,
    threshold: options.threshold ?? before?.committee.threshold ?? 2,
    ...(maxPerOrganisation > 0 ? { max_per_organisation: maxPerOrganisation } : {}),
  };
  const clusters = updateClusters(before, cluster, options, committee);
  // The signed terms are checked later, once their own options have been applied.
  for (const entry of clusters) rejectConflicts(getModes({ ...entry, layout: undefined, suites }));
  return policyTerms({
    version: (before?.version ?? 0) + 1,
    issued_at_ms: nowMs,
    not_after_ms: nowMs + (options.validDays ?? 365) * DAY_MS,
    clusters,
    committee: {
      ...committee,
      max_epoch_ms:
        maxEpochHours === undefined ? (before?.committee.max_epoch_ms ?? 7 * DAY_MS) : maxEpochHours * HOUR_MS,
    },
    ...(before?.protocol_versions ? { protocol_versions: before.protocol_versions } : {}),
    ...((options.misbehaviour ?? before?.misbehaviour) === 'exclude' ? { misbehaviour: 'exclude' as const } : {}),
    ...updateFreshness(before, options),
    ...(suites ? { suites } : {}),
    sealing_suites:
      sealing === undefined
        ? (before?.sealing_suites ?? ['hpke-x25519-sha256-aes256gcm'])
        : [`hpke-${sealing}-sha256-aes256gcm`],
    clock_tolerance_ms: clockToleranceS === undefined ? (before?.clock_tolerance_ms ?? 60_000) : clockToleranceS * 1000,
  });
}

const suiteList = (text: string): PolicyTerms['suites'] => [...new Set(list(text).map(suiteName))];
const suiteName = oneOf('pad', 'rlwe-2048', 'rlwe-4096');

/**
 * New fleets require freshness statements by default. An existing fleet without them is unchanged unless the option is
 * given.
 */
function updateFreshness(
  before: PolicyTerms | undefined,
  { freshnessHours, freshnessGraceHours }: PolicyOptions,
): Pick<PolicyTerms, 'freshness'> {
  const known = before ? before.freshness : { max_age_ms: 7 * DAY_MS, grace_ms: DAY_MS };
  const maxAgeMs = freshnessHours === undefined ? known?.max_age_ms : Math.round(freshnessHours * HOUR_MS);
  if (maxAgeMs === undefined || maxAgeMs === 0) {
    if (freshnessGraceHours !== undefined)
      throw new UsageError(
        '--freshness-grace-hours requires freshness statements; enable them with --freshness-hours <n>',
      );
    return {};
  }
  const graceMs =
    freshnessGraceHours === undefined ? (known?.grace_ms ?? DAY_MS) : Math.round(freshnessGraceHours * HOUR_MS);
  return { freshness: { max_age_ms: maxAgeMs, grace_ms: graceMs } };
}
