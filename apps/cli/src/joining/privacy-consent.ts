/** States the privacy guarantee of the fleet that a node joins, and records what the node's owner accepts. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { DEFAULT_DELTA, unitsToRho } from '@secagg/dp-noise/internal';
import { clusterBudget, DEFAULT_NODE_LIMITS, type FleetView, protectionStatement } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { getLimitFactor, MAX_CHANGED_FACTOR, type PrivacyUnit, SCORES_PER_PAIR } from '@secagg/schema/internal';
import { describePairs } from '../authority/policy/owners/describe';
import { describeExposure, hasSpeed } from '../authority/policy/signed-terms/describe';
import { type NodeSettings } from '../node/node-directory';
import { pluralise } from '../base/output';
import { roundUpCost } from '../privacy/round-up';
import { describeOwnLimits } from './own-limits';
import { type NodeChanges, type NodeSettingName } from '../base/configuration-types';

const NO_NOISE_NOTE = 'The policy also allows rounds without noise, which have no guarantee.';

const EXTRA_SCORES_NOTE = 'Scores beyond the limit let a large router dominate quality, and reveal its volume.';
const LIMITED_SCORES_NOTE = "A router's number of scores can reveal its volume above the limit.";

const SPEED_STATEMENT = 'The fleet measures speed, so the output tokens per second of your requests enter its sums.';

const describeSpeed = (policy: ClusterPolicy): string[] => (hasSpeed(policy) ? [SPEED_STATEMENT] : []);

const roundUp = (epsilon: number): number => Math.ceil(100 * epsilon) / 100;

function readTerms(settings: NodeSettings) {
  const delta = Number(settings.budgetDelta ?? DEFAULT_DELTA);
  return {
    delta,
    unit: (settings.privacyUnit ?? 'request') as PrivacyUnit,
    toEpsilon: (units: number): number => roundUp(rhoToEpsilon(unitsToRho(units), delta)),
  };
}

/**
 * Adds the current policy's limits to a new member's settings, so that a later policy cannot exceed them unnoticed. It
 * never relaxes a default, and retains the owner's own settings.
 */
export function recordConsent(policy: ClusterPolicy, settings: NodeSettings): NodeSettings {
  const { max_round_rho_units: round, budget_rho_units: budget, budget_window_days: days } = policy;
  // The settings must be positive, but a policy for rounds without noise may have limits of zero.
  const toRho = (units: number, max: number): number => Math.min(unitsToRho(Math.max(1, units)), max);
  const limits: NodeChanges = {
    maxRoundRho: toRho(round, DEFAULT_NODE_LIMITS.maxRoundRho),
    budgetRho: toRho(budget, DEFAULT_NODE_LIMITS.budgetRho),
    budgetWindowDays: days === 0 ? 0 : Math.max(days, DEFAULT_NODE_LIMITS.budgetWindowDays),
  };
  const missing = Object.entries(limits).filter(([name]) => settings[name as NodeSettingName] === undefined);
  return { ...settings, ...Object.fromEntries(missing) };
}

/** Only a new member receives this setting, because an existing member accepted terms without these scores. */
export const chooseScoreTarget = (policy: ClusterPolicy | undefined, settings: NodeSettings | undefined): NodeChanges =>
  policy?.layout?.input === 'requests' && hasScoredPairs(policy) && settings?.scoresPerPair === undefined
    ? { scoresPerPair: SCORES_PER_PAIR }
    : {};

const hasScoredPairs = ({ layout }: ClusterPolicy): boolean =>
  layout?.pairs !== undefined && layout.measures.includes('quality');

const hasQuotas = ({ layout }: ClusterPolicy): boolean => layout?.pairs?.quota !== undefined;

function describeExtraScores(policy: ClusterPolicy, settings: NodeSettings): string[] {
  const target = Number(process.env.SECAGG_SCORES_PER_PAIR || settings.scoresPerPair);
  if (!hasScoredPairs(policy) || !(target > 0)) return [];
  const limit = policy.layout?.pairs?.max_scores;
  if (limit !== undefined)
    return [
      `Your node also counts scores from requests beyond the limits, until a pair has ${Math.min(target, limit)} ` +
        '(scoresPerPair). Its number of scores can therefore reveal its volume above the limit.',
    ];
  return [
    `Your node also counts scores from requests beyond the limits, until a pair has ${target} (scoresPerPair). A large ` +
      'router can therefore dominate quality, and its number of scores reveals its volume above the limit.' +
      (hasQuotas(policy) ? '' : ' A request at a limit also has a slightly higher epsilon.'),
  ];
}

function describeSpan(policy: ClusterPolicy): string {
  const { window, protects } = clusterBudget(policy);
  return protects === 'event' || window === 'lifetime' ? 'in total' : `in any ${pluralise(window.days, 'day')}`;
}

/** States the epsilons of requests at one limit, in a round and if the node spends the policy's whole budget. */
function describeLimitCost(policy: ClusterPolicy, delta: number): string {
  const toEpsilon = (units: number): number => rhoToEpsilon(getLimitFactor(policy.layout) * unitsToRho(units), delta);
  const round = roundUp(toEpsilon(policy.max_round_rho_units));
  const total = roundUpCost(toEpsilon(clusterBudget(policy).units), 3);
  return `up to ${round} per round and ${total} ${describeSpan(policy)}`;
}

type Terms = ReturnType<typeof readTerms>;

function describeLimitsWithQuotas({ max_round_rho_units: round }: ClusterPolicy, { toEpsilon }: Terms): string[] {
  return [
    // `readAcceptedTerms` recognises the first clause.
    'The policy has quotas, so these values hold at any traffic. They compare a request with its absence, or with ' +
      `another outcome, latency, cost or score. Its model or task has an epsilon of up to ${toEpsilon(2 * round)} per round.`,
    'They assume that a request changes neither when other reports arrive, for example by filling a batch, nor when ' +
      "the node claims them for a round. Other cases are higher, such as a client's retries, a shared comparison or " +
      'a limit per requester; see docs/guide/privacy.md.',
  ];
}

function describeLimitsWithoutQuotas(policy: ClusterPolicy, { delta, unit, toEpsilon }: Terms): string[] {
  const { layout, max_round_rho_units: round } = policy;
  const displacedUnits = Math.ceil(getLimitFactor(layout) * round);
  const changed =
    `Epsilon compares one ${unit}'s data with its absence. Between two different values of that data, a ` +
    `round has an epsilon of at most ${toEpsilon(MAX_CHANGED_FACTOR * round)}.`;
  const pairLimit =
    `These values of epsilon apply below the limits. A request that is added at a pair's limit displaces another, and ` +
    `has an epsilon of up to ${toEpsilon(displacedUnits)}. A request that changes its model or task can displace ` +
    `another in both pairs, and has an epsilon of up to ${toEpsilon(2 * displacedUnits)}. Both values can be higher ` +
    'with a limit per requester or a full store; see docs/reference/privacy.md.';
  const busyRouter =
    'The fleet has no quotas. A busy router usually reaches a limit on its requests, and the ledger does not charge ' +
    `the higher cost. Its requests then have an epsilon of ${describeLimitCost(policy, delta)}. ` +
    'Rarer cases, such as a full store or a request that counts twice, are higher still.';
  return [changed, ...(layout?.pairs ? [pairLimit] : []), ...(unit === 'request' ? [busyRouter] : [])];
}

function summariseLimits(policy: ClusterPolicy, { delta, unit }: Terms): string {
  if (unit !== 'request')
    return 'Epsilon compares data with its absence. It is higher if the data changes, or displaces other data at a limit.';
  return hasQuotas(policy)
    ? 'The fleet has quotas, so these values hold at any traffic. Other cases, such as retries or filling a batch, are higher.'
    : `For a known request's outcome, or at a limit that busy routers usually reach, rounds have ${describeLimitCost(policy, delta)}. Rarer cases are higher still.`;
}

/** States whom the member must trust. */
function describeCommittee({ policy: { committee } }: FleetView, policy: ClusterPolicy): string {
  const { threshold, size, candidates } = committee;
  return (
    `A committee of ${pluralise(size, 'node')} decrypts each sum, and its threshold is ${threshold}. If that many of ` +
    "its members collude, the guarantee fails, because they can read your node's totals with only its own share of " +
    `the noise. The committee is chosen from these candidates: ${candidates.join(', ')}. The noise allows for ` +
    `${pluralise(policy.min_assumed_colluders, 'colluding router')} in a round. The fleet's authority can sign other ` +
    "terms, and your node's status then has a note."
  );
}

export function describeGuarantee(view: FleetView, policy: ClusterPolicy, settings: NodeSettings): string[] {
  const terms = readTerms(settings);
  const { delta, unit, toEpsilon } = terms;
  const pairs = policy.layout?.pairs;
  const budget = clusterBudget(policy);
  const round = policy.max_round_rho_units;
  const lines = [
    protectionStatement(budget, unit),
    `The policy allows epsilon ${toEpsilon(round)} per round and a budget of epsilon ${toEpsilon(budget.units)}, at ` +
      `delta ${delta}. A later policy cannot exceed your settings maxRoundRho, budgetRho and budgetWindowDays, ` +
      'in which a new node records these limits unless its defaults are stricter.',
    describeCommittee(view, policy),
    ...(pairs ? [`The policy signs the ${describePairs(pairs)}.`, ...describeOwnLimits(policy, settings)] : []),
    ...(hasQuotas(policy) ? describeLimitsWithQuotas : describeLimitsWithoutQuotas)(policy, terms),
    ...describeExtraScores(policy, settings),
    ...describeSpeed(policy),
  ];
  if (policy.unsafe_no_noise) lines.push(NO_NOISE_NOTE);
  if (unit !== 'request') return lines;
  return [...lines, describeExposure(policy)];
}

/** Shortens {@link describeGuarantee} for a terminal. */
export function summariseGuarantee(view: FleetView, policy: ClusterPolicy, settings: NodeSettings): string[] {
  const terms = readTerms(settings);
  const { delta, unit, toEpsilon } = terms;
  const { units } = clusterBudget(policy);
  const round = policy.max_round_rho_units;
  const lines = [
    `Noise protects each ${unit}${unit === 'example' ? ' that your trainer clips' : ''} with an epsilon of at most ` +
      `${toEpsilon(round)} per round and ${toEpsilon(units)} ${describeSpan(policy)}, at delta ${delta}.`,
    `This assumes that fewer than ${view.policy.committee.threshold} committee members collude, and that enough routers add their noise.`,
    summariseLimits(policy, terms),
    `${view.policy.readers === 'members' ? 'Only members and logins' : 'Anyone who reaches the coordinator'} can read the results and the roster.`,
    ...describeExtraScores(policy, settings).map(() =>
      policy.layout?.pairs?.max_scores ? LIMITED_SCORES_NOTE : EXTRA_SCORES_NOTE,
    ),
    ...describeSpeed(policy),
  ];
  if (policy.unsafe_no_noise) lines.push(NO_NOISE_NOTE);
  if (unit !== 'request') return lines;
  const minimum = policy.layout?.pairs?.minimum;
  return [
    ...lines,
    minimum
      ? `A model–task pair is decrypted only if about ${minimum.routers} routers used it often.`
      : "With no minimum of routers per pair, sums reveal your router's averages if it alone uses a model or is isolated.",
    'Members can read your averages if one or two routers supply a measure, as is usual if few members report ' +
      'scores. A missing note in your status guarantees nothing.',
    'One missed round reveals which models you use, unless the fleet has --min-participants all.',
    ...(policy.periods ? [] : ["The fleet has no periods, so an extra round can publish your router's own totals."]),
    'Precomputed signals are covered only if they omit the requests that your router routes by its own results.',
  ];
}
