/** Reports accuracy as a function of epsilon. */
import { computePairSignal } from '@secagg/fixtures/recommended';
import { getMean } from '@secagg/sandbox/statistics';
import { type RewardObservation } from '@secagg/schema';
import { computeFigures } from './figures';
import { DELTA_INVERSE } from '../checked-fleet';
import { type AccuracyFleetOptions, createAccuracyRounds } from './fleet';
import { type AccuracyOptions } from './options';
import { mapRules, RoutingJudge, type Signals } from './routing';

export const EPSILONS = [0.25, 0.5, 1, 2, 4] as const;

/** Bounds that an operator knows without looking at data: the request timeout and the highest model price. */
const TIGHT_BOUNDS = { latencyBoundSeconds: 30, costBoundUsdPerToken: 3e-5 };

const HEADER = { aggregation_round: 1, cluster_hash: '0'.repeat(64), timestamp: '1970-01-01T00:00:00Z' };

export type AccuracyReport = ReturnType<typeof accuracyReport>;
export type FleetReport = AccuracyReport['fleets'][number];
export type EpsilonRow = FleetReport['rows'][number];

export function accuracyReport(observations: readonly RewardObservation[], options: AccuracyOptions) {
  const truth = computePairSignal(observations, HEADER).reward_signals;
  const judge = new RoutingJudge(truth);
  const requests = Array.from({ length: options.routers }, (): RewardObservation[] => []);
  observations.forEach((observation, i) => requests[i % options.routers].push(observation));
  const counts = Object.values(truth)
    .map((entry) => entry.total_samples)
    .sort((a, b) => a - b);
  const { tasks } = judge.judge('better', truth);
  return {
    requests: observations.length,
    keys: counts.length,
    tasks,
    requests_per_key: { least: counts[0], median: counts[counts.length >> 1], most: counts[counts.length - 1] },
    delta: 1 / DELTA_INVERSE,
    /** Fraction of tasks for which always using the best single model is the correct choice. */
    constant_choice: mapRules((rule) => judge.bestConstant(rule) / tasks),
    fleets: listCases(options).map((entry) => reportFleet({ ...options, ...entry, requests }, truth, judge)),
  };
}

type Case = Pick<AccuracyFleetOptions, 'bounds'> & { readonly title: string };

function listCases({ routers }: AccuracyOptions): Case[] {
  const bounds = `${TIGHT_BOUNDS.latencyBoundSeconds} s and ${TIGHT_BOUNDS.costBoundUsdPerToken.toExponential()}`;
  return [
    { title: `${routers} routers` },
    { title: `${routers} routers, bounds ${bounds} USD/token`, bounds: TIGHT_BOUNDS },
  ];
}

function reportFleet(
  options: AccuracyFleetOptions & Case & { repetitions: number },
  truth: Signals,
  judge: RoutingJudge,
) {
  const { title, repetitions, seed } = options;
  console.error(`${title} ...`);
  const routers = options.requests.length;
  const runRound = createAccuracyRounds({ ...options, seed: seed === undefined ? undefined : `${seed}/${title}` });
  const perEpsilon = EPSILONS.map((epsilon) => Array.from({ length: repetitions }, () => runRound(epsilon)));
  const all = perEpsilon.flat();
  const [{ config }] = all;
  const { scale } = config.layout.fields[0];
  return {
    title,
    routers,
    /** Whether latency and cost use `TIGHT_BOUNDS` instead of the default bounds. */
    tight_bounds: options.bounds !== undefined,
    fields: config.layout.fields.length,
    units_per_request: scale,
    clip_norm: config.privacy.clip_norm,
    clip_norm_requests: config.privacy.clip_norm / scale,
    rows: perEpsilon.map((rounds) => ({
      // The audit of the rounds computes these values. They are never null, because every round adds noise.
      epsilon: rounds[0].result.privacy.epsilon as number,
      rho: rounds[0].result.privacy.rho as number,
      rounds: rounds.length,
      count_standard_error: rounds[0].result.signal.noise_scale ?? 0,
      /** Measured noise variance divided by the published variance. */
      noise_ratio: getMean(rounds.map((round) => round.noiseRatio)),
      ...computeFigures(truth, judge, rounds),
    })),
  };
}
