/**
 * Adds the scores of requests that a pair's or a node's limit excluded from a round (docs/design/privacy-analysis.md,
 * "Scores beyond the limit"). The scores with the lowest draws are a bottom-k sample, as the counted rows are (Cohen and
 * Kaplan, "Summarizing data using bottom-k sketches", PODC 2007).
 */
import { encodeValue } from './encode';
import { type RoundLayout } from './layout';
import { type DrawnRow, groupRows, selectLowest } from './select-rows';

/** The value of `scoresPerPair` for a new member. A higher value lets large routers dominate quality more often. */
export const SCORES_PER_PAIR = 250;

export interface ScoredRow extends DrawnRow {
  readonly quality: number;
}

/**
 * Gives each pair further scores until it has `target` of them. A pair never receives more scores than it has counted
 * requests, because its proof would fail. Each pair has its own target, so that one score affects no other pair.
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
    const missing = Math.max(0, Math.min(readCount(requests), target) - readCount(scores));
    const added = selectLowest(rowsByKey.get(key) ?? [], missing);
    for (const { quality } of added) {
      pair[sum] += encodeValue(fields[sum], quality);
      pair[scores] += encodeValue(fields[scores], 1);
    }
    return added;
  });
}
