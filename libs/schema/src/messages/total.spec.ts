import { encodeCanonical } from '../codec/canonical-cbor';
import { defaultFields } from '../stored-rounds/unsigned-fields';
import { createClusterHash } from '../signal/cluster-hash';
import { totalMessage } from './total';

const round = {
  fleet: 'east',
  cluster: createClusterHash('east', 'a-salt'),
  round: 1,
  decision_hash: new Uint8Array(32),
  participants: 1,
  noise_variance_numerator: 0,
  noise_variance_denominator: 1,
};
const bodyWith = (sums: unknown[]) =>
  encodeCanonical({
    ...{ v: 1, parent: 'parent', closed_ms: 1, keys: ['m:t'], fields: defaultFields(), rounds: [round] },
    sums,
  });

// Validating millions of sums individually would let an unauthenticated sender keep the reader busy.
it.each([[['1', 1, 1]], [[1, null, 1]]])('rejects the sums %j with a single error', (sums) => {
  expect(() => totalMessage.decode(bodyWith(sums))).toThrow('total.sums: must be integers');
});
