/**
 * Runs the real protocol in one process on the given requests, including noise, encryption, voting and an audit of the
 * published result.
 */
import { clipToL2Ball, epsilonToRho } from '@secagg/dp-noise';
import { type PublishedResult } from '@secagg/protocol';
import { publishedResult } from '@secagg/protocol/internal';
import { type FieldOptions, type FieldSpec, type RewardObservation, type RoundConfig, signalKey } from '@secagg/schema';
import { accumulate, defaultFields, requestNorm } from '@secagg/schema/internal';
import { CheckedFleet, DELTA_INVERSE } from '../checked-fleet';

/** Maximum requests per router per round. The actual number is unknown when the layout is chosen. */
export const MAX_REQUESTS = 4096;

export interface AccuracyFleetOptions {
  readonly unit: 'request' | 'router';
  /** Requests per router, for one copy of the fleet. */
  readonly requests: readonly (readonly RewardObservation[])[];
  /** Number of routers that see each list of requests. */
  readonly copies: number;
  /** The cost field is always included. */
  readonly fields: FieldOptions;
  readonly expectedRequests: number;
  readonly seed?: string;
}

export interface AccuracyRound {
  readonly config: RoundConfig;
  readonly result: PublishedResult;
  /** Noisy request count per model–task pair, including withheld pairs. */
  readonly counts: ReadonlyMap<string, number>;
  /** Noise variance measured across all coordinates, divided by the variance that the published parameters imply. */
  readonly noiseRatio: number;
  readonly clippedRouters: number;
}

/**
 * Returns a function that runs one round that costs `epsilon` at delta = 10^-6. It throws an error if the decrypted
 * sums differ from the inputs.
 */
export function createAccuracyRounds(options: AccuracyFleetOptions): (epsilon: number) => AccuracyRound {
  const { unit, requests, copies, seed } = options;
  const checked = new CheckedFleet(seed, {
    routers: requests.length * copies,
    committee: { size: 4, threshold: 2 },
    limits: { privacyUnit: unit },
  });
  const keys = [...new Set(requests.flat().map(({ model, task }) => signalKey(model, task)))].sort();
  const fields = defaultFields({ ...options.fields, cost: true });
  const clip = unit === 'router' && { routerClipNorm: routerClipNorm(fields, keys.length, options.expectedRequests) };
  // The vectors of one copy of the fleet can be reused, because the fields never change between rounds.
  const cached: Float64Array[] = [];
  return (epsilon) => {
    const privacy = { unit, rho: epsilonToRho(epsilon, 1 / DELTA_INVERSE), deltaInverse: DELTA_INVERSE, ...clip };
    const { opened, config, vectors, sums, noiseVariance } = checked.sumAll(
      { keys, fields, maxRequestsPerRouter: MAX_REQUESTS, privacy },
      (layout, i) => (cached[i % requests.length] ??= accumulate(layout, requests[i % requests.length]).vector),
    );
    const noise = sums.slice();
    let clippedRouters = 0;
    for (const vector of vectors) {
      const sent = vector.slice();
      if (clip && clipToL2Ball(sent, config.privacy.clip_norm)) clippedRouters++;
      sent.forEach((units, i) => (noise[i] -= units));
    }
    const announced = config.layout.fields;
    const samples = announced.findIndex((field) => field.name === 'samples');
    return {
      config,
      result: publishedResult(opened),
      counts: new Map(keys.map((name, k) => [name, sums[k * announced.length + samples] / announced[samples].scale])),
      noiseRatio: noise.reduce((sum, units) => sum + units ** 2, 0) / noise.length / noiseVariance,
      clippedRouters,
    };
  };
}

/** Safety factor for traffic that is unevenly distributed over the catalogue. */
const UNEVENNESS = 1.5;

/**
 * Computes the clipping norm C, in layout units, for routers that are expected to send R requests per round over a
 * catalogue of K model–task pairs.
 *
 * With evenly distributed traffic, each pair gets R/K requests of norm at most `requestNorm`, so the vector's norm is
 * at most requestNorm * R/K * sqrt(K). Real traffic favours some pairs, which lengthens the vector, but requests do not
 * all point in the same direction, which shortens it. `UNEVENNESS` covers the difference. R and K come from the plan
 * and the catalogue, because a C derived from the data would itself need privacy protection.
 */
export function routerClipNorm(fields: readonly FieldSpec[], keys: number, expectedRequests: number): number {
  return Math.ceil((UNEVENNESS * requestNorm({ fields }) * expectedRequests) / Math.sqrt(keys));
}
