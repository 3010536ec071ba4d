/** Helpers for tests that use the observation tables directly. */
import { type ClaimOutcome } from '../../src/store/observations/claims/claims';
import { type ObservationTables } from '../../src/store/observations/observation-tables';

/** Reads the waiting observations of these keys, in the order of arrival. */
export const readWaiting = (store: ObservationTables, keys: readonly string[]) => [
  ...store.observations.read(store.observations.waiting.ready(keys).map(({ id }) => id)),
];

/** Claims the waiting observations of these keys for a round, up to the id `until`. */
export function claim(store: ObservationTables, roundKey: string, keys: readonly string[], until?: number): void {
  const range = store.claims.findUnclaimedRange();
  store.claims.put({ roundKey, observations: 0 }, { ...range, until: until ?? range.until, keys });
  while (!store.claims.assignNextChunk());
}

export function settleClaim(store: ObservationTables, roundKey: string, outcome: ClaimOutcome): void {
  while (!store.claims.settleNextChunk(roundKey, outcome));
}
