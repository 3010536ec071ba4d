import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { findRoundLimits } from './round-limits';

interface Row {
  readonly pair: number;
  readonly requester: number;
}

const KINDS: readonly Row[] = [0, 1].flatMap((pair) => [0, 1, 2].map((requester) => ({ pair, requester })));
const QUOTA = 2;

function takeFirst(rows: readonly Row[], group: keyof Row, limit: number): Row[] {
  return rows.filter(
    (row, index) => rows.slice(0, index).filter((other) => other[group] === row[group]).length < limit,
  );
}

/** Models a round with quotas. The rows are in the order of their draws, and each requester may have one. */
const select = (rows: readonly Row[]): Row[] => takeFirst(takeFirst(rows, 'pair', QUOTA), 'requester', 1);

/** An addition, a removal and an exchange within one pair each have at most the length 1, and pairs are orthogonal. */
function getSquaredDistance(first: readonly Row[], second: readonly Row[]): number {
  const countMissing = (pair: number, from: readonly Row[], to: readonly Row[]): number =>
    from.filter((row) => row.pair === pair && !to.includes(row)).length;
  const steps = [0, 1].map((pair) => Math.max(countMissing(pair, first, second), countMissing(pair, second, first)));
  return steps[0] ** 2 + steps[1] ** 2;
}

const listHistories = (length: number): Row[][] =>
  length === 0 ? [[]] : listHistories(length - 1).flatMap((rows) => KINDS.map((kind) => [...rows, { ...kind }]));

it("covers the worst case of a requester's limit with quotas", () => {
  let worst = 0;
  for (const rows of listHistories(5))
    for (const removed of rows)
      worst = Math.max(worst, getSquaredDistance(select(rows), select(rows.filter((row) => row !== removed))));
  const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 10, quotas: true } });
  expect(worst).toBe(5);
  expect(findRoundLimits(layout, 'spare', true).factor).toBeGreaterThanOrEqual(worst);
});
