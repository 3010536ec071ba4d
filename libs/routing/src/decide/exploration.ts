/**
 * Chooses the model of a scored request from an explicit table of probabilities. The savings report divides by these
 * probabilities, so nothing may override a draw.
 */
import { type Random } from '@secagg/priors';
import { computeWinProbabilities, drawIndex, TRIAL_FRACTION } from '@secagg/priors/internal';
import { type RouteEntry } from '../schemas';
import { type Prospect } from '../score/scoring';
import { type Candidate, type Selection } from './rules';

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
  readonly isPreview: boolean;
  /** Returns the model that routing would choose if costs counted this many times as much. */
  readonly findRouted: (costWeight: number) => number;
}

interface DrawRules {
  readonly routed: string;
  /** The default model, if the node's own exploration may draw it. */
  readonly baseline: string | undefined;
  /** Returns true if the model is healthy and affordable. */
  readonly isOpen: (model: string) => boolean;
  /** Defined if the request is eligible for the trial. */
  readonly trialTable: readonly number[] | undefined;
  /** Defined if the request is in the trial. */
  readonly trialModel: string | undefined;
}

/** Draws a model unless the trial has drawn one. In both cases, the probabilities are those of the mixture. */
export function drawModel(
  prospects: readonly Prospect[],
  { isOpen, trialTable, trialModel, ...rules }: DrawRules,
  random: Random,
): Pick<Draw, 'options' | 'probabilities' | 'drawn' | 'routed' | 'baseline'> {
  const options = prospects.map(({ entry }) => entry);
  const locate = (name: string | undefined): number => options.findIndex(({ model }) => model === name);
  const [routed, baseline] = [locate(rules.routed), locate(rules.baseline)];
  const open = options.map(({ model }) => isOpen(model));
  const own = tabulateExploration(prospects, open, baseline < 0 ? [] : [routed, baseline]);
  const probabilities = trialTable?.map((share, i) => TRIAL_FRACTION * share + (1 - TRIAL_FRACTION) * own[i]) ?? own;
  const drawn = trialModel === undefined ? drawIndex(own, random) : locate(trialModel);
  return { options, probabilities, drawn, routed, baseline };
}

/**
 * Returns the probability with which the node's own exploration draws each candidate: Thompson sampling among the
 * open candidates, with a minimum for the compared candidates.
 * @param isOpen also false for a candidate that the spending ceiling cannot afford
 * @param compared the positions of the routed model and of the default model
 */
function tabulateExploration(
  prospects: readonly Prospect[],
  isOpen: readonly boolean[],
  compared: readonly number[],
): number[] {
  const open = prospects.filter((_, i) => isOpen[i]);
  const wins = computeWinProbabilities(
    open.map(({ mean }) => mean),
    open.map(({ sd }) => sd),
  );
  let next = 0;
  const table = prospects.map((_, i) => (isOpen[i] ? wins[next++] : 0));
  const reserved = table.map((_, i) => (compared.includes(i) ? MIN_COMPARED_SHARE : 0));
  // Each candidate retains the same fraction of what it has above its minimum.
  const surplus = table.map((share, i) => Math.max(0, share - reserved[i]));
  const scale = (1 - sum(reserved)) / sum(surplus);
  return surplus.map((share, i) => reserved[i] + scale * share);
}

/** Puts a model first, whatever its health. The reason is the same for the trial and for the node's own exploration. */
export function moveToFront(selection: Selection, model: string): Selection {
  const drawn = selection.order.find(({ entry }) => entry.model === model) as Candidate;
  if (drawn === selection.order[0]) return selection;
  return { order: [drawn, ...selection.order.filter((candidate) => candidate !== drawn)], reason: 'explore' };
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
