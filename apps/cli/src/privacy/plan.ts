/** Estimates a round's noise and standard errors, and checks a schedule against a budget. */
import { type Budget, epsilonToRho, planNoise, rhoToBudgetUnits, rhoToEpsilon } from '@secagg/dp-noise';
import { costOfRound, unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { evenUnits, fitSchedule } from '@secagg/dp-noise/internal/ledger/allocation';
import { DAY_MS } from '@secagg/dp-noise/internal/ledger/state';
import {
  ASSUMED_ROUTERS,
  DEFAULT_OWNERS,
  type Owners,
  recommendCommittee,
} from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { protectionStatement } from '@secagg/protocol/internal/core/round/budget';
import { scheduleAdvice } from '@secagg/protocol/internal/core/round/schedule-advice';
import { type PolicyChoices } from '@secagg/protocol/internal/policy/choices';
import { UNNAMED_CLUSTER } from '@secagg/protocol/internal/policy/recommend-terms';
import { planMinimum, recommendRoutersPerPair } from '@secagg/protocol/internal/policy/terms/pair-minimum';
import { type ClusterPolicy } from '@secagg/schema';
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema/internal/layout/decode';
import { findScoreLimit, getDenominator } from '@secagg/schema/internal/layout/fields';
import { boundChangedRequest } from '@secagg/schema/internal/layout/limit-factor';
import { findHighestLimit, fitsQuotas, MAX_STORED_REQUESTS, MIN_QUOTA } from '@secagg/schema/internal/layout/quotas';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { buildSignedFields, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { chooseRequestsPerPair, MAX_REQUESTS_PER_PAIR } from '@secagg/schema/internal/layout/signed-pairs';
import { SIGNAL_MEASURES, type SignalMeasure, toRecord } from '@secagg/schema/internal/signal/measures';
import { UsageError } from '../base/output';
import { summariseLimit, type WindowCost } from './limit-cost';
import { planTerms } from '../authority/policy/plan-terms';

/** The options of `privacy plan`, whose help describes them. */
interface PlanOptions {
  readonly epsilon?: number;
  readonly budgetEpsilon?: number;
  readonly roundsPerDay?: number;
  readonly budgetDays: number;
  readonly rounds?: number;
  readonly budgetProtects: 'window' | 'event';
  readonly delta: number;
  readonly owners?: Owners;
  readonly routers?: number;
  readonly minParticipants?: number;
  readonly assumedColluders?: number;
  readonly threshold?: number;
  readonly separateCommittee?: boolean;
  readonly keys: number;
  readonly requests: number;
  readonly requestsPerRequester: number;
  readonly latencyBound: number;
  readonly input?: 'requests' | 'signals';
  readonly measures?: readonly string[];
  readonly minRoutersPerPair?: number;
  readonly quotas?: 'on' | 'off';
  readonly carry?: 'on' | 'off';
  readonly scores?: number;
}

/** Plans the cluster that `fleet init` would sign. The names and limits of its pairs do not affect the noise. */
function planCluster(options: PlanOptions): { routers: number; cluster: ClusterPolicy; layout: SignedLayout } {
  const { owners = DEFAULT_OWNERS, threshold, minParticipants, separateCommittee, assumedColluders } = options;
  const { input, measures, quotas, carry } = options;
  const { size: seats } = recommendCommittee({ nodes: Infinity, threshold });
  const { routers = Math.max(ASSUMED_ROUTERS, minParticipants ?? 0, separateCommittee ? 0 : seats) } = options;
  const allowsMinimum =
    routers >= recommendRoutersPerPair(recommendCommittee({ owners, nodes: routers, threshold }).threshold);
  const choices: PolicyChoices = {
    ...{ owners, threshold, assumedColluders, input, measures, quotas, carry },
    models: ['model'],
    requestsPerPair: MAX_REQUESTS_PER_PAIR,
    members: separateCommittee ? ['not-a-candidate'] : undefined,
    maxLatencyS: input === 'signals' ? options.latencyBound : undefined,
    // A plan signs nothing, so it omits the protections that the options exclude.
    minRoutersPerPair: options.minRoutersPerPair ?? (allowsMinimum ? undefined : 1),
    maxScoresPerPair: quotas === 'off' ? 'off' : undefined,
  };
  const { terms } = planTerms(undefined, UNNAMED_CLUSTER, choices, {
    nowMs: 0,
    nodes: routers,
    chosenMinimums: minParticipants === undefined ? {} : { [UNNAMED_CLUSTER]: minParticipants },
    countRouters: () => routers,
  });
  const [cluster] = terms.clusters;
  return { routers, cluster, layout: cluster.layout as SignedLayout };
}

/** Warns if `fleet init` would reject quotas with the default limit per pair. */
function checkQuotas({ quotas, keys, owners = DEFAULT_OWNERS }: PlanOptions): string[] {
  if (quotas !== 'on') return [];
  if (!fitsQuotas(keys, 1))
    throw new UsageError(
      `quotas allow at most ${MAX_STORED_REQUESTS / MIN_QUOTA} pairs, but --keys is ${keys}; to plan without them, pass --quotas off`,
    );
  if (fitsQuotas(keys, chooseRequestsPerPair(owners, keys, true))) return [];
  const limit = findHighestLimit(keys);
  return [`a fleet with ${keys} pairs can have quotas only with a --requests-per-pair of at most ${limit}`];
}

interface PairTraffic {
  /** A model–task pair with fewer requests in a round stays encrypted. */
  readonly closed_below_requests: number;
  /** The most requests of one router that count towards that number. */
  readonly counted_requests_per_router: number;
  /** An optional measure of a pair with fewer values in a round stays encrypted. */
  readonly closed_below_values: Readonly<Record<string, number>>;
}

/** Returns the traffic with which a pair is decrypted, or undefined if there is no minimum. */
function planTraffic(cluster: ClusterPolicy, units: number, routers: number): PairTraffic | undefined {
  const planned = planMinimum({ ...cluster, max_round_rho_units: units, budget_rho_units: units }, { routers });
  if (!planned) return undefined;
  const { minimum, neededRequests, neededValues, problem } = planned;
  if (problem) throw new UsageError(`${problem}; to plan without a minimum, pass --min-routers-per-pair 1`);
  return {
    closed_below_requests: neededRequests,
    counted_requests_per_router: minimum.requests,
    closed_below_values: neededValues,
  };
}

export function planPrivacy(given: PlanOptions) {
  const { routers, cluster, layout } = planCluster(given);
  const options = { ...given, input: layout.input, quotas: given.quotas ?? 'on' };
  const { keys, requests, delta: atDelta, requestsPerRequester } = options;
  const { min_participants_per_group: minParticipants, min_assumed_colluders: assumedColluders } = cluster;
  if (routers < minParticipants)
    throw new UsageError(
      `--routers (${routers}) is below --min-participants (${minParticipants}), so every round would abort`,
    );
  const { scores = requests } = options;
  if (scores > requests) throw new UsageError(`--scores (${scores}) must not exceed --requests (${requests})`);
  const quotaWarnings = checkQuotas(options);
  const fields = buildSignedFields(layout);
  const countedScores = Math.min(scores, routers * (findScoreLimit(fields) ?? Infinity));
  const sensitivity = requestNorm({ fields });
  const dimension = keys * fields.length;
  const honestQuorum = minParticipants - assumedColluders;
  const rounds = countRounds(options);
  const share = honestQuorum / (routers - assumedColluders);
  const units =
    options.epsilon === undefined
      ? evenUnits(
          rhoToBudgetUnits(epsilonToRho(requireBudgetEpsilon(options), atDelta)),
          (rounds as PlannedCount).count,
          share,
        )
      : rhoToBudgetUnits(epsilonToRho(options.epsilon, atDelta));
  const { shareVariance, worstCase } = planNoise({ units, sensitivity, honestQuorum, dimension });
  const actual = costOfRound({ shareVariance, sensitivity, dimension }, [routers], assumedColluders);
  const epsilon = (rho: number) => rhoToEpsilon(rho, atDelta);
  const charged = unitsToRho(worstCase.units);
  const spent = unitsToRho(actual.units);
  const variance = shareVariance.numerator / shareVariance.denominator;
  const changedFactor = boundChangedRequest({
    input: options.input,
    fields,
    pairs: keys,
    hasQuotas: options.quotas === 'on',
  });
  const window = planWindow(options, rounds, charged);
  const budget = summariseBudget(options, rounds, { chargeUnits: worstCase.units, costUnits: actual.units });
  return {
    epsilon: epsilon(charged),
    changed_request_epsilon: epsilon(changedFactor * charged),
    ...summariseLimit(options, window, changedFactor),
    rho: charged,
    tau: worstCase.tau,
    delta: atDelta,
    unit: 'request',
    routers,
    min_participants: minParticipants,
    assumed_colluders: assumedColluders,
    honest_quorum: honestQuorum,
    epsilon_with_all_participants: epsilon(spent),
    rho_with_all_participants: spent,
    /** The cost for all of one requester's requests at one router, if the maximum number is included. */
    epsilon_per_requester: epsilon(requestsPerRequester ** 2 * charged),
    epsilon_per_requester_in_window: epsilon(requestsPerRequester ** 2 * window.rho),
    rounds_in_window: window.rounds,
    ...budget,
    warnings: [...budget.warnings, ...quotaWarnings],
    noise_per_router: Math.sqrt(variance),
    sensitivity,
    dimension,
    ...(options.input === 'requests' && {
      histograms: 'the errors of latency and cost depend on their distribution, so each result states them',
    }),
    ...errorsPerKey(fields, Math.sqrt(routers * variance), requests, countedScores),
    ...(countedScores < scores && { counted_scores_per_key: countedScores }),
    ...planTraffic(cluster, units, routers),
  };
}

/**
 * Computes the standard errors, which are the same for every model–task pair because all coordinates have the same
 * noise. Errors of means are given at the ends of their range, where the count's noise matters most. In the middle of
 * the range, they are up to 1.4 times smaller.
 */
function errorsPerKey(fields: ReturnType<typeof buildSignedFields>, noise: number, requests: number, scores: number) {
  const findField = (name: string) => fields.find((entry) => entry.name === name);
  const meanError = ({ name }: SignalMeasure) => {
    const field = findField(name);
    const denominator = findField(getDenominator(name, fields));
    if (!field || !denominator) return undefined;
    const slope = Math.max(field.centre_units, field.bound_units - field.centre_units) / denominator.scale;
    return (noise * Math.sqrt(1 + slope ** 2)) / field.scale / (name === 'quality' ? scores : requests);
  };
  const count = findField('samples');
  const samples = count ? noise / count.scale : 0;
  return {
    requests_per_key: requests,
    standard_errors: {
      total_samples: samples,
      ...toRecord(SIGNAL_MEASURES, (measure) => [measure.mean, meanError(measure)]),
    },
    withheld_below_requests: DEFAULT_WITHHOLD_BELOW * samples,
  };
}

interface PlannedCount {
  /** The number of rounds that the budget must cover. */
  readonly count: number;
  /** The interval between rounds. Absent if only the total number was given. */
  readonly everyMs?: number;
}

const requireBudgetEpsilon = ({ budgetEpsilon }: PlanOptions): number => {
  if (budgetEpsilon === undefined)
    throw new UsageError('pass --epsilon (per round), --budget-epsilon (for all rounds), or both');
  return budgetEpsilon;
};

/** A window of D days covers today and the previous D days. */
const countWindowRounds = (perDay: number, days: number): number => Math.ceil(perDay * (days + 1));

/** Returns the rounds that the budget must cover, or undefined if no budget was given. */
function countRounds(options: PlanOptions): PlannedCount | undefined {
  const { budgetEpsilon, roundsPerDay, rounds, budgetDays, epsilon, budgetProtects } = options;
  if (budgetEpsilon === undefined && roundsPerDay === undefined && rounds === undefined) return undefined;
  if (epsilon === undefined && budgetProtects === 'event')
    throw new UsageError('--budget-protects event requires --epsilon, because the budget is not divided among rounds');
  if ((roundsPerDay === undefined) === (rounds === undefined))
    throw new UsageError('--budget-epsilon requires exactly one of --rounds-per-day and --rounds');
  if (rounds !== undefined) return { count: rounds };
  const perDay = roundsPerDay as number;
  return { count: countWindowRounds(perDay, budgetDays), everyMs: DAY_MS / perDay };
}

/** Returns the cost for one request in every round of the budget's window. */
function planWindow(options: PlanOptions, rounds: PlannedCount | undefined, roundRho: number): WindowCost {
  const { budgetEpsilon, budgetDays, budgetProtects, delta: atDelta } = options;
  const count = rounds?.count ?? countWindowRounds(DAY_MS / DEFAULT_ROUND_PLAN.intervalMs, budgetDays);
  // With `event`, the budget does not limit the total of different requests.
  const isLimited = budgetEpsilon !== undefined && budgetProtects === 'window';
  const rho = Math.min(count * roundRho, isLimited ? epsilonToRho(budgetEpsilon, atDelta) : Infinity);
  return { rounds: count, rho };
}

interface RoundUnits {
  readonly chargeUnits: number;
  readonly costUnits: number;
}

/**
 * Returns the per-request and total costs of the planned rounds, the privacy guarantee, and a warning if the budget
 * does not cover the rounds.
 */
function summariseBudget(options: PlanOptions, rounds: PlannedCount | undefined, round: RoundUnits) {
  const { budgetEpsilon, budgetDays, budgetProtects: protects, delta: atDelta } = options;
  const epsilon = (units: number): number => rhoToEpsilon(unitsToRho(units), atDelta);
  const window: Budget['window'] = options.rounds === undefined ? { days: budgetDays } : 'lifetime';
  const rho = budgetEpsilon === undefined ? undefined : epsilonToRho(budgetEpsilon, atDelta);
  const sum = rho === undefined ? Number.MAX_SAFE_INTEGER : rhoToBudgetUnits(rho);
  // Model the budget of a policy whose maximum round cost is that of this round.
  const budget: Budget = { units: protects === 'event' ? Math.min(sum, round.chargeUnits) : sum, window, protects };
  const warning =
    rho === undefined || rounds === undefined ? undefined : getBudgetWarning(options, budget, rounds, round);
  return {
    protects,
    protected: protectionStatement(budget, 'request'),
    /** The maximum cost for a single request, which is included in only one round. */
    request_epsilon: epsilon(round.chargeUnits),
    budget: rounds && {
      epsilon: rho === undefined ? null : rhoToEpsilon(rho, atDelta),
      rho: rho ?? null,
      rounds: rounds.count,
      epsilon_after_all_rounds: epsilon(round.costUnits * rounds.count),
    },
    warnings: warning === undefined ? [] : [warning],
  };
}

function getBudgetWarning(
  { delta: atDelta }: PlanOptions,
  budget: Budget,
  { count: wanted, everyMs }: PlannedCount,
  round: RoundUnits,
): string | undefined {
  if (everyMs !== undefined)
    return scheduleAdvice({ budget, unit: 'request', delta: atDelta, ...round, everyMs })?.text;
  const { possible } = fitSchedule(budget, { ...round, everyMs: DAY_MS });
  if (possible >= wanted) return undefined;
  const even = rhoToEpsilon(unitsToRho(evenUnits(budget.units, wanted, round.costUnits / round.chargeUnits)), atDelta);
  return (
    `the budget covers ${possible} of ${wanted} rounds; all of them fit at epsilon ` +
    `${Math.floor(1000 * even) / 1000} each`
  );
}
