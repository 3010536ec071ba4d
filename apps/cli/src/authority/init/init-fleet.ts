/** Creates a fleet directory. */
import { systemRandom } from '@secagg/host';
import { type Authority, createAuthority, type PolicyTerms } from '@secagg/protocol';
import { type ClusterPolicy, type PartyId, partyId, DEFAULT_ROUND_PLAN } from '@secagg/schema';
import { findConflict, SAMPLED_ROUND_INTERVAL_MS } from '@secagg/schema/internal';
import { addCoordinator } from './first-coordinator';
import { type RoundCost, warnAboutInterval, MAX_PARTICIPANTS, warnAboutEpsilon } from '../policy/first-plan';
import { issueInvitations, locateInvitations } from '../membership/invitations';
import { chooseNodeDefaults, listInvitees, warnAboutSize } from './node-defaults';
import { makeDirectory, readSecret } from '../../files';
import { type FleetDirectory } from '../directory/fleet-directory';
import { addWarnings, UsageError, type WithWarnings } from '../../output';
import {
  type Capacity,
  chooseRetentionDays,
  describeDisk,
  estimateCapacity,
  hasPairs,
} from '../policy/owners/capacity';
import { chooseDefaultMinimum, chooseOwnerDefaults } from './owner-defaults';
import { OWNERS_HINT } from '../policy/owners/options';
import { type PolicyOptions } from '../policy/policy-options';
import { checkPlanFits } from '../policy/signed-terms/configured-terms';
import { type SignedTermOptions } from '../policy/signed-terms/options';
import { describeDetectableLoss } from './detection-advice';
import { chooseFirstWatch, describeWatch, listWatchKeys } from '../policy/fleet-watch';
import { checkDecay, describeDecay } from '../policy/decay-option';
import { describePolicy, type NextPolicy, preparePolicy, savePolicy } from '../policy/next-policy';
import {
  checkMaxParticipants,
  chooseFirstContent,
  type SignalSettings,
  type VectorSettings,
} from '../policy/vector-options';
import { addVectorPlan } from './vector-plan';
import { LOCAL_DEFAULTS, type InitOptions, listGivenOptions } from './init-options';

export interface InitialisedFleet extends WithWarnings {
  readonly disk?: string;
  readonly minimum?: string;
  readonly readers?: string;
  readonly recommendation?: string;
}

type Content = SignalSettings | VectorSettings;
type FirstPolicyOptions = PolicyOptions & SignedTermOptions;

/** @param isMaintained whether to apply {@link LOCAL_DEFAULTS} and to write the invitation file */
export async function initFleet(name: string, given: InitOptions, isMaintained: boolean): Promise<InitialisedFleet> {
  checkGivenOptions(given, isMaintained);
  const stated = isMaintained ? { ...LOCAL_DEFAULTS, ...given } : given;
  const options = addImpliedOptions(given, stated);
  const { coordinator: url, dir: directory, nodes } = options;
  checkDecay(options);
  const content = chooseFirstContent(options, chooseFirstWatch(options));
  const authority = createAuthority(name, systemRandom);

  // Validate the policy and the plan first, so that nothing is written if either is rejected.
  const { policy, warnings } = prepareFirstPolicy(authority, given, buildPolicyOptions(options, content, isMaintained));
  const { terms } = policy;
  const [cluster] = terms.clusters;
  if ('models' in content) checkPlanFits(cluster, content);
  checkMaxParticipants(options, cluster.min_participants_per_group);
  const plan = { ...content, ...(options.local && planLocalRounds(options, terms)) };
  const cost = chooseRoundCost(options);
  const capacity = 'models' in content ? estimateFirstCapacity(terms, content, nodes) : undefined;

  const description = describeFleet(policy, content, capacity, options);
  const advised = addAdvice(description, terms, content, cost, options);
  const sizeWarnings = nodes ? warnAboutSize(nodes, terms) : [];
  const summary = addWarnings(advised, [...warnings, ...sizeWarnings]);
  if (options.dryRun) return summary;

  makeDirectory(directory.path);
  return directory.withLock(() => {
    directory.create(authority, isMaintained ? listGivenOptions(stated) : undefined);
    const saved = { ...savePolicy(directory, policy), ...summary };
    if (url === undefined) return saved;
    const coordinator = addCoordinator(directory, authority, terms, url, plan, cost, capacity);
    if (!isMaintained) return { ...saved, coordinator };
    return { ...saved, coordinator, ...inviteNodes(directory, terms, nodes) };
  });
}

function checkGivenOptions(given: InitOptions, isMaintained: boolean): void {
  if (given.dev && !isMaintained) throw new UsageError('--dev requires --nodes');
  if (given.dev && given.periods) throw new UsageError('--dev and --periods are mutually exclusive');
  const hasContent = (given.models ?? given.watch ?? given.vectorLength) !== undefined;
  if (isMaintained && !hasContent) throw new UsageError('a new fleet needs --models, or --vector-length for vectors');
}

/** Adds the options that `--owners` implies, and then those that `--nodes` implies. */
function addImpliedOptions(given: InitOptions, stated: InitOptions): InitOptions {
  const options = { ...stated, ...chooseOwnerDefaults(given) };
  return given.nodes ? { ...options, ...chooseNodeDefaults(given.nodes, options) } : options;
}

/** Completes the options with the privacy unit, the models and the interval that the policy must allow. */
function buildPolicyOptions(options: InitOptions, content: Content, isMaintained: boolean): FirstPolicyOptions {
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

/** The default minimum of routers per pair depends on the other terms, so it is derived from a draft without it. */
function prepareFirstPolicy(
  authority: Authority,
  given: InitOptions,
  options: FirstPolicyOptions,
): { policy: NextPolicy; warnings: string[] } {
  const fleet = { clusters: {}, routers: given.nodes ?? [], privacy: given.decay ? { allocation: {} } : undefined };
  const draft = preparePolicy(authority, fleet, undefined, options);
  const { routers: minRoutersPerPair, warnings } = chooseDefaultMinimum(given, draft);
  if (!minRoutersPerPair) return { policy: draft, warnings };
  return { policy: preparePolicy(authority, fleet, undefined, { ...options, minRoutersPerPair }), warnings };
}

/** With `--rounds`, a round requests the whole budget, and the policy's limit per round then reduces that cost. */
function chooseRoundCost({ rounds, epsilon = 1, budgetEpsilon = 8, decay }: InitOptions): RoundCost {
  return { epsilon: rounds === undefined ? epsilon : budgetEpsilon, decay };
}

function describeFleet(
  policy: NextPolicy,
  content: Content,
  capacity: Capacity | undefined,
  options: InitOptions,
): object {
  return {
    ...describePolicy(policy),
    ...(options.local && { periods: 'none, so that you can start a round at any time' }),
    ...(capacity && { disk: describeDisk(capacity, chooseRetentionDays(capacity)) }),
    ...('models' in content && !options.owners && { recommendation: OWNERS_HINT }),
  };
}

/** A local fleet's round starts on request, and closes as soon as every node has contributed. */
function planLocalRounds({ nodes = [], everyS }: InitOptions, { clusters: [cluster] }: PolicyTerms): object {
  const minimum = cluster.min_participants_per_group;
  if (nodes.length < minimum)
    throw new UsageError(`a round needs ${minimum} routers, got ${nodes.length}; name more in --nodes`);
  return { maxParticipants: nodes.length, ...(everyS === undefined && { trigger: { kind: 'manual' } }) };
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

/** Omits the signed layout and the periods if another option excludes either. */
function chooseSignedDefaults({
  unit = 'request',
  verifiedInputs,
  maxGroups = 1,
  dev,
}: InitOptions): SignedTermOptions {
  const modes = { otherUnit: unit !== 'request', verified: typeof verifiedInputs === 'object', groups: maxGroups > 1 };
  if (findConflict({ ...modes, layout: true, periods: true }, 'layout', 'periods')) return {};
  return { input: 'requests', ...(!dev && { periods: true }) };
}

function addAdvice(
  summary: object,
  terms: PolicyTerms,
  content: Content,
  cost: RoundCost,
  options: InitOptions,
): object {
  const [cluster] = terms.clusters;
  const description = {
    ...summary,
    ...describeDetection(cluster, content, cost, options),
    ...(cost.decay && { decay: describeDecay(cluster, cost.decay, options.delta) }),
  };
  if ('vector' in content) return addVectorPlan(description as WithWarnings, terms, content, options);
  if (cost.decay || options.coordinator === undefined) return description;

  const warnings: string[] = [];
  const intervalMs = content.trigger?.everyMs ?? (options.owners ? DEFAULT_ROUND_PLAN.intervalMs : undefined);
  if (intervalMs) warnings.push(...warnAboutInterval(cluster, cost.epsilon, intervalMs / 1000));
  if (options.owners || options.epsilon) warnings.push(...warnAboutEpsilon(cluster, cost.epsilon));
  return addWarnings(description, warnings);
}

/** Returns the summary's fields about the detectable loss, or no fields if the estimate does not apply to the fleet. */
function describeDetection(cluster: ClusterPolicy, content: Content, cost: RoundCost, options: InitOptions): object {
  const { coordinator, sampled, nodes, routers } = options;
  const hasEstimate =
    'models' in content && coordinator !== undefined && !sampled && cluster.privacy_units.includes('request');
  if (!hasEstimate) {
    if (routers === undefined) return {};
    throw new UsageError('--routers requires --coordinator, and ordinary rounds with --unit request');
  }
  // If the minimum exceeds `MAX_PARTICIPANTS`, the minimum applies.
  const namedRouters = nodes && Math.max(Math.min(nodes.length, MAX_PARTICIPANTS), cluster.min_participants_per_group);
  return {
    ...(content.watch && { routing: undefined, watch: describeWatch(content.watch) }),
    detection: describeDetectableLoss(cluster, content, cost, routers ?? namedRouters),
  };
}

/** This step comes last, because recording the invitations marks the directory as initialised. */
function inviteNodes(directory: FleetDirectory, terms: PolicyTerms, nodes: readonly PartyId[] | undefined): object {
  const operator = {
    id: partyId.parse('operator'),
    secretKey: readSecret(directory.at('parties', 'operator', 'identity.key')),
  };
  const invitees = nodes ? listInvitees(nodes, terms.committee.candidates) : [];
  const [{ cluster }] = terms.clusters;
  const { expires } = issueInvitations(directory, operator, invitees, { cluster, preapprove: true });
  return { invitations: locateInvitations(directory), invitations_end_at: expires };
}
