/** Compares the forecast with the decisions of a real ledger. */
import { type Budget, type LedgerState } from '@secagg/dp-noise';
import { decideCharge, decideCorrection } from '@secagg/dp-noise/internal/ledger/decide';
import { applyLedgerEvent, DAY_MS, emptyLedger } from '@secagg/dp-noise/internal/ledger/state';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { BudgetForecast, checkBudgetEnd, predictBudgetEnd, type SpendingPlan } from './budget-forecast';

const START_MS = Date.UTC(2027, 0, 1, 3);
const CHARGE = 1000;
const MONTH = { days: 30 };
const SIGNED: Budget = { units: 1000 * CHARGE, window: MONTH };
const PLAN: SpendingPlan = {
  chargeUnits: CHARGE,
  costUnits: CHARGE,
  everyMs: 6 * HOUR_MS,
  pacing: 'none',
  clusterRemainingUnits: SIGNED.units,
  hasExtraCharges: false,
};

const formatDay = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

/** Charges and settles a round. Returns undefined if the ledger rejects it. */
function spend(ledger: LedgerState, budget: Budget, plan: SpendingPlan, round: number, atMs: number) {
  const key = { cluster: 'a', configHash: 'b', round };
  const charge = decideCharge(ledger, budget, { ...key, units: plan.chargeUnits }, atMs);
  if (charge.outcome !== 'charged') return undefined;
  const charged = applyLedgerEvent(ledger, charge.event);
  const correction = decideCorrection(charged, key, plan.costUnits, atMs);
  return correction.outcome === 'settled' ? applyLedgerEvent(charged, correction.event) : charged;
}

/** Runs rounds for up to 70 days. Returns the node's view an hour before each round, and the first rejection. */
function simulate(
  budget: Budget,
  getPlan: (ledger: LedgerState, nowMs: number) => SpendingPlan,
  signedBudget = SIGNED,
) {
  const views = [];
  let ledger: LedgerState | undefined = emptyLedger();
  for (let round = 1, atMs = START_MS; atMs < START_MS + 70 * DAY_MS; round++) {
    const plan = getPlan(ledger, atMs);
    const facts = { ledger, budget, signedBudget, nextRoundAtMs: atMs, nowMs: atMs - HOUR_MS };
    const severity: string | undefined = checkBudgetEnd(plan, facts).at(0)?.severity;
    views.push({ nowMs: facts.nowMs, date: predictBudgetEnd(plan, facts)?.date, severity });
    ledger = spend(ledger, budget, plan, round, atMs);
    if (!ledger) return { views, blockedAtMs: atMs };
    atMs += plan.everyMs ?? DAY_MS;
  }
  return { views, blockedAtMs: undefined };
}

const listWarnings = ({ views }: ReturnType<typeof simulate>) => views.filter(({ severity }) => severity);

describe.each<[string, Budget, Partial<SpendingPlan>]>([
  ['a window', { units: 50 * CHARGE, window: MONTH }, {}],
  ['a lifetime budget', { units: 81 * CHARGE, window: 'lifetime' }, {}],
  ['a cost below the charge', { units: 30 * CHARGE, window: MONTH }, { costUnits: 600 }],
  ['rounds every 31 hours', { units: 12 * CHARGE, window: MONTH }, { everyMs: 31 * HOUR_MS }],
  ["spreading for the policy's larger budget", { units: 50 * CHARGE, window: MONTH }, { pacing: 'spread' }],
])('with %s', (_, budget, changes) => {
  const { views, blockedAtMs = NaN } = simulate(budget, () => ({ ...PLAN, ...changes }));
  const getDaysLeft = (nowMs: number) => Math.floor(blockedAtMs / DAY_MS) - Math.floor(nowMs / DAY_MS);

  it('predicts the day of the first blocked round', () =>
    expect(new Set(views.map(({ date }) => date))).toEqual(new Set([formatDay(blockedAtMs)])));

  it('warns seven days ahead, but not eight', () => {
    expect(getDaysLeft(views[0].nowMs)).toBeGreaterThan(8);
    for (const { nowMs, severity } of views) expect(severity !== undefined).toBe(getDaysLeft(nowMs) <= 7);
  });

  it('reports a problem only before the blocked round', () =>
    expect(views.filter(({ severity }) => severity === 'broken')).toEqual([views.at(-1)]));
});

it('warns from the recent rate if there is no schedule', () => {
  const { views, blockedAtMs = NaN } = simulate({ units: 20 * CHARGE, window: MONTH }, () => ({
    ...PLAN,
    everyMs: undefined,
  }));
  const first = views.find(({ severity }) => severity);
  expect(Math.round((blockedAtMs - Number(first?.nowMs)) / DAY_MS)).toBe(7);
});

describe.each<[string, Budget, Budget, Partial<SpendingPlan>]>([
  ['the budget refills just in time', { units: 124 * CHARGE, window: MONTH }, SIGNED, {}],
  ['the budget refills between rounds', { units: CHARGE, window: { days: 1 } }, SIGNED, { everyMs: 2 * DAY_MS }],
  ['the budget limits single requests', { units: CHARGE, window: MONTH, protects: 'event' }, SIGNED, {}],
])('when %s', (_, budget, signed, changes) => {
  it('never warns', () => {
    const run = simulate(budget, () => ({ ...PLAN, ...changes }), { ...signed, window: budget.window });
    expect([run.blockedAtMs, listWarnings(run)]).toEqual([undefined, []]);
  });
});

describe("when the coordinator spreads the policy's budget", () => {
  const budget: Budget = { units: 2 * CHARGE, window: MONTH };
  const facts = { ledger: emptyLedger(), budget, signedBudget: budget, nextRoundAtMs: START_MS, nowMs: START_MS };

  it('does not warn a node with the same budget', () =>
    expect(checkBudgetEnd({ ...PLAN, pacing: 'spread' }, facts)).toEqual([]));

  it('warns a node that a restore has charged', () =>
    expect(checkBudgetEnd({ ...PLAN, pacing: 'spread', hasExtraCharges: true }, facts)).toHaveLength(1));
});

describe('when costs decay', () => {
  const simulateDecay = (share: number) =>
    simulate({ units: share * SIGNED.units, window: MONTH }, (ledger, nowMs) => {
      const clusterRemainingUnits = ledgerBalance(ledger, SIGNED, nowMs).remainingUnits;
      const units = Math.floor(clusterRemainingUnits / 50);
      return { ...PLAN, pacing: 'decay', chargeUnits: units, costUnits: units, clusterRemainingUnits };
    });

  it.each([1, 0.95])("never warns a node with %d of the policy's budget", (share) => {
    const run = simulateDecay(share);
    expect([run.blockedAtMs, listWarnings(run)]).toEqual([undefined, []]);
  });

  it('predicts the end of a much smaller budget', () => {
    const { views, blockedAtMs = NaN } = simulateDecay(0.6);
    expect(views[0].date).toBe(formatDay(blockedAtMs));
  });
});

describe('when the node has joined a round, but still has its start as the next time', () => {
  const plan = { ...PLAN, everyMs: 2 * DAY_MS };

  function check(budget: Budget) {
    const request = { cluster: 'a', configHash: 'b', round: 1, units: CHARGE, endMs: START_MS + HOUR_MS };
    const charge = decideCharge(emptyLedger(), budget, request, START_MS);
    const ledger = charge.outcome === 'charged' ? applyLedgerEvent(emptyLedger(), charge.event) : emptyLedger();
    const facts = { ledger, budget, signedBudget: budget, nextRoundAtMs: START_MS, nowMs: START_MS + 1000 };
    return checkBudgetEnd(plan, facts).map(({ severity }) => severity);
  }

  it('does not warn if the budget refills before the following round', () =>
    expect(check({ units: CHARGE, window: { days: 1 } })).toEqual([]));

  it('reports a problem if the following round is blocked', () =>
    expect(check({ units: CHARGE, window: MONTH })).toEqual(['broken']));
});

it("reveals a round's charge in polls only after the round's deadline", () => {
  let nowMs = 0;
  const forecast = new BudgetForecast({ now: () => nowMs } as ConstructorParameters<typeof BudgetForecast>[0]);
  forecast.holdUntil(100);
  jest.spyOn(forecast, 'blocksNextRound').mockReturnValue(true);
  const readAt = (atMs: number): boolean => {
    nowMs = atMs;
    forecast.updateExhaustion();
    return forecast.isExhausted;
  };
  expect([1, 100, 101].map(readAt)).toEqual([false, false, true]);
});
