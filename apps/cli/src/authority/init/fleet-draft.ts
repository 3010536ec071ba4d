/** Derives a new fleet from its definition, in memory. */
import { systemRandom } from '@secagg/host';
import { type Authority, createAuthority, type PolicyTerms } from '@secagg/protocol';
import { DEFAULT_ROUND_PLAN, type PartyId } from '@secagg/schema';
import { findConflict, SAMPLED_ROUND_INTERVAL_MS } from '@secagg/schema/internal';
import { UsageError } from '../../base/output';
import { checkDecay } from '../policy/decay-option';
import { type RoundCost } from '../policy/first-plan';
import { chooseFirstWatch, listWatchKeys } from '../policy/fleet-watch';
import { type KnownFleet, type NextPolicy, type NextPolicyOptions, preparePolicy } from '../policy/next-policy';
import { type Capacity, estimateCapacity } from '../policy/owners/capacity';
import { hasPairs } from '../policy/owners/pair-cluster';
import { checkPlanFits } from '../policy/signed-terms/configured-terms';
import { type SignedTermOptions } from '../policy/signed-terms/options';
import {
  checkMaxParticipants,
  chooseFirstContent,
  type SignalSettings,
  type VectorSettings,
} from '../policy/vector-options';
import { type FleetDefinition, LOCAL_DEFAULTS } from './fleet-definition';
import { chooseNodeDefaults } from './node-defaults';
import { warnAboutLowScoreLimit, warnAboutOmittedScoreLimit } from '../policy/owners/score-limit';
import { chooseDefaultMinimum, chooseOwnerDefaults, chooseQuotas, chooseScoreLimit } from './owner-defaults';
import { type ClusterConfiguration } from '../../base/configuration-types';

/** A cluster aggregates either the reward signals of model–task pairs, or vectors. */
type Content = SignalSettings | VectorSettings;

/** The settings that `fleet up --local` overrides in the coordinator's plan. */
type LocalRounds = Pick<ClusterConfiguration, 'maxParticipants' | 'trigger'>;

/** A fleet that has passed validation, but has no directory yet. */
export interface FleetDraft {
  /** The operator's options, with the defaults that they imply. */
  readonly options: FleetDefinition;
  readonly authority: Authority;
  readonly policy: NextPolicy;
  readonly content: Content;
  readonly localRounds: LocalRounds | undefined;
  readonly cost: RoundCost;
  /** The coordinator's estimated load. Undefined unless the policy signs its model–task pairs. */
  readonly capacity: Capacity | undefined;
  /** Explains why the fleet lacks the recommended quotas or minimum of routers per pair, or a usable limit on scores. */
  readonly omittedDefaults: readonly string[];
}

/**
 * Creates the authority's key, and signs the first policy with it.
 * @param given only the options that the operator passed
 * @throws UsageError if the options are incomplete, or contradict each other
 */
export function draftFleet(name: string, given: FleetDefinition, isMaintained: boolean): FleetDraft {
  checkGivenOptions(given, isMaintained);
  const options = addDefaults(given, isMaintained);
  checkDecay(options);
  const content = chooseFirstContent(options, chooseFirstWatch(options));

  const authority = createAuthority(name, systemRandom);
  const { quotas, warnings: quotaWarnings } = chooseQuotas(given, 'models' in content ? content.models : []);
  const policyOptions = {
    ...buildPolicyOptions(options, content, isMaintained),
    quotas,
    defaultMaxScores: chooseScoreLimit(given),
  };
  const { policy, minimumWarnings } = prepareFirstPolicy(authority, policyOptions, given);
  const [cluster] = policy.terms.clusters;
  if ('models' in content) checkPlanFits(cluster, content);
  checkMaxParticipants(options, cluster.min_participants_per_group);

  const localRounds = options.local && planLocalRounds(options, cluster.min_participants_per_group);
  const cost = chooseRoundCost(options);
  const capacity = 'models' in content ? estimateFirstCapacity(policy.terms, content, options.nodes) : undefined;
  const scoreWarnings = [
    ...warnAboutOmittedScoreLimit(undefined, cluster, given.maxScoresPerPair),
    ...warnAboutLowScoreLimit(cluster, policy.expected.routers.length),
  ];
  const omittedDefaults = [...quotaWarnings, ...minimumWarnings, ...scoreWarnings];
  return { options, authority, policy, content, localRounds, cost, capacity, omittedDefaults };
}

function checkGivenOptions(given: FleetDefinition, isMaintained: boolean): void {
  if (given.dev && !isMaintained) throw new UsageError('--dev requires --nodes');
  if (given.dev && given.periods) throw new UsageError('--dev and --periods are mutually exclusive');
  const hasContent = (given.models ?? given.watch ?? given.vectorLength) !== undefined;
  if (isMaintained && !hasContent) throw new UsageError('a new fleet needs --models, or --vector-length for vectors');
}

/** Adds the defaults of a maintained fleet, then those of `--owners`, and then those of `--nodes`. */
function addDefaults(given: FleetDefinition, isMaintained: boolean): FleetDefinition {
  const options = { ...(isMaintained && LOCAL_DEFAULTS), ...given, ...chooseOwnerDefaults(given) };
  if (!options.nodes) return options;
  return { ...options, ...chooseNodeDefaults(options.nodes, options) };
}

/** Completes the options with the privacy unit, the models and the interval that the policy must allow. */
function buildPolicyOptions(options: FleetDefinition, content: Content, isMaintained: boolean): NextPolicyOptions {
  const unit = options.unit ?? ('vector' in content ? 'router' : undefined);
  const defaultIntervalMs = options.sampled ? SAMPLED_ROUND_INTERVAL_MS : DEFAULT_ROUND_PLAN.intervalMs;
  const intervalMs = content.trigger?.everyMs ?? defaultIntervalMs;
  return {
    ...(isMaintained && chooseSignedDefaults({ ...options, unit })),
    ...options,
    ...('models' in content && { models: content.models }),
    unit,
    everyS: intervalMs / 1000,
  };
}

/**
 * By default, a maintained fleet signs a layout and periods. It signs neither if another option conflicts with one of
 * them, and `--dev` omits only the periods.
 */
function chooseSignedDefaults(options: FleetDefinition): SignedTermOptions {
  const { unit = 'request', verifiedInputs, maxGroups = 1, dev } = options;
  const modes = { otherUnit: unit !== 'request', verified: typeof verifiedInputs === 'object', groups: maxGroups > 1 };
  if (findConflict({ ...modes, layout: true, periods: true }, 'layout', 'periods')) return {};
  return dev ? { input: 'requests' } : { input: 'requests', periods: true };
}

/**
 * The default minimum of routers per pair depends on the policy's other terms. This function therefore prepares the
 * policy without the minimum first, and prepares it again if a minimum applies.
 * @param given the operator's own options, from which the recommended minimum is derived
 */
function prepareFirstPolicy(
  authority: Authority,
  options: NextPolicyOptions,
  given: FleetDefinition,
): { readonly policy: NextPolicy; readonly minimumWarnings: readonly string[] } {
  const fleet: KnownFleet = {
    clusters: {},
    routers: given.nodes ?? [],
    // The policy depends only on whether the cost of a round varies, so the allocation can be empty.
    privacy: given.decay ? { allocation: {} } : undefined,
  };
  const withoutMinimum = preparePolicy(authority, fleet, undefined, options);
  const { routers: minRoutersPerPair, warnings: minimumWarnings } = chooseDefaultMinimum(given, withoutMinimum);
  if (!minRoutersPerPair) return { policy: withoutMinimum, minimumWarnings };
  const withMinimum = preparePolicy(authority, fleet, undefined, { ...options, minRoutersPerPair });
  return { policy: withMinimum, minimumWarnings };
}

/** A local fleet's round closes as soon as every node has contributed. Without `--every-s`, it starts on request. */
function planLocalRounds({ nodes = [], everyS }: FleetDefinition, minRouters: number): LocalRounds {
  if (nodes.length < minRouters)
    throw new UsageError(`a round needs ${minRouters} routers, got ${nodes.length}; name more in --nodes`);
  const maxParticipants = nodes.length;
  return everyS === undefined ? { maxParticipants, trigger: { kind: 'manual' } } : { maxParticipants };
}

/** With `--rounds`, a round requests the whole budget, and the policy's limit per round then reduces that cost. */
function chooseRoundCost({ rounds, epsilon = 1, budgetEpsilon = 8, decay }: FleetDefinition): RoundCost {
  return { epsilon: rounds === undefined ? epsilon : budgetEpsilon, decay };
}

function estimateFirstCapacity(
  terms: PolicyTerms,
  { watch, trigger }: SignalSettings,
  nodes: readonly PartyId[] = [],
): Capacity | undefined {
  const [cluster] = terms.clusters;
  const load = { routers: nodes.length, plannedKeys: listWatchKeys(watch), intervalMs: trigger?.everyMs };
  return hasPairs(cluster) ? estimateCapacity(terms, cluster, load) : undefined;
}
