import { UnsafeDraw } from '@secagg/test-support/random';
import { buildWatchKeys } from '../signal/watch-keys';
import { type DrawnRow, selectRows, trimLargest } from './select-rows';

const [WATCHED] = buildWatchKeys(['a', 'b']);
const limitPairs = (limit: number) => ({ max_requests_per_router: 10_000, max_requests_per_pair: limit });
const listIds = (rows: readonly DrawnRow[]): number[] => rows.map(({ id }) => id).sort((a, b) => a - b);

const createRows = (random: UnsafeDraw): DrawnRow[] =>
  Array.from({ length: 24 }, (_, id) => {
    const key = random.pick(['a:t', 'a:t', 'a:t', 'b:t', 'b:t', 'c:t', 'd:t', WATCHED]);
    const priority = key === WATCHED ? 2 : Number(random.chance(0.2));
    return { id, key, requester: random.pick([null, ...'uvwxyz']), draw: random.below(30) - priority * 2 ** 32 };
  });

/** Sorts the rows by their places, as the privacy analysis defines them. */
function sortByPlace(rows: readonly DrawnRow[]): DrawnRow[] {
  const getKind = ({ draw }: DrawnRow): number => Math.floor(draw / 2 ** 32);
  const getRank = (row: DrawnRow): number =>
    rows.filter(({ key, draw, id }) => key === row.key && (draw - row.draw || id - row.id) < 0).length;
  return [...rows].sort((a, b) => getKind(a) - getKind(b) || getRank(a) - getRank(b) || (a.key < b.key ? -1 : 1));
}

it('retains the first places, for every total', () => {
  const random = new UnsafeDraw('places');
  for (let repetition = 0; repetition < 50; repetition++) {
    const rows = createRows(random);
    const sorted = sortByPlace(rows);
    for (let total = 0; total <= rows.length; total++)
      expect(listIds(trimLargest(rows, total))).toEqual(listIds(sorted.slice(0, total)));
  }
});

it.each([
  [2, undefined],
  [4, 2],
])('changes up to %i rows with the requester limit %s', (expected, requestsPerRequester) => {
  const random = new UnsafeDraw('neighbours');
  let maxChanges = 0;
  for (let repetition = 0; repetition < 300; repetition++) {
    const rows = createRows(random);
    const layout = limitPairs(1 + random.below(6));
    const limits = { maxRequests: 1 + random.below(20), requestsPerRequester };
    const all = selectRows(layout, rows, limits).selected;
    for (const removed of rows) {
      const others = rows.filter((row) => row !== removed);
      const { selected } = selectRows(layout, others, limits);
      maxChanges = Math.max(maxChanges, 2 * new Set([...all, ...selected]).size - all.length - selected.length);
    }
  }
  expect(maxChanges).toBe(expected);
});

it('limits a watched pair to 200 comparisons', () => {
  const rows = Array.from({ length: 300 }, (_, id) => ({ id, key: WATCHED, draw: id - 2 ** 33 }));
  expect(selectRows(limitPairs(5), rows, { maxRequests: 1000 }).selected).toEqual(rows.slice(0, 200));
});
