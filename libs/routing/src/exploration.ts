/**
 * Chooses the model of a scored request from an explicit table of probabilities. The savings report divides by these
 * probabilities, so nothing may override a draw.
 */
import { type RouteEntry } from './schemas';
import { type Prospect } from './scoring';
import { type Candidate, type Selection } from './selection';
import { computeWinProbabilities, TRIAL_FRACTION } from './trial';

/** The routed model and the default model each get at least this share, because the savings report compares them. */
const MIN_COMPARED_SHARE = 0.2;

/** How the model of a scored request was drawn. It reveals the node's private state, so the gateway must not see it. */
export interface Draw {
  /** The candidates, in the order of the request. The other fields refer to these positions. */
  readonly options: readonly RouteEntry[];
  /** The probability of each candidate, given that the request is scored, over the trial and the node's exploration. */
  readonly probabilities: readonly number[];
  readonly drawn: number;
  /** The model that the request would have received if it had not been scored. */
  readonly routed: number;
  /** The default model. */
  readonly baseline: number;
  /** The probability that the request was scored. */
  readonly scoredShare: number;
  /** True if the request would have received the default model instead of the routed model. */
  readonly isPreview?: boolean;
  /** Returns the model that routing would choose if costs counted this many times as much. */
  readonly findRouted?: (costWeight: number) => number;
}

/**
 * Returns the probability with which the node's own exploration draws each candidate: Thompson sampling among the
 * healthy candidates, with a minimum for the compared candidates.
 * @param isHealthy also false for a candidate that the spending ceiling cannot afford
 * @param compared the positions of the routed model and of the default model, if the default model is healthy
 */
export function tabulateExploration(
  prospects: readonly Prospect[],
  isHealthy: readonly boolean[],
  compared: readonly number[],
): number[] {
  const healthy = prospects.filter((_, i) => isHealthy[i]);
  const wins = computeWinProbabilities(
    healthy.map(({ mean }) => mean),
    healthy.map(({ sd }) => sd),
  );
  let next = 0;
  const table = prospects.map((_, i) => (isHealthy[i] ? wins[next++] : 0));
  const reserved = table.map((_, i) => (compared.includes(i) ? MIN_COMPARED_SHARE : 0));
  // Each candidate retains the same fraction of what it has above its minimum.
  const surplus = table.map((share, i) => Math.max(0, share - reserved[i]));
  const scale = (1 - sum(reserved)) / sum(surplus);
  return surplus.map((share, i) => reserved[i] + scale * share);
}

/** Returns the probabilities of a scored request before the coin assigns it to the trial or to the node. */
export const mixTables = (own: readonly number[], trial: readonly number[] | undefined): readonly number[] =>
  trial?.map((share, i) => TRIAL_FRACTION * share + (1 - TRIAL_FRACTION) * own[i]) ?? own;

/** Puts a model first, whatever its health. The reason is the same for the trial and for the node's own exploration. */
export function moveToFront(selection: Selection, model: string): Selection {
  const drawn = selection.order.find(({ entry }) => entry.model === model) as Candidate;
  if (drawn === selection.order[0]) return selection;
  return { order: [drawn, ...selection.order.filter((candidate) => candidate !== drawn)], reason: 'explore' };
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
