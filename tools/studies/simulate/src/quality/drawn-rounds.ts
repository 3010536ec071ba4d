/** Sums the routers' requests as a round does, but draws the noise directly instead of running the protocol. */
import { epsilonToRho, planNoise, rhoToBudgetUnits } from '@secagg/dp-noise';
import { unamplifiedRho } from '@secagg/dp-noise/internal';
import { type RoundLayout } from '@secagg/schema';
import {
  DEFAULT_ROUND_PLAN,
  defaultFields,
  encodeObservation,
  layoutDimension,
  requestNorm,
  TRIAL_SAMPLING_PPM,
  unitsPerRequest,
} from '@secagg/schema/internal';
import { gaussianFrom, type Uniform } from '@secagg/test-support/random';
import { type RequestBatch } from './request-batch';

export interface RoundSums {
  readonly layout: Pick<RoundLayout, 'keys' | 'fields'>;
  readonly sums: Float64Array;
  /** The variance of the noise on each coordinate. */
  readonly noiseVariance: number;
  /** Each router's input without noise. */
  readonly vectors: readonly (Float64Array | undefined)[];
}

/** @param keys the catalogue, sorted */
export type RunRound = (keys: readonly string[], byRouter: readonly RequestBatch[]) => RoundSums;

export interface NoisePlan {
  /** The cost of a round at delta 10^-6. */
  readonly epsilon: number;
  /** The minimum number of participants, less the assumed colluders. Their noise alone must hide a request. */
  readonly honestRouters: number;
  /** The same for the first round, before the coordinator adapts the minimum to the size of the fleet. */
  readonly firstHonestRouters?: number;
  /** True if epsilon counts the secret sampling of the trial, as after `secagg fleet init --sampled`. */
  readonly isSampled?: boolean;
}

const DELTA = 1e-6;
export const SAMPLING_RATE = TRIAL_SAMPLING_PPM / 1e6;

export const getRho = (epsilon: number): number => epsilonToRho(epsilon, DELTA);

/** Returns the fields that the coordinator derives from the configuration of `secagg fleet init`. */
export const getDefaultFields = (keys: number): RoundLayout['fields'] =>
  defaultFields({ unitsPerRequest: unitsPerRequest(keys), ...DEFAULT_ROUND_PLAN.fields });

export function createDrawnRounds(plan: NoisePlan, random: Uniform): RunRound {
  const { epsilon, honestRouters, firstHonestRouters = honestRouters, isSampled } = plan;
  const rho = isSampled ? unamplifiedRho(getRho(epsilon), { rate: SAMPLING_RATE, delta: DELTA }) : getRho(epsilon);
  let rounds = 0;
  const gaussian = gaussianFrom(random);
  return (keys, byRouter) => {
    const fields = getDefaultFields(keys.length);
    const layout = { keys: [...keys], fields, max_requests_per_router: Infinity } as RoundLayout;
    const dimension = layoutDimension(layout);
    const { shareVariance: variance } = planNoise({
      units: rhoToBudgetUnits(rho),
      sensitivity: requestNorm(layout),
      honestQuorum: rounds++ === 0 ? firstHonestRouters : honestRouters,
      dimension,
    });
    const noiseVariance = (byRouter.length * variance.numerator) / variance.denominator;
    const vectors = byRouter.map((batch) => encodeBatch(layout, batch));
    const sums = new Float64Array(dimension).map((_, i) =>
      vectors.reduce((sum, vector) => sum + vector[i], Math.round(Math.sqrt(noiseVariance) * gaussian())),
    );
    return { layout, sums, noiseVariance, vectors };
  };
}

function encodeBatch(layout: RoundLayout, batch: RequestBatch): Float64Array {
  const vector = new Float64Array(layoutDimension(layout));
  const encoded = new Float64Array(layout.fields.length);
  for (const { observation, count } of batch) {
    const index = encodeObservation(layout, observation, encoded);
    if (index >= 0) encoded.forEach((units, field) => (vector[index * encoded.length + field] += count * units));
  }
  return vector;
}
