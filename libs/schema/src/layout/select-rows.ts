/**
 * Selects the rows that a router counts under a limit per pair (docs/design/annex.md, "A limit per pair").
 * Each pair is a bottom-k sample (Cohen and Kaplan, "Summarizing data using bottom-k sketches", PODC 2007).
 *
 * Equally large pairs give way in the order of their names, because comparing their draws would make the size of a
 * sample depend on the draws.
 */
import { compareKeys } from '../signal/key';
import { getPairLimit } from './signed-pairs';

/** Everything that the selection may know about a request. It has none of the request's values. */
export interface DrawnRow {
  /** Orders rows with equal draws. */
  readonly id: number;
  readonly key: string;
  readonly requester?: string | null;
  /** A secret random number below 2^32. It is lowered by 2^32 for a trial row, and by 2^33 for a comparison. */
  readonly draw: number;
}

interface NodeLimits {
  /** The node's own limit across all pairs. */
  readonly maxRequests: number;
  readonly requestsPerRequester?: number | undefined;
}

/** The exclusive upper bounds on the draws of comparisons, trial rows and ordinary rows. */
const PRIORITY_BOUNDS = [-(2 ** 32), 0, Infinity];

const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);

export function groupRows<Row, Name>(rows: readonly Row[], getName: (row: Row) => Name): [Name, Row[]][] {
  const groups = new Map<Name, Row[]>();
  for (const row of rows) {
    const name = getName(row);
    const group = groups.get(name);
    if (group) group.push(row);
    else groups.set(name, [row]);
  }
  return [...groups];
}

export function selectLowest<Row extends Pick<DrawnRow, 'id' | 'draw'>>(
  rows: readonly Row[],
  count: number,
): readonly Row[] {
  if (rows.length <= count) return rows;
  // Sorting a typed array is much faster than sorting the rows with a comparator.
  const cutoff = new Float64Array(rows.map(({ draw }) => draw)).sort()[count];
  const lower = rows.filter(({ draw }) => draw < cutoff);
  const tied = rows.filter(({ draw }) => draw === cutoff).sort((a, b) => a.id - b.id);
  return lower.concat(tied.slice(0, count - lower.length));
}

/** Raises the smallest shares towards their demands until they add up to `total`. Earlier shares win a tie. */
function raiseShares(shares: readonly number[], demands: readonly number[], total: number): number[] {
  const raiseTo = (level: number): number[] => shares.map((share, i) => Math.max(share, Math.min(level, demands[i])));
  let level = 0;
  let tooHigh = total + 1;
  while (tooHigh - level > 1) {
    const middle = Math.floor((level + tooHigh) / 2);
    if (sum(raiseTo(middle)) <= total) level = middle;
    else tooHigh = middle;
  }
  const raised = raiseTo(level);
  let remainder = total - sum(raised);
  return raised.map((share, i) => (share === level && demands[i] > level && remainder-- > 0 ? share + 1 : share));
}

/** Returns the number of rows that {@link trimLargest} retains in each bucket, if all rows are ordinary. */
export const shareRows = (demands: readonly number[], total: number): number[] =>
  raiseShares(
    demands.map(() => 0),
    demands,
    total,
  );

/**
 * Returns at most `total` rows. Ordinary rows give way before trial rows, and trial rows before comparisons. Within
 * each kind, the largest bucket loses its highest draw first. A bucket's share depends only on numbers of rows.
 */
export function trimLargest<Row extends DrawnRow>(
  rows: readonly Row[],
  total: number,
  getBucket: (row: Row) => string = ({ key }) => key,
): readonly Row[] {
  if (rows.length <= total) return rows;
  const buckets = groupRows(rows, getBucket)
    .sort(([a], [b]) => compareKeys(a, b))
    .map(([, bucket]) => bucket);
  let shares = buckets.map(() => 0);
  for (const bound of PRIORITY_BOUNDS) {
    const demands = buckets.map((bucket) => bucket.reduce((count, { draw }) => (draw < bound ? count + 1 : count), 0));
    shares = raiseShares(shares, demands, total);
  }
  return buckets.flatMap((bucket, i) => selectLowest(bucket, shares[i]));
}

/**
 * Applies the requester's, the pair's and the node's limit. The passes must remain separate: in a single loop, a
 * displaced row would free a place under another limit, and one request could start a long chain of changes.
 * @param rows the candidates, each with the key of the listed pair under which it counts
 * @returns the selected rows in no particular order, the number that only the node's limit excluded, and the rows that
 * passed the requester's limit
 */
export function selectRows<Row extends DrawnRow>(
  layout: Parameters<typeof getPairLimit>[0],
  rows: readonly Row[],
  { maxRequests, requestsPerRequester = Infinity }: NodeLimits,
): { selected: readonly Row[]; overNodeLimit: number; withinRequesterLimit: readonly Row[] } {
  const withinRequesterLimit =
    rows.length <= requestsPerRequester
      ? rows
      : groupRows(rows, ({ requester }) => requester ?? null).flatMap(([requester, group]) =>
          requester === null ? group : selectLowest(group, requestsPerRequester),
        );
  const withinPairLimit = groupRows(withinRequesterLimit, ({ key }) => key).flatMap(([key, group]) =>
    selectLowest(group, getPairLimit(layout, key)),
  );
  const selected = trimLargest(withinPairLimit, maxRequests);
  return { selected, overNodeLimit: withinPairLimit.length - selected.length, withinRequesterLimit };
}
