/** Sums the routers' requests with the real protocol. */
import { accumulate } from '@secagg/schema/internal';
import { getDefaultFields, type RunRound } from './quality/drawn-rounds';
import { CheckedFleet, DELTA_INVERSE } from './checked-fleet';

export interface CheckedRoundsOptions {
  readonly routers: number;
  readonly maxRequests: number;
  /** Sets the noise, as the zCDP cost of an ordinary round. */
  readonly rho: number;
  readonly seed?: string | undefined;
}

/** The returned function throws an error if the decrypted sums differ from the inputs and noise. */
export function createCheckedRounds({ routers, maxRequests, rho, seed }: CheckedRoundsOptions): RunRound {
  const checked = new CheckedFleet(seed, { routers, committee: { size: 4, threshold: 2 } });
  const privacy = { unit: 'request', rho, deltaInverse: DELTA_INVERSE } as const;
  return (keys, byRouter) => {
    const plan = { keys, fields: getDefaultFields(keys.length), maxRequestsPerRouter: maxRequests, privacy };
    const round = checked.sumAll(plan, (layout, i) => {
      const rows = byRouter[i].flatMap(({ observation, count }) => Array.from({ length: count }, () => observation));
      return accumulate(layout, rows).vector;
    });
    return { ...round, layout: round.config.layout };
  };
}
