import { type PutOffReason } from '@secagg/schema';
import { putOffReasons } from '@secagg/schema/internal/readiness';
import { type Instruments } from './instruments';

/** A summary of the signal that is served for a cluster. */
export interface ServedSignal {
  /** The time at which the signal's round closed, in milliseconds since 1970. */
  readonly atMs: number;
  /**
   * The number of model–task pairs that are published, and the number that are withheld as noise or as closed.
   */
  readonly published: number;
  readonly withheld: number;
}

/** Creates the contribution and round metrics that coordinators and nodes share. */
export function roundMetrics(instruments: Instruments) {
  const contributions = instruments.clusterCounter(
    'federated_reward_batches_total',
    'Contributions accepted (coordinator) or sent and acknowledged (node)',
  );
  const validation = instruments.histogram(
    'secure_agg_contribution_validation_seconds',
    'Time to check one contribution, whether it is accepted or rejected',
    [0.0001, 0.0002, 0.0004, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5],
  );
  const completed = instruments.clusterCounter(
    'federated_rounds_completed_total',
    'Rounds with a published (coordinator) or verified (node) result',
  );
  const participants = instruments.gauge('secure_agg_participants', 'Contributions in the last completed round', [
    'cluster',
  ]);
  const recordDuration = instruments.clusterHistogram(
    'federation_round_duration_seconds',
    'Time from the announcement of a round to its result',
    [0.5, 1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600],
  );
  return {
    contributionCounted: (cluster: string) => contributions.inc({ cluster }),
    contributionChecked: (seconds: number) => validation.observe(seconds),
    participantsOfLast: (cluster: string, count: number) => participants.set({ cluster }, count),
    roundEnded: (cluster: string, seconds: number, count: number) => {
      completed.inc({ cluster });
      participants.set({ cluster }, count);
      recordDuration(cluster, seconds);
    },
  };
}

export function signalMetric(instruments: Instruments): (cluster: string, signal: ServedSignal) => void {
  const time = instruments.gauge(
    'secure_agg_signal_timestamp_seconds',
    'Unix time at which the round of the served signal closed. Absent before the first signal',
    ['cluster'],
  );
  const keys = instruments.gauge(
    'secure_agg_signal_keys',
    'Model-task pairs in the served signal, by whether they are published or withheld for too few requests',
    ['cluster', 'state'],
  );
  return (cluster, { atMs, published, withheld }) => {
    time.set({ cluster }, atMs / 1000);
    keys.set({ cluster, state: 'published' }, published);
    keys.set({ cluster, state: 'withheld' }, withheld);
  };
}

/** The conditions that a cluster's rounds can be waiting for. */
export const roundWaits = [
  // Conditions for a round in progress.
  'contributions',
  'reports',
  'votes',
  'answers',
  // Conditions for the next round.
  'interval',
  'put_off',
  'routers',
  'operator',
  'committee',
  'budget',
  'documents',
  'policy',
  'other',
] as const;
export type RoundWait = (typeof roundWaits)[number];

/** Creates the metrics that explain why no round is running. The first update for a cluster sets all of its reasons. */
export function waitMetrics(instruments: Instruments) {
  const putOff = instruments.gauge(
    'secure_agg_rounds_put_off',
    '1 for the reason why the next round is deferred beyond its interval, and 0 otherwise',
    ['cluster', 'reason'],
  );
  const waits = instruments.gauge(
    'secure_agg_round_waits_for',
    '1 for each condition that the rounds of a cluster are waiting for, and 0 otherwise',
    ['cluster', 'reason'],
  );
  return {
    roundsPutOff: (cluster: string, found: PutOffReason | undefined) => {
      for (const reason of putOffReasons) putOff.set({ cluster, reason }, Number(reason === found));
    },
    roundsWaitFor: (cluster: string, found: ReadonlySet<RoundWait>) => {
      for (const reason of roundWaits) waits.set({ cluster, reason }, Number(found.has(reason)));
    },
  };
}

export function lastRoundMetric(instruments: Instruments): (cluster: string, atMs: number) => void {
  const gauge = instruments.gauge(
    'federation_last_round_timestamp_seconds',
    'Unix time at which the latest result was published. Absent before the first result',
    ['cluster'],
  );
  return (cluster, atMs) => gauge.set({ cluster }, atMs / 1000);
}

/** The privacy cost of the rounds in the ledger's window, as epsilon at the policy's delta. */
export interface BudgetFigures {
  /** The combined cost of all rounds. */
  readonly spent: number;
  /** The remainder of the enforced limit, or Infinity if there is no limit. */
  readonly remaining: number;
  /** The highest total charged to a single request. */
  readonly request: number;
  /** The spent rho divided by the budget's rho. */
  readonly usedRatio?: number;
  /** The time until the first UTC day on which the budget is expected to block a round, if there is one. */
  readonly endsInSeconds?: number | undefined;
  readonly protects: 'window' | 'event';
}
/** Budgets by cluster hash. */
export type BudgetsByCluster = ReadonlyMap<string, BudgetFigures>;

/** Returns a function that sets the budget metrics of this process's ledgers, and removes clusters that are omitted. */
export function budgetMetric(instruments: Instruments): (budgets: BudgetsByCluster) => void {
  const spentEpsilon = instruments.gauge(
    'secure_agg_privacy_budget_spent_epsilon',
    'Combined epsilon of all rounds in the window',
    ['cluster'],
  );
  const remainingEpsilon = instruments.gauge(
    'secure_agg_privacy_budget_remaining_epsilon',
    'Remaining epsilon of the window budget, or of the limit for a new request (see secure_agg_privacy_protects). ' +
      'Epsilons are not additive, so this is not the budget minus the spent epsilon',
    ['cluster'],
  );
  const requestEpsilon = instruments.gauge(
    'secure_agg_privacy_request_epsilon',
    'Highest epsilon charged to a single request in the window',
    ['cluster'],
  );
  const used = instruments.gauge(
    'secure_agg_privacy_budget_used_ratio',
    'Share of the window budget that is spent, measured in rho; rounds stop at 1. Absent if the budget limits single requests',
    ['cluster'],
  );
  const endsIn = instruments.gauge(
    'secure_agg_privacy_budget_ends_in_seconds',
    'Time until the first UTC day on which the budget is projected to block a round. Absent if there is no such day',
    ['cluster'],
  );
  const protection = instruments.gauge(
    'secure_agg_privacy_protects',
    '1 for the quantity that the budget limits: all rounds in the window (window) or the rounds of one request (event)',
    ['cluster', 'protection'],
  );
  return (budgets) => {
    for (const metric of [spentEpsilon, remainingEpsilon, requestEpsilon, used, endsIn, protection]) metric.reset();
    for (const [cluster, { spent, remaining, request, usedRatio, endsInSeconds, protects }] of budgets) {
      spentEpsilon.set({ cluster }, spent);
      remainingEpsilon.set({ cluster }, remaining);
      requestEpsilon.set({ cluster }, request);
      if (protects === 'window' && usedRatio !== undefined) used.set({ cluster }, usedRatio);
      if (endsInSeconds !== undefined) endsIn.set({ cluster }, endsInSeconds);
      for (const name of ['window', 'event']) protection.set({ cluster, protection: name }, name === protects ? 1 : 0);
    }
  };
}
