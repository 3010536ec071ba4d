/** Selects and encodes a router's calls for one pair and round, in the same steps as a new member's node. */
import { type RoundLayout } from '@secagg/schema';
import { getRequestAdder } from '@secagg/schema/internal/layout/encode';
import { limitPresence } from '@secagg/schema/internal/layout/presence';
import { shareRows } from '@secagg/schema/internal/layout/select-rows';
import {
  addExtraScores,
  removeExcessScores,
  type ScoredRow,
  SCORES_PER_PAIR,
} from '@secagg/schema/internal/layout/select-scores';
import { findPairQuota, ROWS_PER_NODE, type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { type CallTable, locateMeasure } from './call-table';
import { drawNumber, findCutoffs } from './draws';

/** A pair's sums do not depend on its name. */
const KEY = joinKey('m', 't');
const QUALITY = locateMeasure('quality');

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
  const counted = Math.min(count, limits.quota, limits.requests);
  const [highestCounted, highestStored] = findCutoffs(count, stream, [counted, limits.quota]);

  const pairLayout = { ...layout, keys: [KEY] };
  const vector = new Float64Array(layout.fields.length);
  const addRequest = getRequestAdder(layout.fields);
  const [countedScores, uncountedScores]: ScoredRow[][] = [[], []];
  const countedRows = new Uint32Array(counted);
  for (let id = 0, found = 0; id < count; id++) {
    const draw = drawNumber(id, stream);
    if (draw > highestStored) continue;
    const row = rows[count === rows.length ? id : Math.floor((id * rows.length) / count)];
    if (draw <= highestCounted) countedRows[found++] = row;
    const quality = table.getValue(row, QUALITY);
    if (!Number.isNaN(quality))
      (draw <= highestCounted ? countedScores : uncountedScores).push({ id, key: KEY, draw, quality });
  }
  // A pair's rows are scattered. The short loop above has loaded them into the processor's cache, several at a time.
  for (let i = 0; i < counted; i++) table.addTo(vector, countedRows[i], addRequest);
  const excess = removeExcessScores(pairLayout, vector, KEY, countedScores);
  if (countedScores.length < SCORES_PER_PAIR) addExtraScores(pairLayout, vector, uncountedScores, SCORES_PER_PAIR);
  limitPresence(pairLayout, vector);
  return { vector, counted, isSample: counted < count || excess > 0 };
}
