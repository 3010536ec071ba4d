import { findGrowth } from './soak';

type Series = (round: number) => number;

const getBacklog: Series = (round) => (round < 150 ? 29 : 47);

const check = (getSurplus: Series, getClaims: Series = () => 0) =>
  findGrowth(
    Array.from({ length: 200 }, (_, round) => ({
      epoch: 1,
      heap_mb: 100,
      descriptors: 50,
      disk_kb: {},
      start_kb: {},
      rows: {
        'router-nodes: observation': getBacklog(round) + getSurplus(round),
        'router-nodes: claim': getClaims(round),
      },
      backlog: getBacklog(round),
    })),
  );

describe('when the backlog is largest in the last quarter', () => {
  it('accepts observations that await publication', () => expect(check(() => 0)).toEqual([]));

  it('accepts rounds that are settled late', () => expect(check((round) => (round % 5 === 4 ? 60 : 0))).toEqual([]));

  it('reports a single leaked observation', () =>
    expect(check(() => 1)).toEqual([expect.stringContaining('exceeded the backlog by 1 ')]));

  it('reports growth in another table', () =>
    expect(
      check(
        () => 0,
        (round) => round,
      ),
    ).toEqual([expect.stringContaining('claim grew')]));
});
