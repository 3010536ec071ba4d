import { type Budget, type LedgerState } from '..';
import { decideCharge, decideCorrection } from './decide';
import { applyLedgerEvent, DAY_MS, emptyLedger } from './state';
import { computeBudgetOutlook } from './outlook';

const today = 20_000;
const nowMs = today * DAY_MS + 1;
const date = (day: number) => new Date(day * DAY_MS).toISOString().slice(0, 10);

/** Returns a ledger that was charged these amounts on consecutive days, ending today. */
const createLedger = (...units: number[]): LedgerState => ({
  ...emptyLedger(),
  settled: new Map(units.map((each, i) => [today - units.length + 1 + i, { units: each, rounds: 1 }])),
});

it('shows the daily balance and when the budget runs out', () => {
  const outlook = computeBudgetOutlook(createLedger(10, 10), { units: 50, window: 'lifetime' }, 10, nowMs);
  expect(outlook?.past).toEqual([
    { day: date(today - 2), left: 1 },
    { day: date(today - 1), left: 0.8 },
    { day: date(today), left: 0.6 },
  ]);
  expect(outlook?.ahead.slice(0, 5).map(({ left }) => left)).toEqual(
    [0.6, 0.4, 0.2, 0, 0].map((left) => expect.closeTo(left)),
  );
  expect(outlook?.runs_out).toBe(date(today + 4));
});

it('projects no exhaustion if the window frees budget in time', () => {
  const budget: Budget = { units: 50, window: { days: 3 } };
  expect(computeBudgetOutlook(createLedger(10, 10, 10), budget, 10, nowMs)?.runs_out).toBeNull();
  expect(computeBudgetOutlook(createLedger(10, 10, 10), { ...budget, units: 30 }, 10, nowMs)?.runs_out).toBe(
    date(today + 1),
  );
});

it('returns null if costs do not accumulate', () => {
  expect(
    computeBudgetOutlook(createLedger(10), { units: 50, window: 'lifetime', protects: 'event' }, 10, nowMs),
  ).toBeNull();
});

const HOUR = DAY_MS / 24;
const COST = 100;

/** Charges rounds at a fixed interval. Returns the ledger after each round, and the day of the first rejection. */
function simulate(budget: Budget, firstMs: number, everyMs: number) {
  const ledgers: { atMs: number; ledger: LedgerState }[] = [];
  let ledger = emptyLedger();
  const longest = budget.window === 'lifetime' ? 365 : 2 * budget.window.days + 7;
  for (let round = 1; ; round++) {
    const atMs = firstMs + (round - 1) * everyMs;
    if (atMs > firstMs + longest * DAY_MS) return { ledgers, refused: null };
    const decision = decideCharge(ledger, budget, { cluster: 'a', configHash: 'b', round, units: COST }, atMs);
    if (decision.outcome !== 'charged') return { ledgers, refused: Math.floor(atMs / DAY_MS) };
    ledger = applyLedgerEvent(ledger, decision.event);
    const correction = decideCorrection(ledger, { cluster: 'a', configHash: 'b', round }, COST, atMs);
    if (correction.outcome === 'settled') ledger = applyLedgerEvent(ledger, correction.event);
    ledgers.push({ atMs, ledger });
  }
}

describe.each<[string, Budget['window']]>([
  ['lifetime', 'lifetime'],
  ['one day', { days: 1 }],
  ['of 30 days', { days: 30 }],
  ['one year', { days: 365 }],
])('with a budget window of %s', (_, window) => {
  it.each([
    ['hourly', HOUR, 480],
    ['every six hours', 6 * HOUR, 81],
    ['daily', DAY_MS, 20],
    ['weekly', 7 * DAY_MS, 9],
  ])('predicts the day of exhaustion if rounds run %s', (_name, everyMs, lasts) => {
    const budget: Budget = { units: lasts * COST, window };
    const firstMs = today * DAY_MS + 13 * HOUR;
    const { ledgers, refused } = simulate(budget, firstMs, everyMs);
    for (const share of [0, 0.1, 0.5, 0.9]) {
      const second = Math.ceil(DAY_MS / everyMs);
      const { atMs, ledger } = ledgers[Math.max(second, Math.floor(share * (ledgers.length - 1)))];
      const announced = { firstAtMs: firstMs, announcedAtMs: atMs };
      for (const laterMs of [1, everyMs / 2, everyMs - 1]) {
        const told = computeBudgetOutlook(ledger, budget, COST, atMs + laterMs, announced)?.runs_out;
        if (refused === null) expect(told).toBeNull();
        else {
          const off = Date.parse(told ?? '') / DAY_MS - refused;
          expect(Math.abs(off)).toBeLessThanOrEqual(Math.max(1, 0.15 * (refused - atMs / DAY_MS), everyMs / DAY_MS));
        }
      }
    }
  });
});

it('makes no projection from a single round', () => {
  const outlook = computeBudgetOutlook(createLedger(10), { units: 50, window: 'lifetime' }, 10, nowMs);
  expect(outlook).toMatchObject({ ahead: [{ left: 0.8 }], runs_out: null });
});

describe('when a manual round follows the first round by a minute', () => {
  const budget: Budget = { units: 200 * COST, window: { days: 30 } };
  const ledger = { ...emptyLedger(), settled: new Map([[today, { units: 2 * COST, rounds: 2 }]]) };
  const announced = { firstAtMs: nowMs, announcedAtMs: nowMs + 60_000 };
  const project = (everyMs?: number, spreadBudget = false) =>
    computeBudgetOutlook(
      ledger,
      budget,
      COST,
      nowMs + 90_000,
      announced,
      everyMs === undefined ? undefined : { everyMs, costUnits: COST, spreadBudget },
    );

  it('projects the cost of the scheduled rounds', () => {
    const outlook = project(6 * HOUR);
    expect(outlook?.runs_out).toBeNull();
    expect(outlook?.ahead[1].left).toBeCloseTo(1 - (2 + 4 + 4) / 200, 3);
  });

  it('reports the day on which an hourly schedule exhausts the budget', () => {
    expect(project(HOUR)?.runs_out).toBe(date(today + Math.floor(198 / 24)));
  });

  it('predicts no rejection if the coordinator spreads the budget', () => {
    expect(project(HOUR, true)?.runs_out).toBeNull();
  });

  it('makes no projection without a schedule', () => {
    expect(project()).toMatchObject({ ahead: [{ left: 0.99 }], runs_out: null });
  });
});
