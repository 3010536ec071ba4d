/** The second step of a decision: a pure function that applies the rules to a snapshot, and explains the result. */
import { type Breaker } from '../health/breaker';
import { type RetryPlan } from '../health/retries';
import { type Explanation, type RouteReason, type RuleName } from '../schemas';
import { explain, findReason, type Step } from './explain';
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

/** A rule's decision to put one model first, whatever the order. */
interface Override {
  readonly row: Row;
  readonly name: RuleName;
  readonly reason: RouteReason;
}

/** Orders the models, then lets an override rule put one of them first, and finally lets exploration do the same. */
export function decide(snapshot: Snapshot, coins: Coins): Choice {
  const { ranked, steps } = applyOrderRules(snapshot);
  const wanted = getOrderBefore('health', steps);
  const routed = getOrderBefore('preview', steps);
  const usual = routed.find(({ breaker }) => !breaker) ?? routed[0];

  const tests: Tests = { breakers: [] };
  let override = findOverride(snapshot, openRecovery(snapshot, coins, wanted, tests));
  let order = promote(ranked, override?.row);

  const isUsualRequest = !override && !usual.breaker;
  const exploration = explore(snapshot, coins, isUsualRequest ? usual : undefined);
  if (exploration.drawn && exploration.drawn !== order[0]) {
    // The trial and the node's own exploration share a name, because the trial's sample must remain secret.
    override = { row: exploration.drawn, name: 'explore', reason: 'explore' };
    order = promote(order, exploration.drawn);
  }

  const chosen = order[0];
  const reason = override?.reason ?? findReason(snapshot, chosen, wanted);
  const explanation = explain(snapshot, chosen, steps, override?.name);
  return { order, reason, explanation, exploration, wanted, usual, tests };
}

/** Returns the resulting order, and the steps with the last one first. */
function applyOrderRules(snapshot: Snapshot): { ranked: Order; steps: Step[] } {
  let ranked = snapshot.rows;
  const steps: Step[] = [];
  for (const { name, reorder } of ORDER_RULES) {
    steps.unshift({ rule: name, before: ranked });
    ranked = reorder(ranked, snapshot);
  }
  return { ranked, steps };
}

function getOrderBefore(name: RuleName, steps: readonly Step[]): Order {
  return (steps.find(({ rule }) => rule === name) as Step).before;
}

function findOverride(snapshot: Snapshot, recovery: Recovery): Override | undefined {
  for (const { name, reason, choose } of OVERRIDE_RULES) {
    const row = choose(snapshot, recovery);
    if (row) return { row, name, reason };
  }
  return undefined;
}

/**
 * Gives the override rules access to probes and retries, and records in `tests` which ones they consider. Shadow and
 * trial requests test nothing. In a preview, an unscored request tests only the default model.
 */
function openRecovery(snapshot: Snapshot, { trial }: Coins, wanted: Order, tests: Tests): Recovery {
  const mayTest = !snapshot.isShadow && trial.trialModel === undefined;
  const mayLeaveDefault = !snapshot.isPreview || trial.isScored;
  return {
    wanted,
    isProbeDue: ({ breaker }) => {
      if (!breaker || !mayTest) return false;
      if (!mayLeaveDefault && breaker !== snapshot.defaultRow?.breaker) return false;
      if (!tests.breakers.includes(breaker)) tests.breakers.push(breaker);
      return breaker.isProbeDue(snapshot.caller, snapshot.nowMs);
    },
    findRetry: () => {
      if (!mayTest || !mayLeaveDefault) return undefined;
      tests.retry = snapshot.planRetry();
      return tests.retry.model;
    },
  };
}
