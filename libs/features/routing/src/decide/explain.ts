/** Explains which rule chose a model, and why each model with a higher score was passed over. */
import { type Explanation, type RouteReason, type RuleName } from '../schemas';
import { TIE_TOLERANCE } from '../score/assessment';
import { type Order, type Row } from './row';
import { type Snapshot } from './snapshot';

/** An order rule, and the order that it received. */
export interface Step {
  readonly rule: RuleName;
  readonly before: Order;
}

/**
 * Returns the reason for a choice that no rule has overridden.
 * @param wanted the order if every model were healthy
 */
export function findReason(
  { rows, scores, isPreview, needsDefaultBill }: Snapshot,
  chosen: Row,
  wanted: Order,
): RouteReason {
  if (chosen.breaker) return 'least_bad';
  if (chosen !== wanted[0]) return 'ranked';
  if (isPreview) return 'default';
  const isDefault = chosen === rows[0] ? scores.isDefault : needsDefaultBill;
  return isDefault ? 'default' : 'ranked';
}

/**
 * @param steps the order rules, with the last one first
 * @param override the rule that overrode their result, if any
 */
export function explain(snapshot: Snapshot, chosen: Row, steps: readonly Step[], override?: RuleName): Explanation {
  const passedOver = snapshot.rows
    .filter(({ entry }) => entry.score > chosen.entry.score + TIE_TOLERANCE)
    .sort((a, b) => b.entry.score - a.entry.score)
    .map((row) => ({ model: row.model, rule: override ?? findCauseOfLoss(snapshot, row, chosen, steps) }));
  const rule = override ?? findDecidingRule(snapshot, chosen, steps, passedOver);
  return { rule, passed_over: passedOver };
}

/** A model lost to the last rule that received it ahead of the chosen model. If there is none, it lost in the scorer. */
function findCauseOfLoss({ scores }: Snapshot, loser: Row, chosen: Row, steps: readonly Step[]): RuleName {
  const step = steps.find(({ before }) => before.indexOf(loser) < before.indexOf(chosen));
  return step?.rule ?? scores.explainLoss(loser.model, chosen.model);
}

function findDecidingRule(
  { scores }: Snapshot,
  chosen: Row,
  steps: readonly Step[],
  passedOver: readonly { rule: RuleName }[],
): RuleName {
  if (chosen.breaker) return 'health';
  const promotion = steps.find(({ before }) => before[0] !== chosen);
  if (promotion) return promotion.rule;

  // The scorer had already put the chosen model first.
  if (scores.isVetoed) return 'own_scores';
  if (passedOver.length > 0) return passedOver[0].rule;
  return scores.isDefault ? 'default' : 'score';
}
