/**
 * Runs the real protocol in one process on the given requests, including noise, encryption, voting and an audit of the
 * published result.
 */
import { epsilonToRho } from '@secagg/dp-noise';
import { RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { type PublishedResult } from '@secagg/protocol';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { type RewardObservation, type RoundConfig, signalKey } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { CheckedFleet, DELTA_INVERSE } from '../checked-fleet';

/** The limit per router and pair. The study rejects more requests per router, so this limit never binds. */
export const MAX_REQUESTS = 4096;

export interface AccuracyFleetOptions {
  /** The requests of each router. */
  readonly requests: readonly (readonly RewardObservation[])[];
  /** Replaces the default bounds of the signed layout. */
  readonly bounds?: { readonly latencyBoundSeconds: number; readonly costBoundUsdPerToken: number } | undefined;
  readonly seed?: string;
}

export interface AccuracyRound {
  readonly config: RoundConfig;
  readonly result: PublishedResult;
  /** Noisy request count per model–task pair that has requests, including withheld pairs. */
  readonly counts: ReadonlyMap<string, number>;
  /** Noise variance measured across all coordinates, divided by the variance that the published parameters imply. */
  readonly noiseRatio: number;
}

/**
 * Returns a function that runs one round with signed pairs and the input `signals`, which costs `epsilon` at
 * delta = 10^-6. It throws an error if the decrypted sums differ from the inputs.
 */
export function createAccuracyRounds(options: AccuracyFleetOptions): (epsilon: number) => AccuracyRound {
  const { requests, bounds, seed } = options;
  const listNames = (name: 'model' | 'task'): string[] => [...new Set(requests.flat().map((row) => row[name]))];
  // Proofs add no noise, so the study saves their time.
  const pairs = { models: listNames('model'), tasks: listNames('task'), maxRequests: MAX_REQUESTS, proofs: false };
  const layout = createSignedLayout({ input: 'signals', measures: ['success', 'latency', 'cost'], pairs, ...bounds });
  const checked = new CheckedFleet(seed, {
    routers: requests.length,
    committee: { size: 4, threshold: 2 },
    cluster: { privacy_units: ['request'], layout },
    policy: RECOMMENDED_FLEET_TERMS,
  });
  const used = new Set(requests.flat().map(({ model, task }) => signalKey(model, task)));
  // The vectors can be reused, because the fields never change between rounds.
  const cached: Float64Array[] = [];
  return (epsilon) => {
    const rho = epsilonToRho(epsilon, 1 / DELTA_INVERSE);
    const privacy = { unit: 'request', rho, deltaInverse: DELTA_INVERSE } as const;
    const { opened, config, vectors, sums, noiseVariance } = checked.sumAll(
      { keys: [], fields: [], maxRequestsPerRouter: MAX_REQUESTS, privacy },
      (announced, i) => (cached[i] ??= accumulate(announced, requests[i]).vector),
    );
    const noise = sums.slice();
    for (const vector of vectors) vector.forEach((units, i) => (noise[i] -= units));
    const { keys, fields } = config.layout;
    const samples = fields.findIndex((field) => field.name === 'samples');
    const counts = keys.map((key, k) => [key, sums[k * fields.length + samples] / fields[samples].scale] as const);
    return {
      config,
      result: publishedResult(opened),
      counts: new Map(counts.filter(([key]) => used.has(key))),
      noiseRatio: noise.reduce((sum, units) => sum + units ** 2, 0) / noise.length / noiseVariance,
    };
  };
}
