/** Neighbours that consist of observations, through the node's selection and its two rules for scores. */
import { type RewardObservation } from '../../src';
import { accumulate } from '../../src/layout/encode';
import { findScoreLimit } from '../../src/layout/fields';
import { limitPresence } from '../../src/layout/presence';
import { type DrawnRow, selectRows } from '../../src/layout/select-rows';
import { addExtraScores, removeExcessScores, type ScoredRow } from '../../src/layout/select-scores';
import { type Choices, createRound, getFactor, KEY, PAIR, type Round, type Terms } from './search';

type Row = DrawnRow & { readonly observation: RewardObservation };

const COMMON_ROWS = 3;
/** Each limit per pair, with its cap on presence. */
const LIMITS = [
  [1, 1],
  [2, 1],
  [3, 3],
  [9, 9],
];

function chooseObservation(choices: Choices): RewardObservation {
  const cost = choices.optionalShare();
  return {
    ...PAIR,
    success: choices.flag(),
    quality: choices.optionalShare(),
    latency_s: choices.pick([undefined, 0, 1, 2, 1e5, 9 * choices.fraction()]),
    tokens: 1e6,
    cost_usd: cost && 1000 * cost,
    output_tokens: choices.pick([undefined, 128, 512, 1e6]),
  };
}

function chooseRow(choices: Choices, id: number): Row[] {
  const row = { id, key: KEY, draw: choices.fraction(), observation: chooseObservation(choices) };
  return choices.pick([[row], [row], []]);
}

const listScored = (rows: readonly Row[]): ScoredRow[] =>
  rows.flatMap(({ observation: { quality }, ...row }) => (quality === undefined ? [] : { ...row, quality }));

/**
 * Encodes two stores that each have at most one row that the other lacks. That covers an added request, a changed
 * request, and a request that displaces another from the store.
 */
export function chooseRowNeighbours(choices: Choices, { layout }: Round): Float64Array[] {
  const scoresPerPair = choices.pick([0, 1, 2, 3]);
  const common = Array.from({ length: COMMON_ROWS }, (_, id) => chooseRow(choices, id)).flat();
  return [COMMON_ROWS, COMMON_ROWS + 1].map((id) => {
    const rows = [...common, ...chooseRow(choices, id)];
    const { selected } = selectRows(layout, rows, { maxRequests: Infinity });
    // Like the node, add all scores first. `accumulate` would reject those beyond the limit.
    const fields = layout.fields.map((field) => ({ ...field, max_scores: undefined, as_presence: undefined }));
    const { vector } = accumulate(
      { ...layout, fields },
      selected.map(({ observation }) => observation),
    );
    const uncounted = rows.filter((row) => !selected.includes(row));
    removeExcessScores(layout, vector, KEY, listScored(selected));
    addExtraScores(layout, vector, listScored(uncounted), scoresPerPair);
    limitPresence(layout, vector);
    return vector;
  });
}

/**
 * Encodes equal requests up to the limit, of which any share has a score.
 * @param isFull whether the requests and their scores reach their limits
 */
export function chooseEqualRows(choices: Choices, { layout, limit }: Round, isFull = false): Float64Array {
  const { fields } = layout;
  const chooseCount = (max: number): number => (isFull ? max : Math.round(max * choices.share()));
  const requests = chooseCount(limit);
  const scores = Math.min(chooseCount(requests), findScoreLimit(fields) ?? Infinity);
  const { vector: one } = accumulate(layout, [{ ...chooseObservation(choices), quality: choices.share() }]);
  const vector = one.map((units, f) => units * (fields[f].name.startsWith('quality') ? scores : requests));
  limitPresence(layout, vector);
  return vector;
}

/** @param change only neighbours of this kind score, because an added request is a local maximum that hides exchanges */
export function createRowScorer(terms: Terms, change: 'added' | 'exchanged'): (choices: Choices) => number {
  const rounds = LIMITS.map(([limit, cap]) => createRound(terms, limit, cap));
  return (choices) => {
    const round = choices.pick(rounds);
    const [a, b] = chooseRowNeighbours(choices, round);
    return (a[0] === b[0]) === (change === 'exchanged') ? getFactor(round, a, b) : 0;
  };
}
