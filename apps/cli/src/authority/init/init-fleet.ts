/** Creates a fleet directory. */
import { systemRandom } from '@secagg/host';
import { createAuthority, type PolicyTerms } from '@secagg/protocol';
import { type PartyId, partyId, DEFAULT_ROUND_PLAN } from '@secagg/schema';
import { SAMPLED_ROUND_INTERVAL_MS, findConflict } from '@secagg/schema/internal';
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
import { checkPlanFits } from '../policy/signed-terms/configured-terms';
import { type SignedTermOptions } from '../policy/signed-terms/options';
import { describeDetectableLoss } from './detection-advice';
import { chooseFirstWatch, describeWatch, listWatchKeys } from '../policy/fleet-watch';
import { checkDecay, describeDecay } from '../policy/decay-option';
import { describePolicy, preparePolicy, savePolicy } from '../policy/next-policy';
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

/** @param isMaintained whether to apply {@link LOCAL_DEFAULTS} and to write the invitation file */
export async function initFleet(name: string, given: InitOptions, isMaintained: boolean): Promise<InitialisedFleet> {
  if (given.dev && !isMaintained) throw new UsageError('--dev requires --nodes');
  if (given.dev && given.periods) throw new UsageError('--dev and --periods are mutually exclusive');
  if (isMaintained && (given.models ?? given.watch ?? given.vectorLength) === undefined)
    throw new UsageError('a new fleet needs --models, or --vector-length for vectors');
  const stated = isMaintained ? { ...LOCAL_DEFAULTS, ...given } : given;
  const implied = { ...stated, ...chooseOwnerDefaults(given) };
  const options = { ...implied, ...(given.nodes && chooseNodeDefaults(given.nodes, implied)) };
  const { coordinator: url, dir: directory, decay, nodes } = options;
  checkDecay(options);
  const content = chooseFirstContent(options, chooseFirstWatch(options));
  const unit = options.unit ?? ('vector' in content ? 'router' : undefined);
  const authority = createAuthority(name, systemRandom);
  // Validate the policy first, so that nothing is written if it is rejected.
  const fleet = { clusters: {}, routers: nodes ?? [], privacy: decay ? { allocation: {} } : undefined };
  const policyOptions = {
    ...(isMaintained && chooseSignedDefaults({ ...options, unit })),
    ...options,
    ...('models' in content && { models: content.models }),
    unit,
    everyS:
      (content.trigger?.everyMs ?? (options.sampled ? SAMPLED_ROUND_INTERVAL_MS : DEFAULT_ROUND_PLAN.intervalMs)) /
      1000,
  };
  const draft = preparePolicy(authority, fleet, undefined, policyOptions);
  const { routers: minRoutersPerPair, warnings } = chooseDefaultMinimum(given, draft);
  const next = minRoutersPerPair
    ? preparePolicy(authority, fleet, undefined, { ...policyOptions, minRoutersPerPair })
    : draft;
  if ('models' in content) checkPlanFits(next.terms.clusters[0], content);
  checkMaxParticipants(options, next.terms.clusters[0].min_participants_per_group);
  const plan = { ...content, ...(options.local && planLocalRounds(options, next.terms)) };
  // With --rounds, the policy's limit per round applies, and it never exceeds the budget.
  const cost = { epsilon: (options.rounds === undefined ? options.epsilon : (options.budgetEpsilon ?? 8)) ?? 1, decay };
  const capacity = 'models' in content ? estimateFirstCapacity(next.terms, content, nodes) : undefined;
  const description = {
    ...describePolicy(next),
    ...(options.local && { periods: 'none, so that you can start a round at any time' }),
    ...(capacity && { disk: describeDisk(capacity, chooseRetentionDays(capacity)) }),
    ...('models' in content && !options.owners && { recommendation: OWNERS_HINT }),
  };
  const advice = addAdvice(description, next.terms, content, cost, options);
  const summary = addWarnings(advice, [...warnings, ...(nodes ? warnAboutSize(nodes, next.terms) : [])]);
  if (options.dryRun) return summary;
  makeDirectory(directory.path);
  return directory.withLock(() => {
    directory.create(authority, isMaintained ? listGivenOptions(stated) : undefined);
    const saved = { ...savePolicy(directory, next), ...summary };
    if (url === undefined) return saved;
    const coordinator = addCoordinator(directory, authority, next.terms, url, plan, cost, capacity);
    return { ...saved, coordinator, ...(isMaintained && inviteNodes(directory, next.terms, nodes)) };
  });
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
  content: SignalSettings | VectorSettings,
  cost: RoundCost,
  options: InitOptions,
): object {
  const [policy] = terms.clusters;
  const { epsilon, decay } = cost;
  const hasEstimate =
    'models' in content &&
    options.coordinator !== undefined &&
    !options.sampled &&
    policy.privacy_units.includes('request');
  if (!hasEstimate && options.routers !== undefined)
    throw new UsageError('--routers requires --coordinator, and ordinary rounds with --unit request');
  const expected =
    options.nodes && Math.max(Math.min(options.nodes.length, MAX_PARTICIPANTS), policy.min_participants_per_group);
  const detection = hasEstimate && {
    ...(content.watch && { routing: undefined, watch: describeWatch(content.watch) }),
    detection: describeDetectableLoss(policy, content, cost, options.routers ?? expected),
  };
  const description = {
    ...summary,
    ...detection,
    ...(decay && { decay: describeDecay(policy, decay, options.delta) }),
  };
  if ('vector' in content) return addVectorPlan(description as WithWarnings, terms, content, options);
  if (decay || options.coordinator === undefined) return description;
  const everyMs = content.trigger?.everyMs ?? (options.owners && DEFAULT_ROUND_PLAN.intervalMs);
  return addWarnings(description, [
    ...(everyMs ? warnAboutInterval(policy, epsilon, everyMs / 1000) : []),
    ...(options.owners || options.epsilon ? warnAboutEpsilon(policy, epsilon) : []),
  ]);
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
