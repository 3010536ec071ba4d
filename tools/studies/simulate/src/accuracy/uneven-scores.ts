/** Applies the node's rule for scores beyond the limit to the routers of the study. */
import { drawCount } from '@secagg/sandbox/regressions/traffic';
import { type RoundLayout } from '@secagg/schema';
import { addExtraScores } from '@secagg/schema/internal';
import { type Uniform } from '@secagg/test-support/random';
import { GOOD_SHARE, type PairRequests } from './uneven-traffic';

export interface ScoreOptions {
  /** The share of requests that have a score. */
  readonly scored: number;
  readonly scoresPerPair: number;
}

/**
 * Draws the scores of one router's uncounted requests, and adds those that its node would use to the fleet's sums.
 * @param layout a layout that has only this pair
 * @returns the added scores
 */
export function addRouterScores(
  layout: RoundLayout,
  sums: Float64Array,
  { counted, uncounted, scores }: PairRequests & { readonly scores: number },
  { scored, scoresPerPair }: ScoreOptions,
  random: Uniform,
): number[] {
  // The rule reads only these two counts from a router's vector.
  const counts: Record<string, number> = { samples: counted, quality_samples: scores };
  const before = Float64Array.from(layout.fields, ({ name, scale }) => (counts[name] ?? 0) * scale);
  const after = before.slice();
  // The rule never uses more scores than its target, so there is no need to draw more.
  const length = Math.min(drawCount(scored * uncounted, random), uncounted, scoresPerPair);
  const [key] = layout.keys;
  const rows = Array.from({ length }, (_, id) => ({ id, key, draw: id, quality: Number(random() < GOOD_SHARE) }));
  const added = addExtraScores(layout, after, rows, scoresPerPair);
  for (const [f, units] of after.entries()) sums[f] += units - before[f];
  return added.map(({ quality }) => quality);
}
