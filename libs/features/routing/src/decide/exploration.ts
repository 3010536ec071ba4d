/**
 * Chooses the model of a scored request from an explicit table of probabilities. The savings report divides by these
 * probabilities, so nothing may override a draw.
 */
import { type Random } from '@secagg/priors';
import { sum } from '@secagg/priors/internal/helpers';
import { computeWinProbabilities, drawIndex, TRIAL_FRACTION, type TrialDraw } from '@secagg/priors/internal/trial/draw';
import { type RouteEntry } from '../schemas';
import { type Prospect } from '../score/assessment';
import { type Row } from './row';
import { type Snapshot } from './snapshot';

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

export interface Coins {
  readonly trial: TrialDraw;
  /** Supplies at most one number, for the node's own exploration. */
  readonly random: Random;
}

export interface Exploration {
  /** The model that the trial or the node's own exploration has drawn. */
  readonly drawn: Row | undefined;
  readonly isComparable: boolean;
  readonly draw: Draw | undefined;
}

/**
 * Draws a model unless the trial has drawn one. In both cases, the probabilities are those of the mixture.
 * @param usual the routed model, or undefined if it is unhealthy or a rule has overridden the order
 */
export function explore(snapshot: Snapshot, { trial, random }: Coins, usual: Row | undefined): Exploration {
  const { request, rows, defaultRow, budget, isPreview } = snapshot;
  const { candidates, conversation } = request;
  const { isScored, scoredShare, trialTable, trialModel } = trial;
  const { listProspects } = snapshot.scores;
  const findRow = (name: string | undefined): Row | undefined => rows.find(({ model }) => model === name);
  const isOpen = (row: Row | undefined): boolean => {
    if (!row || row.breaker) return false;
    if (row === usual || (isPreview && row === defaultRow)) return true;
    return budget?.allows(row.model, row === defaultRow ? 'continue' : 'explore') ?? true;
  };
  // A later turn never explores, even if the node has forgotten its conversation.
  const isNew = !snapshot.ongoing && conversation?.first_turn !== false && !conversation?.continues?.length;
  const mayExplore = isNew && usual !== undefined && listProspects !== undefined;
  const isComparable = mayExplore && request.can_score === true && !snapshot.isShadow && isOpen(defaultRow);
  if (!isScored || !mayExplore) return { drawn: findRow(trialModel), isComparable, draw: undefined };

  const prospects = listProspects();
  const routed = candidates.indexOf(usual.model);
  const baseline = candidates.indexOf(defaultRow?.model ?? '');
  const own = tabulateExploration(
    prospects,
    candidates.map(findRow).map(isOpen),
    isComparable ? [routed, baseline] : [],
  );
  const probabilities = trialTable?.map((share, i) => TRIAL_FRACTION * share + (1 - TRIAL_FRACTION) * own[i]) ?? own;
  const drawn = trialModel === undefined ? drawIndex(own, random) : candidates.indexOf(trialModel);
  const options = prospects.map(({ entry }) => entry);
  const findRouted = (costWeight: number): number => candidates.indexOf(snapshot.findBest(costWeight));
  const draw = { options, probabilities, drawn, routed, baseline, scoredShare, isPreview, findRouted };
  return { drawn: findRow(candidates[drawn]), isComparable, draw: isComparable ? draw : undefined };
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
