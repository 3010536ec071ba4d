import { describeOwnLimits } from '@secagg/protocol/internal/policy/describe-guarantee';
import { type ClusterPolicy } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { chooseRowLimit, readOwnLimits, warnAboutOwnLimits } from './own-limits';

function createPolicy(pairs: number, quotas = true): ClusterPolicy {
  const models = Array.from({ length: pairs }, (_, index) => `model-${index}`);
  return { layout: createSignedLayout({ pairs: { models, maxRequests: 2500, quotas } }) } as ClusterPolicy;
}

const EARLIER = { maxRequestsPerRound: 100_000 };

it('writes a limit only for a fleet without quotas', () => {
  expect(chooseRowLimit(createPolicy(84, false), {})).toEqual(EARLIER);
  expect(chooseRowLimit(createPolicy(84), {})).toEqual({});
});

describe('with the limit that an earlier join wrote', () => {
  it('states the share of each pair, and advises removing the limit', () => {
    expect(describeOwnLimits(createPolicy(84), readOwnLimits(EARLIER))).toEqual([
      expect.stringMatching(/up to 7440 .* at most 1190 /),
    ]);
    expect(warnAboutOwnLimits(createPolicy(84), EARLIER)).toEqual([
      expect.stringMatching(/maxRequestsPerRound \(100000\).* counts 1190 requests per pair instead of 2500.* remove/),
    ]);
  });

  it.each([
    ["leaves each pair the fleet's limit", createPolicy(40)],
    ['is not divided among the pairs', createPolicy(84, false)],
  ])('does not warn if it %s', (_, policy) => expect(warnAboutOwnLimits(policy, EARLIER)).toEqual([]));
});

it('states both effects of a small store', () => {
  expect(warnAboutOwnLimits(createPolicy(9), { maxObservations: 15_000 })).toEqual([
    expect.stringMatching(/maxObservations.* stores 1000 requests per pair instead of 15625, and counts 800 /),
  ]);
});
