/** Draws the scores of the study's routers, and selects them by the node's rules. */
import { drawCount } from '@secagg/sandbox/regressions/traffic';
import { type RoundLayout } from '@secagg/schema';
import { findScoreLimit } from '@secagg/schema/internal/layout/fields';
import { limitPresence } from '@secagg/schema/internal/layout/presence';
import { addExtraScores, removeExcessScores, type ScoredRow } from '@secagg/schema/internal/layout/select-scores';
import { type Uniform } from '@secagg/test-support/random';
import { GOOD_SHARE, type PairRequests } from './uneven-traffic';

export interface ScoreOptions {
  /** The share of requests that have a score. */
  readonly scored: number;
  /** If it is present, each router has its own share, which is log-uniform between `scored` and this value. */
  readonly scoredUpTo?: number | undefined;
  readonly scoresPerPair: number;
}

/** Returns the share of a router's requests that have a score. */
export const drawScoredShare = ({ scored, scoredUpTo = scored }: ScoreOptions, random: Uniform): number =>
  scoredUpTo === scored ? scored : scored * (scoredUpTo / scored) ** random();

/**
 * Draws one router's scores of a pair, and adds those that its node would count to the fleet's sums.
 * @param layout a layout that has only this pair
 * @returns the number of counted scores, and their sum
 */
export function addRouterScores(
  layout: RoundLayout,
  sums: Float64Array,
  { counted, uncounted }: PairRequests,
  { share, scoresPerPair }: { readonly share: number; readonly scoresPerPair: number },
  random: Uniform,
): { readonly scores: number; readonly points: number } {
  const { keys, fields } = layout;
  const drawRows = (requests: number, max: number): ScoredRow[] =>
    Array.from({ length: Math.min(drawCount(share * requests, random), requests, max) }, (_, id) => ({
      id,
      key: keys[0],
      draw: id,
      quality: Number(random() < GOOD_SHARE),
    }));
  // The rules never use more scores than these maxima, so there is no need to draw more.
  const rows = drawRows(counted, 1 + (findScoreLimit(fields) ?? Infinity));
  const [sum, count] = ['quality', 'quality_samples'].map((name) => fields.findIndex((field) => field.name === name));
  const vector = new Float64Array(fields.length);
  vector[0] = counted * fields[0].scale;
  for (const { quality } of rows) vector[sum] += quality * fields[sum].scale - fields[sum].centre_units;
  vector[count] = rows.length * fields[count].scale;
  removeExcessScores(layout, vector, keys[0], rows);
  addExtraScores(layout, vector, drawRows(uncounted, scoresPerPair), scoresPerPair);
  limitPresence(layout, vector);
  for (const [f, { name }] of fields.entries()) if (name.startsWith('quality')) sums[f] += vector[f];
  const scores = vector[count] / fields[count].scale;
  return { scores, points: (vector[sum] + scores * fields[sum].centre_units) / fields[sum].scale };
}
