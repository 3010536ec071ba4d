import { chooseQuota, fitsQuotas, limitQuota } from './quotas';
import { createSignedLayout } from './signed-layout';
import { findPairQuota, signedPairsSchema, WATCHED_PAIR_QUOTA } from './signed-pairs';

const listModels = (length: number): string[] => Array.from({ length }, (_, i) => `m${1000 + i}`);

it.each([
  [12, 2500, 12_500],
  [84, 2500, 5952],
  [512, 2500, 2500],
  [1, 100, 800],
  [1000, 100, 800],
  [12, 100_000, 100_000],
])('gives %i pairs with a limit of %i the quota %i', (pairs, limit, quota) => {
  expect(chooseQuota(pairs, limit)).toBe(quota);
});

describe.each([
  [512, 2500],
  [1600, 1],
  [12, 100_000],
  [1, 1_000_000],
])('with at most %i pairs for a limit of %i', (pairs, maxRequests) => {
  const sign = (count: number) =>
    createSignedLayout({ pairs: { models: listModels(count), maxRequests, quotas: true } });

  it('signs a quota', () => {
    expect(fitsQuotas(pairs, maxRequests)).toBe(true);
    expect(sign(pairs).pairs?.quota).toBe(chooseQuota(pairs, maxRequests));
  });

  it('rejects one more pair', () => {
    expect(fitsQuotas(pairs + 1, maxRequests)).toBe(false);
    expect(() => sign(pairs + 1)).toThrow('invalid quota: times the number of pairs must not exceed 1280000');
  });
});

describe('the signed field', () => {
  const pairs = { models: ['a', 'b'], tasks: ['code', 'general'], max_requests: 100, proofs: true };

  it.each([
    [{ quota: 800 }, true],
    [{ quota: 799 }, false],
    [{ quota: 800.5 }, false],
    [{ quota: true }, false],
    [{ quota: 320_000 }, true],
    [{ quota: 320_001 }, false],
    [{ quota: 2500, max_requests: 2500 }, true],
    [{ quota: 2499, max_requests: 2500 }, false],
  ])('with %j is valid: %s', (change, isValid) => {
    expect(signedPairsSchema.safeParse({ ...pairs, ...change }).success).toBe(isValid);
  });

  it('is absent unless the options select quotas', () => {
    for (const quotas of [undefined, false])
      expect(createSignedLayout({ pairs: { models: ['a'], maxRequests: 1, quotas } }).pairs).not.toHaveProperty(
        'quota',
      );
    expect(findPairQuota(pairs)).toBeUndefined();
  });

  it('counts the general task among the pairs', () => {
    const options = { models: listModels(42), tasks: ['code'], maxRequests: 2500, quotas: true };
    const signed = createSignedLayout({ pairs: options }).pairs;
    expect(findPairQuota(signed)).toEqual({ places: 7440, quota: 5952, requests: 2500 });
  });
});

describe("a node's own limits", () => {
  const signed = { pairs: 12, quota: 12_500, requests: 2500 };

  it.each([
    [{}, 15_625, 12_500, 2500],
    [{ maxObservations: 1e8, maxRequestsPerRound: 100_000 }, 15_625, 12_500, 2500],
    [{ maxObservations: 200_000 }, 10_256, 8204, 2500],
    [{ maxObservations: 20_000 }, 1025, 820, 820],
    [{ maxRequestsPerRound: 1000 }, 15_625, 12_500, 83],
    [{ maxObservations: 1, maxRequestsPerRound: 1 }, 1, 1, 1],
  ])('divide %j into %i places, %i rows and %i requests', (own, places, quota, requests) => {
    expect(limitQuota(signed, own)).toEqual({ places, quota, requests });
  });

  it('retain the signed quota if they are absent', () => {
    for (let quota = 800; quota < 900; quota++) expect(limitQuota({ ...signed, quota }).quota).toBe(quota);
  });
});

it('gives a watched pair 1,000 places for its 200 rows', () => {
  expect(WATCHED_PAIR_QUOTA).toEqual({ places: 1000, quota: 800, requests: 200 });
});
