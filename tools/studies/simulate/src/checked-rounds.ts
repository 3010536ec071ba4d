/** Sums the routers' requests with the real protocol. */
import { noiseVariance } from '@secagg/protocol';
import { accumulate } from '@secagg/schema';
import { getDefaultFields, type RunRound } from '@secagg/sandbox/quality/drawn-rounds';
import { CheckedFleet, DELTA_INVERSE } from './checked-fleet';

export interface CheckedRoundsOptions {
  /** Every router takes part in every round, and the noise is calibrated for that. */
  readonly routers: number;
  readonly maxRequests: number;
  /** Sets the noise, as the zCDP cost of an ordinary round. */
  readonly rho: number;
  readonly seed?: string | undefined;
}

/** The returned function throws an error if the decrypted sums differ from the inputs and noise. */
export function createCheckedRounds({ routers, maxRequests, rho, seed }: CheckedRoundsOptions): RunRound {
  const checked = new CheckedFleet(seed, { routers, committee: { size: 4, threshold: 2 } });
  return (keys, byRouter) => {
    const announced = checked.announce({
      keys,
      fields: getDefaultFields(keys.length),
      maxRequestsPerRouter: maxRequests,
      minParticipantsPerGroup: routers,
      maxParticipants: routers,
      groups: 1,
      privacy: { unit: 'request', rho, deltaInverse: DELTA_INVERSE },
    });
    const { layout } = announced.config;
    const vectors = byRouter.map((batch) => {
      const observations = batch.flatMap(({ observation, count }) => Array.from({ length: count }, () => observation));
      return accumulate(layout, observations).vector;
    });
    const sums = checked.runRound(announced, { vectorOf: (i) => vectors[i].slice() }).sums[0].values;
    checked.forget(announced.key);
    return { layout, sums, noiseVariance: noiseVariance(announced.config, routers), vectors };
  };
}
