/** Reports accuracy as a function of epsilon, for both privacy units. */
import { getMean } from '@secagg/sandbox/statistics';
import { type RewardObservation, signalFromObservations } from '@secagg/schema';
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
  const truth = signalFromObservations(observations, HEADER).reward_signals;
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
    expected_requests: options.expectedRequests,
    /** Fraction of tasks for which always using the best single model is the correct choice. */
    constant_choice: mapRules((rule) => judge.bestConstant(rule) / tasks),
    fleets: listCases(options).map((entry) => reportFleet({ ...options, copies: 1, ...entry, requests }, truth, judge)),
  };
}

type Case = Pick<AccuracyFleetOptions, 'unit' | 'fields'> & { title: string; copies?: number; repetitions?: number };

function listCases({ routers, copies }: AccuracyOptions): Case[] {
  // The privacy unit `router` needs several hundred times more noise. Coarser units keep it within the sampler's range.
  const coarse = { unit: 'router', fields: { unitsPerRequest: 4096 } } as const;
  const bounds = `${TIGHT_BOUNDS.latencyBoundSeconds} s and ${TIGHT_BOUNDS.costBoundUsdPerToken.toExponential()}`;
  const large = `unit router, ${routers * copies} routers (${copies} like each of the ${routers})`;
  return [
    { title: `unit request, ${routers} routers`, unit: 'request', fields: {} },
    { title: `unit request, ${routers} routers, bounds ${bounds} USD/token`, unit: 'request', fields: TIGHT_BOUNDS },
    { title: `unit router, ${routers} routers`, ...coarse },
    ...(copies > 1 ? [{ title: large, ...coarse, copies, repetitions: 1 }] : []),
  ];
}

function reportFleet(options: AccuracyFleetOptions & Required<Case>, truth: Signals, judge: RoutingJudge) {
  const { title, unit, copies, repetitions, seed } = options;
  console.error(`${title} ...`);
  const routers = options.requests.length * copies;
  const runRound = createAccuracyRounds({ ...options, seed: seed === undefined ? undefined : `${seed}/${title}` });
  const scaled = Object.fromEntries(
    Object.entries(truth).map(([key, value]) => [key, { ...value, total_samples: value.total_samples * copies }]),
  );
  const perEpsilon = EPSILONS.map((epsilon) => Array.from({ length: repetitions }, () => runRound(epsilon)));
  const all = perEpsilon.flat();
  const [{ config }] = all;
  const { scale } = config.layout.fields[0];
  return {
    title,
    unit,
    routers,
    /** Number of routers that see the same requests. */
    copies,
    /** Whether latency and cost use `TIGHT_BOUNDS` instead of the default bounds. */
    tight_bounds: options.fields === TIGHT_BOUNDS,
    fields: config.layout.fields.length,
    units_per_request: scale,
    clip_norm: config.privacy.clip_norm,
    clip_norm_requests: config.privacy.clip_norm / scale,
    /** Fraction of contributions that exceeded the clipping norm. */
    clipped: unit === 'request' ? null : getMean(all.map((round) => round.clippedRouters)) / routers,
    rows: perEpsilon.map((rounds) => ({
      // The audit of the rounds computes these values. They are never null, because every round adds noise.
      epsilon: rounds[0].result.privacy.epsilon as number,
      rho: rounds[0].result.privacy.rho as number,
      rounds: rounds.length,
      count_standard_error: rounds[0].result.signal.noise_scale ?? 0,
      /** Measured noise variance divided by the published variance. */
      noise_ratio: getMean(rounds.map((round) => round.noiseRatio)),
      ...computeFigures(scaled, judge, rounds),
    })),
  };
}
