import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { buildSampledFields } from '@secagg/schema/internal/stored-rounds/sampled-fields';
import { type Changes, createRound } from '../../test/support/altered-announcement';

const policy = { protocol_versions: [1, 2, 3, 4] };
const terms = { maxRequestsPerRouter: 1, privacy: { rho: 0.001 } };
const sample = (changes: Changes = {}): Changes => ({
  ...changes,
  policy,
  privacy: { sampling_ppm: 100_000, ...changes.privacy },
});

describe('a sampled announcement', () => {
  const round = createRound({}, terms);
  // With a smaller budget, the best Rényi order is above 12, which the charge of a sampled round does not cover.
  const minUnits = Math.ceil((-Math.log(12e-6) / 11 ** 2) * 2 ** 40);

  it.each<[string, (excess: number) => Changes]>([
    ['delta of at most', (excess) => ({ privacy: { delta_inverse: 1e6 - excess }, cluster: { min_delta_inverse: 2 } })],
    ['window is too small', (excess) => ({ cluster: { budget_rho_units: minUnits - excess } })],
  ])('verifies up to the bound "%s"', (problem, change) => {
    expect(round.verify(sample(change(0))).config.v).toBe(2);
    expect(() => round.verify(sample(change(1)))).toThrow(problem);
  });

  it('is declined by a router, although it verifies', () => {
    expect(round.checkAsRouter({ policy }).config.v).toBe(1);
    expect(() => round.checkAsRouter(sample())).toThrow('routers do not contribute to sampled rounds');
  });

  it('does not verify with signed pairs', () => {
    const layout = createSignedLayout({ input: 'signals', pairs: { models: ['a'], maxRequests: 100, proofs: false } });
    const { verify } = createRound({ privacy_units: ['request'], layout }, { ...terms, keys: ['a:general'] });
    expect(() => verify(sample({ layout: { fields: buildSampledFields(layout) } }))).toThrow(
      'cannot have signed pairs',
    );
  });
});
