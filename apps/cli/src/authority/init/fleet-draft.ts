/** Derives a new fleet from its definition, in memory. */
import { systemRandom } from '@secagg/host/identity-file';
import { type Authority, createAuthority, type PolicyTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { ASSUMED_ROUTERS, DEFAULT_OWNERS } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { type TermOptions } from '@secagg/protocol/internal/policy/choices';
import { numberRouters } from '@secagg/protocol/internal/policy/terms/committee';
import { clamp } from '@secagg/schema/internal/clamp';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { maxCommittee } from '@secagg/schema/internal/messages/fields';
import { UsageError } from '../../base/output';
import { checkDecay } from '../policy/decay-option';
import { type RoundCost } from '../policy/first-plan';
import { chooseFirstWatch, listWatchKeys } from '../policy/fleet-watch';
import { type KnownFleet, type NextPolicy, preparePolicy } from '../policy/next-policy';
import { type Capacity, estimateCapacity } from '../policy/capacity';
import { hasPairs } from '../policy/pair-cluster';
import { checkPlanFits } from '../policy/configured-terms';
import {
  checkMaxParticipants,
  chooseFirstContent,
  getFirstInterval,
  hasVectorOptions,
  type SignalSettings,
  type VectorSettings,
} from '../policy/vector-options';
import { type FleetDefinition, LOCAL_DEFAULTS } from './fleet-definition';
import { type ClusterConfiguration } from '../../base/configuration-types';
import { checkNames } from './node-defaults';
import { rejectConflicts } from '../policy/conflicts';

/** A cluster aggregates either the reward signals of model–task pairs, or vectors. */
type Content = SignalSettings | VectorSettings;

/** The settings that `fleet up --local` overrides in the coordinator's plan. */
type LocalRounds = Pick<ClusterConfiguration, 'maxParticipants' | 'trigger'>;

/** A fleet that has passed validation, but has no directory yet. */
export interface FleetDraft {
  /** The operator's options, with the defaults that do not belong to the policy. */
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
  // The interval belongs to the coordinator's schedule, and reaches the policy only through its periods.
  const choices = { ...options, everyS: undefined, ...('models' in content && { models: content.models }) };
  const policy = preparePolicy(authority, describeNewFleet(options, content), undefined, choices);
  const [cluster] = policy.terms.clusters;
  if ('models' in content) checkPlanFits(cluster, content);
  checkMaxParticipants(options, cluster.min_participants_per_group);

  const localRounds = options.local && planLocalRounds(options, cluster.min_participants_per_group);
  const cost = chooseRoundCost(policy.chosen, options.decay);
  const capacity =
    'models' in content ? estimateFirstCapacity(policy.terms, content, policy.expected.routers) : undefined;
  return { options, authority, policy, content, localRounds, cost, capacity };
}

function checkOptions(
  { dev, periods, owners, nodes, candidates, models, watch, vectorLength }: FleetDefinition,
  isMaintained: boolean,
): void {
  rejectConflicts({ layout: owners !== undefined, vectors: vectorLength !== undefined });
  if (candidates && (nodes ?? owners)) checkNames(candidates);
  const hasDefaultPeriods = isMaintained || owners !== undefined;
  if (dev && !hasDefaultPeriods) throw new UsageError('--dev requires --nodes');
  if (dev && periods) throw new UsageError('--dev and --periods are mutually exclusive');
  if (hasDefaultPeriods && (models ?? watch ?? vectorLength) === undefined)
    throw new UsageError('a new fleet needs --models, or --vector-length for vectors');
}

function addDefaults(given: FleetDefinition, isMaintained: boolean): FleetDefinition {
  const options = { cluster: LOCAL_DEFAULTS.cluster, ...(isMaintained && LOCAL_DEFAULTS), ...given };
  const owners = given.owners ?? (hasVectorOptions(given) ? undefined : DEFAULT_OWNERS);
  return owners ? { ...options, owners, tasks: [...new Set([...(given.tasks ?? []), GENERAL_TASK])] } : options;
}

const describeNewFleet = ({ nodes, committee = 0, decay }: FleetDefinition, { trigger }: Content): KnownFleet => ({
  clusters: {},
  routers: nodes ?? [],
  nodes: nodes?.length,
  nodeNames: nodes,
  intervalMs: trigger?.everyMs,
  expected: {
    routers: nodes ?? numberRouters(clamp(committee, ASSUMED_ROUTERS, maxCommittee)),
    // The policy depends only on whether the cost of a round varies, so the allocation can be empty.
    privacy: decay ? { allocation: {} } : undefined,
  },
});

/** A local fleet's round closes as soon as every node has contributed. Without `--every-s`, it starts on request. */
function planLocalRounds({ nodes = [], everyS }: FleetDefinition, minRouters: number): LocalRounds {
  if (nodes.length < minRouters)
    throw new UsageError(`a round needs ${minRouters} routers, got ${nodes.length}; name more in --nodes`);
  const maxParticipants = nodes.length;
  return everyS === undefined ? { maxParticipants, trigger: { kind: 'manual' } } : { maxParticipants };
}

/** With `--rounds`, a round requests the whole budget, and the policy's limit per round then reduces that cost. */
function chooseRoundCost({ rounds, epsilon, budgetEpsilon }: TermOptions, decay: number | undefined): RoundCost {
  return { epsilon: (rounds === undefined ? epsilon : budgetEpsilon) as number, decay };
}

function estimateFirstCapacity(
  terms: PolicyTerms,
  content: SignalSettings,
  routers: readonly string[],
): Capacity | undefined {
  const [cluster] = terms.clusters;
  const load = {
    routers: routers.length,
    plannedKeys: listWatchKeys(content.watch),
    intervalMs: getFirstInterval(content),
  };
  return hasPairs(cluster) ? estimateCapacity(terms, cluster, load) : undefined;
}
