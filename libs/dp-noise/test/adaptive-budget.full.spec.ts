/** Checks the privacy filter over 10,000 rounds, each planned from the budget that the earlier rounds left. */
import { planNoise, rhoToBudgetUnits, epsilonToRho, type Budget, type LedgerState } from '../src';
import { costOfRound, costOfSum } from '../src/accountant/round-cost';
import { allocateRound, type Allocation } from '../src/ledger/allocation';
import { decideCharge, decideCorrection, decideRelease } from '../src/ledger/decide';
import { applyLedgerEvent, emptyLedger } from '../src/ledger/state';
import { ledgerBalance } from '../src/ledger/window';

const ROUNDS = 10_000;
/** Rounds without an outcome stay open and slow down every later round, so those tests use fewer rounds. */
const WITH_SILENCE = 1500;
const sensitivity = 1000;
const dimension = 20;
const budget: Budget = { units: rhoToBudgetUnits(epsilonToRho(8, 1e-6)), window: 'lifetime' };

/** Returns a deterministic stream of numbers in [0, 1) for the adversary's choices. */
function createChoices(seed: number): () => number {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return state / 2 ** 32;
  };
}

interface Run {
  state: LedgerState;
  actualUnits: number;
  refused: number;
  highestSpent: number;
}

/** Simulates rounds that complete with a varying number of contributions, abort, or never report an outcome. */
function run(
  allocation: Allocation,
  minimum: number,
  contributors: (choice: number) => number,
  outcome: (choice: number) => 'completed' | 'aborted' | 'unknown',
  expectedShare: number,
  rounds = ROUNDS,
): Run {
  const choice = createChoices(42);
  let state = emptyLedger();
  let [actualUnits, refused, highestSpent] = [0, 0, 0];
  for (let round = 1; round <= rounds; round++) {
    const units = allocateRound(allocation, ledgerBalance(state, budget, 0), expectedShare);
    if (units === 0) {
      refused += 1;
      continue;
    }
    const { shareVariance, worstCase } = planNoise({ units, sensitivity, honestQuorum: minimum, dimension });
    const key = { cluster: `cluster-${round % 3}`, round, configHash: `${round}` };
    const decision = decideCharge(state, budget, { ...key, units: worstCase.units }, 0);
    if (decision.outcome !== 'charged') throw new Error(decision.outcome);
    state = applyLedgerEvent(state, decision.event);
    highestSpent = Math.max(highestSpent, ledgerBalance(state, budget, 0).spentUnits);
    const result = outcome(choice());
    const cost = costOfRound({ shareVariance, sensitivity, dimension }, [contributors(choice())], 0).units;
    const settlement =
      result === 'completed'
        ? decideCorrection(state, key, cost, 0)
        : result === 'aborted'
          ? decideRelease(state, key, 0)
          : undefined;
    if (settlement?.outcome === 'settled') state = applyLedgerEvent(state, settlement.event);
    actualUnits += result === 'completed' ? cost : result === 'aborted' ? 0 : worstCase.units;
  }
  return { state, actualUnits, refused, highestSpent };
}

describe('an adaptive budget over 10,000 rounds', () => {
  it.each([
    ['as many as the minimum', () => 10, 1],
    ['up to thrice the minimum', (choice: number) => 10 + Math.floor(20 * choice), 0.55],
    ['ten times the minimum', () => 100, 0.1],
  ] as const)('spends 99% of a horizon with %s contributing', (_, contributors, expectedShare) => {
    const { state, actualUnits, refused, highestSpent } = run(
      { kind: 'horizon', rounds: ROUNDS },
      10,
      contributors,
      () => 'completed',
      expectedShare,
    );
    expect(refused).toBe(0);
    expect(highestSpent).toBeLessThanOrEqual(budget.units);
    expect(ledgerBalance(state, budget, 0).spentUnits).toBe(actualUnits);
    expect(actualUnits / budget.units).toBeGreaterThan(0.99);
  });

  it.each([
    ['fixed', { kind: 'fixed', units: Math.floor(budget.units / 700) }],
    ['decay', { kind: 'decay', numerator: 1, denominator: 500 }],
    ['horizon', { kind: 'horizon', rounds: WITH_SILENCE }],
  ] as [string, Allocation][])('stays within the budget with %s allocation and mixed outcomes', (_, allocation) => {
    const outcome = (choice: number) => (choice < 0.2 ? 'aborted' : choice < 0.4 ? 'unknown' : 'completed');
    const { state, actualUnits, highestSpent } = run(
      allocation,
      3,
      (choice) => 3 + Math.floor(choice * 40),
      outcome,
      1,
      WITH_SILENCE,
    );
    expect(highestSpent).toBeLessThanOrEqual(budget.units);
    expect(ledgerBalance(state, budget, 0).spentUnits).toBe(actualUnits);
    expect(actualUnits).toBeGreaterThan(budget.units / 3);
  });

  it('rejects a charge exactly when it no longer fits', () => {
    const choice = createChoices(7);
    let state = emptyLedger();
    let [total, refused] = [0, 0];
    for (let round = 1; round <= ROUNDS; round++) {
      const variance = { numerator: Math.floor(1e6 + 1e9 * choice() ** 4), denominator: 1 };
      const { units } = costOfSum({ shareVariance: variance, sensitivity, dimension }, 5);
      const decision = decideCharge(state, budget, { cluster: 'c', round, configHash: 'x', units }, 0);
      expect(decision.outcome).toBe(total + units <= budget.units ? 'charged' : 'refused');
      if (decision.outcome === 'charged') {
        total += units;
        state = applyLedgerEvent(state, decision.event);
      } else refused += 1;
    }
    expect(total).toBeLessThanOrEqual(budget.units);
    expect(total / budget.units).toBeGreaterThan(0.999);
    expect(refused).toBeGreaterThan(0);
  });
});
