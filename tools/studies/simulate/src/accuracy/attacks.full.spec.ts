import { sum } from '@secagg/sandbox/statistics';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { buildAttacks } from './attacks';
import { planRound } from './recommended-round';

it.each([
  ['several', 2500, 21.2],
  ['one', 100_000, 21.4],
] as const)('fills the last two knots as far as allowed with --owners %s', (owners, limit, allowances) => {
  const { layout, shareVariance } = planRound(['m'], owners, 6, unsafeSeededRandom('attacks'));
  const { slowness } = buildAttacks(layout, shareVariance).vectors;
  const knots = layout.fields.flatMap(({ name, scale }, f) => (name === 'latency_knot' ? slowness[f] / scale : []));
  // The first knot is drained by exactly one allowance.
  const allowance = -knots[0];
  const capacity = 2 * (limit + allowance) - 1;
  expect(sum(knots.slice(-2))).toBeGreaterThan(Math.min(capacity, limit + allowances * allowance));
});
