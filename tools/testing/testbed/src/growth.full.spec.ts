import { growth } from './growth';

const samples = (heap: (round: number) => number, disk: (round: number) => number) =>
  Array.from({ length: 40 }, (_, round) => ({ heap: heap(round), disk: disk(round) }));

describe('growth', () => {
  it('ignores values that level off or oscillate', () => {
    expect(
      growth(
        samples(
          (round) => 100 + Math.min(round, 8),
          (round) => 500 + 100 * (round % 3),
        ),
      ),
    ).toEqual([]);
  });

  it('ignores a single low outlier', () => {
    const rows = samples(
      (round) => (round === 12 ? 37 : 90 + 7 * (round % 5)),
      () => 100,
    );
    expect(growth(rows)).toEqual([]);
  });

  it('reports a steadily growing value', () => {
    expect(
      growth(
        samples(
          () => 100,
          (round) => 500 + 50 * round,
        ),
      ),
    ).toEqual(['disk grew from 1225 in the second quarter to 2225 in the last']);
  });

  it('ignores small absolute increases within the tolerance', () => {
    const rows = samples(
      (round) => 1 + Math.floor(round / 10),
      () => 100,
    );
    expect(growth(rows, 10)).toEqual([]);
    expect(growth(rows)).toHaveLength(1);
  });
});
