import { type PartyId } from '@secagg/schema';
import { describeCommittee } from './committee';

it.each([
  [3, 7, 7, 'At most 1 of the 7 candidates'],
  [3, 7, 9, 'At most 3 of the 9 candidates'],
  [2, 4, 4, 'At most 1 of the 4 candidates'],
  [2, 3, 3, 'No candidate'],
  [3, 8, 8, 'No candidate'],
])('states who may stay down with %i of %i and %i candidates', (threshold, size, count, allowed) => {
  const candidates = Array.from({ length: count }, (_, i) => `router-${i}` as PartyId);
  expect(describeCommittee({ size, threshold, candidates, max_epoch_ms: 86_400_000 })).toContain(
    `${allowed} may stay down`,
  );
});
