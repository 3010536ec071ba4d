/** Derives a new fleet from its definition, in memory. */
import { systemRandom } from '@secagg/host';
import { type Authority, createAuthority, type PolicyTerms } from '@secagg/protocol/internal';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal';
import { UsageError } from '../../base/output';
import { checkDecay } from '../policy/decay-option';
import { type RoundCost } from '../policy/first-plan';
import { chooseFirstWatch, listWatchKeys } from '../policy/fleet-watch';
import { type KnownFleet, type NextPolicy, type NextPolicyOptions, preparePolicy } from '../policy/next-policy';
import { type Capacity, estimateCapacity } from '../policy/owners/capacity';
import { hasPairs } from '../policy/owners/pair-cluster';
import { checkPlanFits } from '../policy/signed-terms/configured-terms';
import {
  checkMaxParticipants,
  chooseFirstContent,
  type SignalSettings,
  type VectorSettings,
} from '../policy/vector-options';
import { type FleetDefinition, LOCAL_DEFAULTS } from './fleet-definition';
import { chooseNodeDefaults, listExpectedRouters } from './node-defaults';
import { chooseOwnerDefaults } from './owner-defaults';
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
}

/**
 * Creates the authority's key, and signs the first policy with it.
 * @param given only the options that the operator passed
 * @throws UsageError if the options are incomplete, or contradict each other
 */
export function draftFleet(name: string, given: FleetDefinition, isMaintained: boolean): FleetDraft {
  const options = addDefaults(given, isMaintained);
  checkOptions(options, isMaintained);
  checkDecay(options);
  const content = chooseFirstContent(options, chooseFirstWatch(options));

  const authority = createAuthority(name, systemRandom);
  const policy = preparePolicy(authority, describeNewFleet(options), undefined, buildPolicyOptions(options, content));
  const [cluster] = policy.terms.clusters;
  if ('models' in content) checkPlanFits(cluster, content);
  checkMaxParticipants(options, cluster.min_participants_per_group);

  const localRounds = options.local && planLocalRounds(options, cluster.min_participants_per_group);
  const cost = chooseRoundCost(options);
  const capacity =
    'models' in content ? estimateFirstCapacity(policy.terms, content, policy.expected.routers) : undefined;
  return { options, authority, policy, content, localRounds, cost, capacity };
}

function checkOptions(
  { dev, periods, owners, models, watch, vectorLength }: FleetDefinition,
  isMaintained: boolean,
): void {
  const hasDefaultPeriods = isMaintained || owners !== undefined;
  if (dev && !hasDefaultPeriods) throw new UsageError('--dev requires --nodes');
  if (dev && periods) throw new UsageError('--dev and --periods are mutually exclusive');
  if (hasDefaultPeriods && (models ?? watch ?? vectorLength) === undefined)
    throw new UsageError('a new fleet needs --models, or --vector-length for vectors');
}

/** Adds the defaults of every fleet, then those of a maintained fleet, of its owners, and of its size. */
function addDefaults(given: FleetDefinition, isMaintained: boolean): FleetDefinition {
  const options: FleetDefinition = {
    cluster: LOCAL_DEFAULTS.cluster,
    readers: 'members',
    ...(isMaintained && LOCAL_DEFAULTS),
    ...given,
    ...chooseOwnerDefaults(given),
  };
  return options.nodes || options.owners ? { ...options, ...chooseNodeDefaults(options) } : options;
}

const describeNewFleet = ({ nodes, committee, decay }: FleetDefinition): KnownFleet => ({
  clusters: {},
  routers: nodes ?? [],
  expectedRouters: listExpectedRouters({ nodes, committee }),
  // The policy depends only on whether the cost of a round varies, so the allocation can be empty.
  privacy: decay ? { allocation: {} } : undefined,
});

/** Completes the options with the privacy unit, the models and the interval that the policy must allow. */
function buildPolicyOptions(options: FleetDefinition, content: Content): NextPolicyOptions {
  const unit = options.unit ?? ('vector' in content ? 'router' : undefined);
  const intervalMs = content.trigger?.everyMs ?? DEFAULT_ROUND_PLAN.intervalMs;
  return {
    ...('models' in content && !options.dev && { periods: true }),
    ...options,
    ...('models' in content && { models: content.models }),
    unit,
    everyS: intervalMs / 1000,
  };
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
  routers: readonly string[],
): Capacity | undefined {
  const [cluster] = terms.clusters;
  const load = { routers: routers.length, plannedKeys: listWatchKeys(watch), intervalMs: trigger?.everyMs };
  return hasPairs(cluster) ? estimateCapacity(terms, cluster, load) : undefined;
}
