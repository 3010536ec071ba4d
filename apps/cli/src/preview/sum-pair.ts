/** Selects and encodes a router's calls for one pair and round, in the same steps as a new member's node. */
import { type RoundLayout } from '@secagg/schema';
import {
  addExtraScores,
  type DrawnRow,
  encodeObservation,
  findPairQuota,
  joinKey,
  limitPresence,
  removeExcessScores,
  ROWS_PER_NODE,
  type ScoredRow,
  SCORES_PER_PAIR,
  selectLowest,
  shareRows,
  type SignedPairs,
} from '@secagg/schema/internal';
import { type CallTable } from './call-table';
import { drawNumber } from './draws';

/** A pair's sums do not depend on its name, and a short name makes the encoder's lookup faster. */
const [MODEL, TASK] = ['m', 't'];
const KEY = joinKey(MODEL, TASK);
/** Like a node's store, the selection discards rows as it proceeds, which bounds the memory. */
const BATCH_ROWS = 100_000;

export interface PairLimits {
  /** The number of calls that a round counts. */
  readonly requests: number;
  /** The number of calls whose scores a round can use. */
  readonly quota: number;
}

/** @param calls the number of a router's calls for each pair in one round */
export function findLimits(pairs: SignedPairs, calls: readonly number[]): PairLimits[] {
  const quota = findPairQuota(pairs);
  if (quota) return calls.map(() => quota);
  const demands = calls.map((count) => Math.min(count, pairs.max_requests));
  // Without quotas, the pairs share the node's store and its limit per round.
  const stored = shareRows(calls, 2 * ROWS_PER_NODE);
  return shareRows(demands, ROWS_PER_NODE).map((requests, pair) => ({ requests, quota: stored[pair] }));
}

export interface PairCalls {
  readonly table: CallTable;
  readonly rows: Uint32Array;
  /** The number of calls that the rows stand for. Rows are repeated if it exceeds their number. */
  readonly count: number;
}

export interface PairSum {
  /** One integer for each field of the layout. */
  readonly vector: Float64Array;
  readonly counted: number;
  /** True if a limit has excluded a call or a score, so that other draws would give another sum. */
  readonly isSample: boolean;
}

/** @param stream selects the draws, which differ between routers */
export function sumPair(layout: RoundLayout, calls: PairCalls, limits: PairLimits, stream: number): PairSum {
  const { table, rows } = calls;
  // Repetitions beyond the quota would only be discarded again.
  const count = Math.min(calls.count, Math.max(rows.length, limits.quota));
  const locate = (id: number): number => rows[Math.floor((id * rows.length) / count)];
  const stored = drawRows(count, limits.quota, stream);
  const counted = selectLowest(stored, limits.requests);

  const pairLayout = { ...layout, keys: [KEY] };
  const vector = new Float64Array(layout.fields.length);
  const encoded = new Float64Array(vector.length);
  let highestDraw = -1;
  for (const { id, draw } of counted) {
    encodeObservation(pairLayout, table.read(locate(id), MODEL, TASK), encoded);
    for (let field = 0; field < vector.length; field++) vector[field] += encoded[field];
    highestDraw = Math.max(highestDraw, draw);
  }

  const [countedScores, uncountedScores]: ScoredRow[][] = [[], []];
  for (const { id, draw } of stored) {
    const quality = table.getQuality(locate(id));
    if (quality !== undefined)
      (draw <= highestDraw ? countedScores : uncountedScores).push({ id, key: KEY, draw, quality });
  }
  const excess = removeExcessScores(pairLayout, vector, KEY, countedScores);
  if (countedScores.length < SCORES_PER_PAIR) addExtraScores(pairLayout, vector, uncountedScores, SCORES_PER_PAIR);
  limitPresence(pairLayout, vector);
  return { vector, counted: counted.length, isSample: counted.length < count || excess > 0 };
}

/** Returns the ids below `count` that have the lowest draws. */
function drawRows(count: number, quota: number, stream: number): readonly Pick<DrawnRow, 'id' | 'draw'>[] {
  let stored: readonly Pick<DrawnRow, 'id' | 'draw'>[] = [];
  for (let start = 0; start < count; start += BATCH_ROWS) {
    const batch = [...stored];
    for (let id = start; id < Math.min(count, start + BATCH_ROWS); id++)
      batch.push({ id, draw: drawNumber(id, stream) });
    stored = selectLowest(batch, quota);
  }
  return stored;
}
