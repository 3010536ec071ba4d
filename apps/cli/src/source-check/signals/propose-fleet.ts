/** Turns the evidence and the owner's choices into a fleet's options, and derives the terms that they produce. */
import { MAX_PROVEN_PAIRS } from '@secagg/crypto/internal/verified-inputs/pair-ranges';
import { type SignalReplayRequest } from '@secagg/gateway-formats/signal-replay';
import { type Owners } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { type PartyId } from '@secagg/schema';
import { getSignedBounds, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { countListedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { DEFAULT_MEASURES } from '@secagg/schema/internal/signal/measures';
import { draftFleet, type FleetDraft } from '../../authority/init/fleet-draft';
import { FLEET_NAME, type FleetDefinition, LOCAL_DEFAULTS } from '../../authority/init/fleet-definition';
import { declareMeasures, type NodeDeclarations, pickDeclarations } from '../../joining/signal-declarations';
import { pluralise, UsageError } from '../../base/output';
import { type Evidence } from './evidence';
import { type Finding, note } from './finding';
import { type PlannedRounds, planRounds } from '../../authority/init/plan-rounds';

/** The options of `fleet init` that only the owner may choose. */
export interface FleetChoices extends Pick<FleetDefinition, 'maxLatencyS' | 'maxUsdPerMillionTokens' | 'everyS'> {
  readonly owners: Owners;
  readonly routers: number;
}

interface ProposedOptions extends Omit<FleetChoices, 'routers'> {
  readonly coordinator: string;
  readonly nodes: readonly PartyId[];
  readonly input: 'signals';
  readonly models: readonly string[];
  readonly tasks?: readonly string[];
  readonly measures?: string[];
}

export interface Proposal {
  /** The options of `fleet init`. */
  readonly options: ProposedOptions;
  /** The options of `join`. */
  readonly declarations: NodeDeclarations;
  /** The promises that the owner makes by passing the options of `join`. */
  readonly promises: readonly string[];
  readonly findings: readonly Finding[];
  readonly epsilon: number;
  readonly rounds: PlannedRounds;
  readonly terms: Omit<SignalReplayRequest, 'signals'>;
}

/** @throws UsageError if no fleet fits the choices and the sample's models */
export function proposeFleet(evidence: Evidence, choices: FleetChoices): Proposal {
  const { options, draft, findings } = fitNames(chooseOptions(evidence, choices));
  const declarations = chooseDeclarations(evidence);
  const [cluster] = draft.policy.terms.clusters;
  const signedLayout = cluster.layout as SignedLayout;
  const rounds = planRounds(draft, choices.routers);
  const settings = { ...pickDeclarations(declarations), ...declareMeasures(cluster, declarations) };
  return {
    options,
    declarations,
    promises: listPromises(evidence, signedLayout),
    findings,
    epsilon: draft.cost.epsilon,
    rounds,
    terms: {
      settings: settings as SignalReplayRequest['settings'],
      cluster: cluster.cluster,
      periodMs: rounds.periodMs,
      intervalMs: rounds.intervalMs,
      signedLayout,
      roundLayout: rounds.layout,
    },
  };
}

function chooseOptions(evidence: Evidence, { routers, owners, ...chosen }: FleetChoices): ProposedOptions {
  const { models, tasks } = evidence;
  const measures = ['success', ...evidence.measures];
  return {
    owners,
    coordinator: LOCAL_DEFAULTS.coordinator,
    nodes: Array.from({ length: routers }, (_, index) => partyId.parse(`router-${index}`)),
    input: 'signals',
    models,
    ...(tasks.length > 0 && { tasks }),
    ...(measures.length < DEFAULT_MEASURES.length && { measures }),
    ...chosen,
  };
}

const chooseDeclarations = ({ clusterHash, declaredMeasures, rateDecimals, senders }: Evidence): NodeDeclarations => ({
  signalClusterHash: clusterHash,
  ...(declaredMeasures.length > 0 && { signalMeasures: declaredMeasures }),
  ...(rateDecimals !== undefined && { signalRateDecimals: rateDecimals }),
  ...(senders === 'disjoint' && { signalPeriodsDisjoint: true }),
  ...(senders === 'several' && { severalSenders: true }),
});

/** Returns the fleet, or the error with which `fleet init` would reject the options. */
function tryDraft(options: ProposedOptions): FleetDraft | UsageError {
  try {
    return draftFleet(FLEET_NAME, options, true);
  } catch (error) {
    if (error instanceof UsageError) return error;
    throw error;
  }
}

/** Omits the tasks if a fleet cannot combine them with every model. Their requests then count as `general`. */
function fitNames(options: ProposedOptions): { options: ProposedOptions; draft: FleetDraft; findings: Finding[] } {
  const complete = tryDraft(options);
  if (!(complete instanceof UsageError)) return { options, draft: complete, findings: [] };

  const { tasks, ...withoutTasks } = options;
  const { models, nodes } = options;
  const limit = `limit: ${MAX_PROVEN_PAIRS} pairs, or fewer in a large fleet`;
  const draft = tryDraft(withoutTasks);
  if (!(draft instanceof UsageError)) {
    const detail =
      `A fleet combines every model with every task, and cannot list the resulting ${countListedPairs(models, tasks)} ` +
      `pairs (${limit}). The commands therefore list no task, and every request counts under the task general. To ` +
      'measure a few tasks separately, add --tasks to the command that creates the fleet.';
    return { options: withoutTasks, draft, findings: [note('tasks_omitted', detail)] };
  }

  // If even one model fails, the number of models is not the cause.
  const longestModel = models.reduce((longest, model) => (model.length > longest.length ? model : longest));
  const smallest = tryDraft({ ...withoutTasks, models: [longestModel] });
  if (smallest instanceof UsageError) throw smallest;
  throw new UsageError(
    `a fleet of ${nodes.length} routers cannot measure the sample's ${pluralise(models.length, 'model')} (${limit}); ` +
      'remove the models that you do not need from the sample',
  );
}

function listPromises({ measures, declaredMeasures, rateDecimals, senders }: Evidence, layout: SignedLayout): string[] {
  const { latency, cost } = getSignedBounds(layout);
  const bounds = [
    `takes at most ${latency} s`,
    ...(measures.includes('cost')
      ? [`costs at most USD ${Number((cost * 1e6).toPrecision(12))} per million tokens`]
      : []),
  ];
  const promises =
    rateDecimals === undefined
      ? [
          `--signal-measures: Every request has these measures, unless the signal states their count: ${declaredMeasures.join(', ')}.`,
          `--signal-measures: Each request, including a timeout, ${bounds.join(' and ')}, or the router clamps it before averaging.`,
          '--signal-measures: Rates and means are unweighted and unrounded, and include failed requests.',
        ]
      : [
          `--signal-rate-decimals: Each rate is the successes divided by all requests, to ${rateDecimals} decimal places.`,
        ];
  const DISJOINT = 'No request is in two signals, as it would be in running totals or sliding windows.';
  if (senders === 'several')
    promises.push(`--several-senders: ${DISJOINT} A retry repeats the body or the Idempotency-Key header.`);
  else promises.push(senders === 'disjoint' ? `--signal-periods-disjoint: ${DISJOINT}` : DISJOINT);
  return [
    ...promises,
    'The signals omit every request that the router routes by its own results, as a bandit, a circuit breaker or a fallback does.',
  ];
}
