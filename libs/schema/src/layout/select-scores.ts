/**
 * Selects a pair's scores if they are not simply those of its counted requests (docs/design/privacy-analysis.md,
 * "Scores beyond the limit" and "The limit on scores"). The scores with the lowest draws are a bottom-k sample, as the counted rows are (Cohen and
 * Kaplan, "Summarizing data using bottom-k sketches", PODC 2007).
 */
import { encodeValue } from './encode';
import { carriesTotals, findScoreLimit } from './fields';
import { type RoundLayout } from './layout';
import { isWatchKey } from '../signal/watch-keys';
import { type DrawnRow, groupRows, selectLowest } from './select-rows';

/**
 * The value of `scoresPerPair` for a new member, and the signed limit of a new fleet with several owners. A higher value
 * lets large routers dominate quality more often.
 */
export const SCORES_PER_PAIR = 250;

/** Returns a node's `scoresPerPair`. Its owner has consented to the value of a new member if the fleet carries totals. */
export const findScoreTarget = (
  setting: number | undefined,
  { input, fields }: Pick<RoundLayout, 'input' | 'fields'>,
): number | undefined => setting ?? (input === 'requests' && carriesTotals(fields) ? SCORES_PER_PAIR : undefined);

export interface ScoredRow extends DrawnRow {
  readonly quality: number;
}

/**
 * Gives each pair further scores until it has `target` of them. A pair never receives more scores than it has counted
 * requests, or than the signed limit, because its proof would fail. Each pair has its own target, so that one score affects no other pair.
 * @param vector one router's sum of counted requests. Only `quality` and `quality_samples` change.
 * @param uncounted the scored requests that are not in the vector. Their keys must not be watched pairs.
 * @returns the rows whose scores were added
 */
export function addExtraScores(
  { keys, fields }: Pick<RoundLayout, 'keys' | 'fields'>,
  vector: Float64Array,
  uncounted: readonly ScoredRow[],
  target: number,
): ScoredRow[] {
  const [requests, sum, scores] = ['samples', 'quality', 'quality_samples'].map((name) =>
    fields.findIndex((field) => field.name === name),
  );
  if (sum < 0) return [];
  const rowsByKey = new Map(groupRows(uncounted, ({ key }) => key));
  return keys.flatMap((key, k) => {
    const pair = vector.subarray(k * fields.length, (k + 1) * fields.length);
    const readCount = (offset: number): number => pair[offset] / fields[offset].scale;
    const missing = Math.max(
      0,
      Math.min(readCount(requests), target, findScoreLimit(fields) ?? Infinity) - readCount(scores),
    );
    const added = selectLowest(rowsByKey.get(key) ?? [], missing);
    for (const { quality } of added) {
      pair[sum] += encodeValue(fields[sum], quality);
      pair[scores] += encodeValue(fields[scores], 1);
    }
    return added;
  });
}

/**
 * Removes the scores beyond the signed limit from one pair. The scores with the lowest draws remain, and the other
 * requests count as unscored. Watched pairs have no such limit.
 * @param vector one router's sum of counted requests. Only `quality` and `quality_samples` change.
 * @param counted the pair's scored requests in the vector
 * @returns the number of removed scores
 */
export function removeExcessScores(
  { keys, fields }: Pick<RoundLayout, 'keys' | 'fields'>,
  vector: Float64Array,
  key: string,
  counted: readonly ScoredRow[],
): number {
  const limit = findScoreLimit(fields);
  if (limit === undefined || isWatchKey(key)) return 0;
  const start = keys.indexOf(key) * fields.length;
  const retained = new Set(selectLowest(counted, limit));
  const [sum, scores] = ['quality', 'quality_samples'].map((name) => fields.findIndex((field) => field.name === name));
  for (const row of counted) {
    if (retained.has(row)) continue;
    vector[start + sum] -= encodeValue(fields[sum], row.quality);
    vector[start + scores] -= encodeValue(fields[scores], 1);
  }
  return counted.length - retained.size;
}
