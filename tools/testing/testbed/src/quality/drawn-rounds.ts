/** Sums the routers' requests as a round does, but draws the noise directly instead of running the protocol. */
import { epsilonToRho, planNoise, rhoToBudgetUnits } from '@secagg/dp-noise';
import {
  accumulate,
  DEFAULT_ROUND_PLAN,
  defaultFields,
  layoutDimension,
  requestNorm,
  type RewardObservation,
  type RoundLayout,
  unitsPerRequest,
} from '@secagg/schema';
import { gaussianFrom, type Uniform } from '../random';

export interface RoundSums {
  readonly layout: Pick<RoundLayout, 'keys' | 'fields'>;
  readonly sums: Float64Array;
  /** The variance of the noise on each coordinate. */
  readonly noiseVariance: number;
  /** Each router's input without noise. */
  readonly vectors: readonly (Float64Array | undefined)[];
}

/** @param keys the catalogue, sorted */
export type RunRound = (keys: readonly string[], byRouter: readonly (readonly RewardObservation[])[]) => RoundSums;

export interface NoisePlan {
  /** The cost of a round at delta 10^-6. */
  readonly epsilon: number;
  /** The minimum number of participants, less the assumed colluders. Their noise alone must hide a request. */
  readonly honestRouters: number;
}

export const getRho = (epsilon: number): number => epsilonToRho(epsilon, 1e-6);

/** Returns the fields that the coordinator derives from the configuration of `secagg fleet init`. */
export const getDefaultFields = (keys: number): RoundLayout['fields'] =>
  defaultFields({ unitsPerRequest: unitsPerRequest(keys), ...DEFAULT_ROUND_PLAN.fields });

export function createDrawnRounds({ epsilon, honestRouters }: NoisePlan, random: Uniform): RunRound {
  const gaussian = gaussianFrom(random);
  return (keys, byRouter) => {
    const fields = getDefaultFields(keys.length);
    const layout = { keys: [...keys], fields, max_requests_per_router: Infinity } as RoundLayout;
    const dimension = layoutDimension(layout);
    const units = rhoToBudgetUnits(getRho(epsilon));
    const { shareVariance: variance } = planNoise({
      units,
      sensitivity: requestNorm(layout),
      honestQuorum: honestRouters,
      dimension,
    });
    const noiseVariance = (byRouter.length * variance.numerator) / variance.denominator;
    const vectors = byRouter.map((observations) => accumulate(layout, observations).vector);
    const sums = new Float64Array(dimension).map((_, i) =>
      vectors.reduce((sum, vector) => sum + vector[i], Math.round(Math.sqrt(noiseVariance) * gaussian())),
    );
    return { layout, sums, noiseVariance, vectors };
  };
}
