/** The second step of a decision: a pure function that applies the rules to a snapshot, and explains the result. */
import { type Breaker } from '../health/breaker';
import { type RetryPlan } from '../health/retries';
import { type Explanation, type RouteReason, type RuleName } from '../schemas';
import { TIE_TOLERANCE } from '../score/assessment';
import { type Coins, type Exploration, explore } from './exploration';
import { type Order, promote, type Row } from './row';
import { ORDER_RULES, OVERRIDE_RULES, type Recovery } from './rules';
import { type Snapshot } from './snapshot';

export interface Choice {
  readonly order: Order;
  readonly reason: RouteReason;
  readonly explanation: Explanation;
  readonly exploration: Exploration;
  /** The order if every model were healthy. */
  readonly wanted: Order;
  /** The model for a new request, apart from exploration and a preview. */
  readonly usual: Row;
  readonly tests: Tests;
}

/** The probes and retries that the rules considered. Their schedules count the request even if none was due. */
interface Tests {
  readonly breakers: Breaker[];
  retry?: RetryPlan;
}

/** The order that a rule received. */
interface Step {
  readonly rule: RuleName;
  readonly before: Order;
}

export function decide(snapshot: Snapshot, coins: Coins): Choice {
  let order = snapshot.rows;
  const steps: Step[] = [];
  for (const { name, reorder } of ORDER_RULES) {
    steps.unshift({ rule: name, before: order });
    order = reorder(order, snapshot);
  }
  const findInput = (name: RuleName): Order => (steps.find(({ rule }) => rule === name) as Step).before;
  const [routed, wanted] = [findInput('preview'), findInput('health')];
  const usual = routed.find(({ breaker }) => !breaker) ?? routed[0];

  const tests: Tests = { breakers: [] };
  let override = findOverride(snapshot, openRecovery(snapshot, coins, wanted, tests));
  const exploration = explore(snapshot, coins, override || usual.breaker ? undefined : usual);
  // The trial and the node's own exploration share a name, because the trial's sample must remain secret.
  if (exploration.drawn && exploration.drawn !== (override?.row ?? order[0])) {
    order = promote(order, override?.row);
    override = { row: exploration.drawn, name: 'explore', reason: 'explore' };
  }
  order = promote(order, override?.row);

  const reason = override?.reason ?? findReason(snapshot, order[0], wanted);
  const explanation = explain(snapshot, order[0], steps, override?.name);
  return { order, reason, explanation, exploration, wanted, usual, tests };
}

function findOverride(snapshot: Snapshot, recovery: Recovery) {
  for (const { name, reason, choose } of OVERRIDE_RULES) {
    const row = choose(snapshot, recovery);
    if (row) return { row, name, reason };
  }
  return undefined;
}

/** Shadow and trial requests test nothing. In a preview, an unscored request tests only the default model. */
function openRecovery(snapshot: Snapshot, { trial }: Coins, wanted: Order, tests: Tests): Recovery {
  const mayTest = !snapshot.isShadow && trial.trialModel === undefined;
  const mayLeave = !snapshot.isPreview || trial.isScored;
  return {
    wanted,
    isProbeDue: ({ breaker }) => {
      if (!breaker || !mayTest || !(mayLeave || breaker === snapshot.defaultRow?.breaker)) return false;
      if (!tests.breakers.includes(breaker)) tests.breakers.push(breaker);
      return breaker.isProbeDue(snapshot.caller, snapshot.nowMs);
    },
    findRetry: () => (mayTest && mayLeave ? (tests.retry = snapshot.planRetry()).model : undefined),
  };
}

function findReason({ rows, scores, isPreview, needsDefaultBill }: Snapshot, chosen: Row, wanted: Order): RouteReason {
  if (chosen.breaker) return 'least_bad';
  const isDefault = isPreview || (chosen === rows[0] ? scores.isDefault : needsDefaultBill);
  return isDefault && chosen === wanted[0] ? 'default' : 'ranked';
}

/**
 * A candidate lost to the last rule that received it ahead of the chosen row. If there is none, it lost in the scorer.
 * @param steps the last rule first
 */
function explain({ rows, scores }: Snapshot, chosen: Row, steps: readonly Step[], override?: RuleName): Explanation {
  const findCause = (row: Row): RuleName =>
    override ??
    steps.find(({ before }) => before.indexOf(row) < before.indexOf(chosen))?.rule ??
    scores.explainLoss(row.model, chosen.model);
  const passedOver = rows
    .filter(({ entry }) => entry.score > chosen.entry.score + TIE_TOLERANCE)
    .sort((a, b) => b.entry.score - a.entry.score)
    .map((row) => ({ model: row.model, rule: findCause(row) }));
  const movedBy = chosen.breaker ? 'health' : steps.find(({ before }) => before[0] !== chosen)?.rule;
  const scoredBy = scores.isVetoed
    ? 'own_scores'
    : (passedOver.at(0)?.rule ?? (scores.isDefault ? 'default' : 'score'));
  return { rule: override ?? movedBy ?? scoredBy, passed_over: passedOver };
}
