/** Compares the bound with real ledgers that a coordinator fills as fast, and settles as late, as routers allow. */
import { type Budget, epsilonToRho, type LedgerState, rhoToBudgetUnits } from '@secagg/dp-noise';
import { decideCharge, decideRelease } from '@secagg/dp-noise/internal/ledger/decide';
import { applyLedgerEvent, assumeSpent, emptyLedger } from '@secagg/dp-noise/internal/ledger/state';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { type Predecessor, type SpendingTerms } from '@secagg/schema/internal/messages/predecessor';
import * as fc from 'fast-check';
import { chargeEndMs } from '../round/privacy';
import { boundPredecessor } from './predecessor';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const START = Date.UTC(2027, 0, 1);
const toUnits = (epsilon: number): number => rhoToBudgetUnits(epsilonToRho(epsilon, 1e-6));
const BUDGET: Budget = { units: toUnits(8), window: { days: 30 } };
const UNLIMITED: Budget = { ...BUDGET, units: Number.MAX_SAFE_INTEGER };
const DEFAULTS: SpendingTerms = {
  max_round_rho_units: toUnits(0.5),
  min_period_ms: 6 * HOUR,
  max_epoch_ms: 7 * DAY,
  clock_tolerance_ms: 60_000,
};
const getKey = (round: number) => ({ cluster: 'c', round, configHash: 'h' });

/** Charges the maximum cost under the longest epoch, and never reports an outcome. */
function charge(ledger: LedgerState, terms: SpendingTerms, timeMs: number, budget = UNLIMITED): LedgerState {
  const endMs = chargeEndMs({ not_after_ms: timeMs + terms.max_epoch_ms + terms.clock_tolerance_ms });
  const request = { ...getKey((ledger.latestRounds.get('c') ?? 0) + 1), units: terms.max_round_rho_units, endMs };
  const decision = decideCharge(ledger, budget, request, timeMs);
  if (decision.outcome !== 'charged') throw new Error(`the ledger rejected ${new Date(timeMs).toISOString()}`);
  return applyLedgerEvent(ledger, decision.event);
}

function abort(ledger: LedgerState, timeMs: number): LedgerState {
  const decision = decideRelease(ledger, getKey(ledger.latestRounds.get('c') ?? 0), timeMs);
  return decision.outcome === 'settled' ? applyLedgerEvent(ledger, decision.event) : ledger;
}

function replace(nowMs: number, changes: Partial<Predecessor> = {}): LedgerState {
  const predecessor = { terms: DEFAULTS, since_ms: START, stated_at_ms: START, ...changes };
  return boundPredecessor(predecessor, BUDGET.units, nowMs).reduce<LedgerState>(
    (ledger, { units, datedMs }) => ({ ...assumeSpent(ledger, units, datedMs), latestDay: 0 }),
    emptyLedger(),
  );
}

const getSpent = (ledger: LedgerState, atMs: number, window = BUDGET.window): number =>
  ledgerBalance(ledger, { ...BUDGET, window }, atMs).spentUnits;

it('covers all earlier nodes of a name in every later window', async () => {
  const anyTerms = fc.record({
    max_round_rho_units: fc.constant(1),
    min_period_ms: fc.integer({ min: 4 * HOUR, max: 2 * DAY }),
    max_epoch_ms: fc.integer({ min: HOUR, max: 9 * DAY }),
    clock_tolerance_ms: fc.constantFrom(60_000, HOUR),
  });
  const property = fc.property(anyTerms, fc.nat(200), fc.constantFrom(1, 7, Infinity), (terms, rounds, lifetime) => {
    const toleranceMs = terms.clock_tolerance_ms;
    // The authority's clock is ahead, the first node's is behind, and the first round is backdated.
    let timeMs = START - 3 * toleranceMs;
    let ledger = charge(emptyLedger(), terms, timeMs);
    // The round was postdated, the old node's clock is ahead, and the new node's is behind.
    const readNewClock = (): number => timeMs - 3 * toleranceMs;
    for (let round = 1; round <= rounds; round++) {
      timeMs = (round % lifetime === 0 ? readNewClock() : timeMs) + terms.min_period_ms;
      ledger = charge(abort(charge(ledger, terms, timeMs), timeMs), terms, timeMs);
    }
    const bound = replace(readNewClock(), { terms });
    for (let atMs = readNewClock(); atMs < timeMs + 45 * DAY; atMs += DAY)
      for (const window of [{ days: 1 }, { days: 30 }, 'lifetime'] as const)
        expect(getSpent(bound, atMs, window)).toBeGreaterThanOrEqual(getSpent(ledger, atMs, window));
  });
  await fc.assert(property, { numRuns: 60 });
});

it('lets a default fleet of any age continue without skipping rounds', () => {
  for (let nowMs = START + 100 * DAY; nowMs < START + 101 * DAY; nowMs += HOUR - 1) {
    let ledger = replace(nowMs);
    for (let round = 1; round <= 170; round++) ledger = charge(ledger, DEFAULTS, nowMs + round * 6 * HOUR, BUDGET);
    expect(ledger.open.size).toBe(170);
  }
});

it('charges a name that is one day old five rounds', () => {
  expect(getSpent(replace(START + DAY), START + DAY)).toBe(5 * DEFAULTS.max_round_rho_units);
});

it('covers a lifetime of ten years, even if the clock is unset', () => {
  const ledger = replace(0, { stated_at_ms: START + 3650 * DAY });
  expect(getSpent(ledger, 0, 'lifetime')).toBeGreaterThan(4 * 3650 * DEFAULTS.max_round_rho_units);
});

it('charges the whole budget until unbounded time leaves the window', () => {
  const ledger = replace(START, { unbounded_until_ms: START });
  expect(getSpent(ledger, START + 30 * DAY) - getSpent(ledger, START + 31 * DAY)).toBe(BUDGET.units);
});

it('charges the whole budget if the clock tolerance exceeds the period', () => {
  expect(getSpent(replace(START, { terms: { ...DEFAULTS, min_period_ms: 30_000 } }), START)).toBe(BUDGET.units);
});
