import { join } from 'node:path';
import { type Budget, type LedgerEvent } from '@secagg/dp-noise';
import { applyLedgerEvent, emptyLedger } from '@secagg/dp-noise/internal/ledger/state';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { type RouterEvent } from '@secagg/protocol/internal/core/router/state';
import { Database } from '@secagg/journal/sqlite';
import { useTestFolder } from '../../../test/support/test-directory';
import { BudgetHistory, type LedgerEntry } from './budget-history';
import { routerMigrations } from './router-migrations';

const directory = useTestFolder();
const DAY_MS = 86_400_000;
const window: Budget = { units: 1_000_000, window: { days: 30 } };
const lifetime: Budget = { units: 1_000_000, window: 'lifetime' };

let database: Database;
let ledger = emptyLedger();
beforeEach(() => {
  database = Database.open(join(directory(), 'router.db'), routerMigrations);
  ledger = emptyLedger();
});
afterEach(() => database.close());

function note(history: BudgetHistory, event: LedgerEvent): void {
  ledger = applyLedgerEvent(ledger, event);
  const type = event.kind === 'charged' ? 'contribution-prepared' : 'round-settled';
  history.record([{ type, [event.kind === 'charged' ? 'charge' : 'ledger']: event } as unknown as RouterEvent]);
}

/** Simulates one round a day. The rounds are in turn corrected, released, and left unsettled. */
function simulate(history: BudgetHistory, days: number): void {
  for (let day = 1; day <= days; day++) {
    const round = { cluster: day % 2 ? 'a' : 'b', round: day, configHash: 'h' };
    note(history, { kind: 'charged', units: 100 + day, atMs: day * DAY_MS, endMs: (day + 5) * DAY_MS, ...round });
    if (day % 3 === 1) note(history, { kind: 'corrected', units: day, atMs: day * DAY_MS + 1, ...round });
    if (day % 3 === 2) note(history, { kind: 'released', atMs: day * DAY_MS + 1, ...round });
  }
}

/** Returns the total spending that the entries show. */
function spentIn(entries: readonly LedgerEntry[]): number {
  const rounds = new Map<string, number>();
  for (const { cluster, round, units } of [...entries].reverse()) rounds.set(`${cluster}/${round}`, units ?? 0);
  return [...rounds.values()].reduce((sum, units) => sum + units, 0);
}

it.each([
  ['a window', window, 100],
  ['a lifetime', lifetime, 40],
])('stays bounded and matches the ledger for %s budget', (_, budget, most) => {
  const history = new BudgetHistory(database, 20);
  simulate(history, 400);
  const nowMs = 400 * DAY_MS + 5;
  for (let times = 0; times < 2; times++) {
    history.compact(ledger, budget, nowMs);
    const entries = history.list(1000);
    expect(entries.length).toBeLessThan(most);
    expect(spentIn(entries)).toBe(ledgerBalance(ledger, budget, nowMs).spentUnits);
  }
});

it('retains the latest entries and merges older ones by cluster', () => {
  const history = new BudgetHistory(database, 3);
  const charge = (cluster: string, round: number, units: number) => {
    const key = { cluster, round, configHash: 'h' };
    note(history, { kind: 'charged', units: 100, atMs: round, ...key });
    note(history, { kind: 'corrected', units, atMs: round + 1, ...key });
  };
  for (const [cluster, round, units] of [
    ['a', 1, 10],
    ['b', 1, 1],
    ['a', 2, 20],
    ['a', 3, 30],
    ['a', 4, 40],
  ] as const)
    charge(cluster, round, units);
  const newest = history.list(3);
  history.compact(ledger, lifetime, 10);
  const shown = (entries: LedgerEntry[]) =>
    entries.map((entry) => [entry.cluster, entry.round, entry.units, entry.rounds]);
  expect(history.list(3)).toEqual(newest);
  expect(shown(history.list(10, newest[2].id))).toEqual([
    ['a', 3, 100, 1],
    ['a', 2, 30, 2],
    ['b', 1, 1, 1],
  ]);
  charge('a', 5, 50);
  charge('a', 6, 60);
  history.compact(ledger, lifetime, 10);
  expect(shown(history.list(10)).slice(-2)).toEqual([
    ['a', 4, 100, 4],
    ['b', 1, 1, 1],
  ]);
});
