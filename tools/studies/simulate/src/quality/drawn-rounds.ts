/** Sums the routers' requests as a round does, but draws the noise directly instead of running the protocol. */
import { planNoise, rhoToBudgetUnits } from '@secagg/dp-noise';
import { createSignedRoundLayout } from '@secagg/fixtures/noisy-round';
import { openSums } from '@secagg/protocol/internal/local/round-model';
import { type RoundLayout } from '@secagg/schema';
import { encodeObservation } from '@secagg/schema/internal/layout/encode';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { limitPresence } from '@secagg/schema/internal/layout/presence';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { sumPairLimits } from '@secagg/schema/internal/layout/signed-pairs';
import { gaussianFrom, type Uniform } from '@secagg/test-support/random';
import { limitBatch } from './limit-batch';
import { type RequestBatch } from './request-batch';
import { getRho, planSignedLayout, type StudyTerms } from './signed-terms';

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

export interface NoisePlan extends StudyTerms {
  /** The minimum number of participants, less the assumed colluders. Their noise alone must hide a request. */
  readonly honestRouters: number;
  /** The same for the first round, before the coordinator adapts the minimum to the size of the fleet. */
  readonly firstHonestRouters?: number;
  /** True if an attacker controls the whole sum, so that the signed limits do not bind the last batch. */
  readonly isForged?: boolean;
}

export function createDrawnRounds(plan: NoisePlan, random: Uniform): RunRound {
  const { epsilon, honestRouters, firstHonestRouters = honestRouters, isForged = false } = plan;
  let rounds = 0;
  const gaussian = gaussianFrom(random);
  return (keys, byRouter) => {
    const layout = createRoundLayout(keys, plan);
    const dimension = layoutDimension(layout);
    const { shareVariance: variance } = planNoise({
      units: rhoToBudgetUnits(getRho(epsilon)),
      sensitivity: requestNorm(layout),
      honestQuorum: rounds++ === 0 ? firstHonestRouters : honestRouters,
      dimension,
    });
    const noiseVariance = (byRouter.length * variance.numerator) / variance.denominator;
    const vectors = byRouter.map((batch, i) => {
      if (isForged && i === byRouter.length - 1) return encodeBatch(layout, batch);
      const vector = encodeBatch(layout, limitBatch(layout, batch));
      limitPresence(layout, vector);
      return vector;
    });
    const sums = new Float64Array(dimension).map(() => Math.round(Math.sqrt(noiseVariance) * gaussian()));
    for (const vector of vectors) for (let i = 0; i < dimension; i++) sums[i] += vector[i];
    const privacy = { noise_variance_numerator: variance.numerator, noise_variance_denominator: variance.denominator };
    const { source } = openSums({ layout, privacy, routers: byRouter.length }, sums);
    return { layout, sums: Float64Array.from(source.sums), noiseVariance, vectors };
  };
}

function createRoundLayout(keys: readonly string[], terms: StudyTerms): RoundLayout {
  const signed = planSignedLayout(keys, terms);
  const limit = signed.pairs?.max_requests as number;
  return {
    ...createSignedRoundLayout(keys, signed),
    max_requests_per_pair: limit,
    max_requests_per_router: sumPairLimits(keys, limit),
    pair_minimum: signed.pairs?.minimum,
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
