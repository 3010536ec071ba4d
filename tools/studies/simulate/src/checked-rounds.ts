/** Sums the routers' requests with the real protocol. */
import { RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { type RunRound } from './quality/drawn-rounds';
import { getRho, planSignedLayout, type StudyTerms } from './quality/signed-terms';
import { CheckedFleet, DELTA_INVERSE } from './checked-fleet';

/**
 * Every router takes part, and the noise allows for one colluder. The returned function throws an error if the
 * decrypted sums differ from the inputs and noise.
 */
export function createCheckedRounds(terms: StudyTerms, seed: string | undefined): RunRound {
  const privacy = { unit: 'request', rho: getRho(terms.epsilon), deltaInverse: DELTA_INVERSE } as const;
  const createFleet = (keys: readonly string[]): CheckedFleet =>
    new CheckedFleet(seed && `${seed} ${keys.length}`, {
      routers: terms.routers,
      committee: { size: 4, threshold: 2 },
      policy: RECOMMENDED_FLEET_TERMS,
      cluster: { privacy_units: ['request'], layout: planSignedLayout(keys, terms) },
    });
  let current: { readonly catalogue: string; readonly fleet: CheckedFleet } | undefined;
  return (keys, byRouter) => {
    // The policy signs the catalogue, so a new model needs other documents.
    if (current?.catalogue !== keys.join()) current = { catalogue: keys.join(), fleet: createFleet(keys) };
    // The signed layout replaces the fields and the limit.
    const round = current.fleet.sumAll({ keys, fields: [], maxRequestsPerRouter: 1, privacy }, (layout, i) => {
      const rows = byRouter[i].flatMap(({ observation, count }) => Array.from({ length: count }, () => observation));
      return accumulate(layout, rows).vector;
    });
    return { ...round, layout: round.config.layout };
  };
}
