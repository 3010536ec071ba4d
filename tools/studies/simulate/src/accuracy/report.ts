/** Reports accuracy as a function of epsilon, for both privacy units. */
import { type FieldOptions, type RewardObservation, signalFromObservations } from '@secagg/schema';
import { type Figures, computeFigures } from './figures';
import { DELTA_INVERSE } from '../checked-fleet';
import { AccuracyFleet, type AccuracyRound, type Unit } from './fleet';
import { type AccuracyOptions } from './options';
import { type Rule, RULES, RoutingJudge } from './routing';

export const EPSILONS = [0.25, 0.5, 1, 2, 4] as const;

/** Bounds that an operator knows without looking at data: the request timeout and the highest model price. */
const TIGHT_BOUNDS = { latencyBoundSeconds: 30, costBoundUsdPerToken: 3e-5 };

export interface EpsilonRow extends Figures {
  /** The epsilon at `delta`, as computed by the audit of the rounds. */
  readonly epsilon: number;
  readonly rho: number;
  readonly rounds: number;
  /** Standard error of each request count. */
  readonly count_standard_error: number;
  /** Measured noise variance divided by the published variance, averaged over the rounds. */
  readonly noise_ratio: number;
}

export interface FleetReport {
  readonly title: string;
  readonly unit: Unit;
  readonly routers: number;
  /** Number of routers that see the same requests. */
  readonly copies: number;
  /** Whether latency and cost use `TIGHT_BOUNDS` instead of the default bounds. */
  readonly tight_bounds: boolean;
  readonly fields: number;
  readonly units_per_request: number;
  readonly clip_norm: number;
  /** The clipping norm expressed in requests: `clip_norm / units_per_request`. */
  readonly clip_norm_requests: number;
  /** Fraction of contributions that exceeded the clipping norm. Null for the privacy unit `request`. */
  readonly clipped: number | null;
  readonly rows: readonly EpsilonRow[];
}

export interface AccuracyReport {
  readonly requests: number;
  readonly keys: number;
  readonly tasks: number;
  readonly requests_per_key: { readonly least: number; readonly median: number; readonly most: number };
  readonly delta: number;
  readonly expected_requests: number;
  /** Fraction of tasks for which always using the best single model is the correct choice. */
  readonly constant_choice: Readonly<Record<Rule, number>>;
  readonly fleets: readonly FleetReport[];
}

type Input = Pick<AccuracyOptions, 'routers' | 'copies' | 'repetitions' | 'expectedRequests' | 'seed'>;

const header = { aggregation_round: 1, cluster_hash: '0'.repeat(64), timestamp: '1970-01-01T00:00:00Z' };

/** @param progress called before the rounds of each fleet start */
export function accuracyReport(
  observations: readonly RewardObservation[],
  input: Input,
  progress: (what: string) => void,
): AccuracyReport {
  const { routers } = input;
  const truth = signalFromObservations(observations, header).reward_signals;
  const judge = new RoutingJudge(truth);
  const requests = Array.from({ length: routers }, (): RewardObservation[] => []);
  observations.forEach((observation, i) => requests[i % routers].push(observation));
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
    expected_requests: input.expectedRequests,
    constant_choice: Object.fromEntries(RULES.map((rule) => [rule, judge.bestConstant(rule) / tasks])) as Record<
      Rule,
      number
    >,
    fleets: listCases(input).map((entry) => {
      progress(`${entry.title} ...`);
      const seed = input.seed === undefined ? undefined : `${input.seed}/${entry.title}`;
      const fleet = new AccuracyFleet({
        unit: entry.unit,
        requests,
        copies: entry.copies,
        fields: entry.fields,
        expectedRequests: input.expectedRequests,
        seed,
      });
      const scaled = Object.fromEntries(
        Object.entries(truth).map(([key, value]) => [
          key,
          { ...value, total_samples: value.total_samples * entry.copies },
        ]),
      );
      return fleetReport(entry, fleet, (rounds) => computeFigures(scaled, judge, rounds));
    }),
  };
}

interface Case {
  readonly title: string;
  readonly unit: Unit;
  readonly copies: number;
  readonly repetitions: number;
  readonly fields: FieldOptions;
}

function listCases({ routers, copies, repetitions }: Input): Case[] {
  // The privacy unit `router` needs several hundred times more noise. Coarser units keep it within the sampler's range.
  const coarse = { unitsPerRequest: 4096 };
  const { latencyBoundSeconds, costBoundUsdPerToken } = TIGHT_BOUNDS;
  return [
    { title: `unit request, ${routers} routers`, unit: 'request', copies: 1, repetitions, fields: {} },
    {
      title: `unit request, ${routers} routers, bounds ${latencyBoundSeconds} s and ${costBoundUsdPerToken.toExponential()} USD/token`,
      unit: 'request',
      copies: 1,
      repetitions,
      fields: TIGHT_BOUNDS,
    },
    { title: `unit router, ${routers} routers`, unit: 'router', copies: 1, repetitions, fields: coarse },
    ...(copies > 1
      ? [
          {
            title: `unit router, ${routers * copies} routers (${copies} like each of the ${routers})`,
            unit: 'router' as const,
            copies,
            repetitions: 1,
            fields: coarse,
          },
        ]
      : []),
  ];
}

function fleetReport(entry: Case, fleet: AccuracyFleet, figures: (rounds: AccuracyRound[]) => Figures): FleetReport {
  const { title, unit, copies, repetitions } = entry;
  const perEpsilon = EPSILONS.map((epsilon) => Array.from({ length: repetitions }, () => fleet.run(epsilon)));
  const all = perEpsilon.flat();
  const [{ config }] = all;
  const { scale } = config.layout.fields[0];
  return {
    title,
    unit,
    routers: fleet.routers,
    copies,
    tight_bounds: entry.fields === TIGHT_BOUNDS,
    fields: config.layout.fields.length,
    units_per_request: scale,
    clip_norm: config.privacy.clip_norm,
    clip_norm_requests: config.privacy.clip_norm / scale,
    clipped: unit === 'request' ? null : mean(all.map((round) => round.clippedRouters)) / fleet.routers,
    rows: perEpsilon.map((rounds) => ({
      // These values are never null, because every round adds noise.
      epsilon: rounds[0].result.privacy.epsilon as number,
      rho: rounds[0].result.privacy.rho as number,
      rounds: rounds.length,
      count_standard_error: rounds[0].result.signal.noise_scale ?? 0,
      noise_ratio: mean(rounds.map((round) => round.noiseRatio)),
      ...figures(rounds),
    })),
  };
}

const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;
