/** Records which pairs of modes a plan cannot have, and the field that the error names. */
import { createClusterHash } from '@secagg/schema';
import { cluster as planSchema } from './cluster-config';

const BASE = {
  cluster: createClusterHash('eu', 'a-salt-for-tests-only'),
  models: ['m'],
  privacy: { epsilon: 1 },
  minParticipantsPerGroup: 4,
  maxParticipants: 100,
};
const MODES = Object.entries<object>({
  vectors: { models: undefined, vector: { length: 8, l2Bound: 1 } },
  watch: { watch: { models: ['m', 'n'] } },
});

it('rejects only the combinations that earlier releases reject', () => {
  const rejected = MODES.flatMap(([name, first], index) =>
    MODES.slice(index).flatMap(([otherName, second]) => {
      const { error } = planSchema.safeParse({ ...BASE, ...first, ...second });
      return error ? `${name} + ${otherName}: ${error.issues[0].path.join('.')}` : [];
    }),
  );
  expect(rejected).toEqual(['vectors + watch: watch']);
});
