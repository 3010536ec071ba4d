import { recommendCommittee } from '../core/fleet/recommended-terms';
import { recommendTerms } from './recommend-terms';

describe('recommendTerms', () => {
  it.each([
    { nodes: 3, size: 3, threshold: 2, colluders: 1, minParticipants: 3 },
    { nodes: 4, size: 4, threshold: 2, colluders: 1, minParticipants: 3 },
    { nodes: 5, size: 4, threshold: 2, colluders: 2, minParticipants: 4 },
    { nodes: 6, size: 4, threshold: 2, colluders: 2, minParticipants: 5 },
    { nodes: 19, size: 4, threshold: 2, colluders: 2, minParticipants: 15 },
    { nodes: 20, size: 7, threshold: 3, colluders: 3, minParticipants: 15 },
  ])('sizes the committee and the quorum for $nodes nodes', ({ nodes, size, threshold, ...quorum }) => {
    expect(recommendTerms({ owners: 'several', nodes })).toMatchObject({ committee: { size, threshold }, ...quorum });
  });

  it('limits each pair by the number of owners', () => {
    expect(recommendTerms({ owners: 'one', nodes: 6 }).pairs).toEqual({
      countsClipping: true,
      maxRequests: 100_000,
      proofs: true,
      quotas: true,
    });
    expect(recommendTerms({ owners: 'several', nodes: 6 }).pairs).toEqual({
      countsClipping: true,
      maxRequests: 2500,
      maxScores: 250,
      proofs: true,
      quotas: true,
    });
  });

  it.each([
    [{ pairs: 12 }, 100_000],
    [{ pairs: 13 }, 98_461],
    [{ pairs: 13, quotas: false }, 100_000],
    [{ pairs: 13, requestsPerPair: 7 }, 7],
  ])('gives one owner with %j the limit %d', (choices, limit) => {
    expect(recommendTerms({ owners: 'one', nodes: 6, ...choices }).pairs.maxRequests).toBe(limit);
  });

  it.each([
    [undefined, ['speed', 5]],
    ['signals', ['cost', 4]],
  ] as const)('lists the measures and the round versions for the input %s', (input, last) => {
    const { measures, policy } = recommendTerms({ owners: 'one', nodes: 6, input });
    expect([measures.at(-1), policy.protocol_versions.at(-1)]).toEqual(last);
  });

  it('retains explicit choices, and derives the other terms from them', () => {
    const choices = { threshold: 4, otherColluders: 0, requestsPerPair: 7, proofs: false, epsilon: 2 };
    expect(recommendTerms({ owners: 'several', nodes: 12, ...choices })).toMatchObject({
      committee: { size: 10, threshold: 4 },
      colluders: 3,
      baseMinimum: 6,
      pairs: { maxRequests: 7, proofs: false },
      epsilon: 2,
    });
  });

  it('raises a chosen minimum to three quarters only with periods', () => {
    const choices = { owners: 'several', nodes: 40, minParticipants: 8 } as const;
    expect(recommendTerms(choices).minParticipants).toBe(30);
    expect(recommendTerms({ ...choices, periods: false }).minParticipants).toBe(8);
    expect(recommendTerms({ ...choices, minParticipants: 'all' }).minParticipants).toBe(40);
  });
});

describe('recommendCommittee', () => {
  it('needs owners and seven seats for the larger committee', () => {
    expect(recommendCommittee({ nodes: 20 })).toEqual({ size: 4, threshold: 2 });
    expect(recommendCommittee({ owners: 'one', nodes: 20, candidates: 6 })).toEqual({ size: 4, threshold: 2 });
    expect(recommendCommittee({ owners: 'one', nodes: 20, committeeSize: 5 })).toEqual({ size: 5, threshold: 2 });
  });
});

it.each([
  [{ nodes: 3 }, 3],
  [{ nodes: 20 }, 4],
  [{ nodes: 6, threshold: 1 }, 3],
  [{ nodes: 2 }, undefined],
  [{ nodes: 6, proofs: false }, undefined],
  [{ nodes: 6, owners: 'one' as const }, undefined],
])('recommends a minimum of routers per pair for %j', (choices, expected) => {
  expect(recommendTerms({ owners: 'several', ...choices }).routersPerPair).toBe(expected);
});
