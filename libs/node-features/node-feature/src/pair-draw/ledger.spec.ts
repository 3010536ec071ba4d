import { buildWatchKeys, parseWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { type DrawRules, type Pair } from './draw';
import { countEligible, createLedger, type DrawLedger, startDay } from './ledger';

const pair: Pair = { names: ['a', 'b'], models: ['a', 'b'] };
const rules: DrawRules = { traffic: ['all'], pairs: [pair], probability: 1, dailyRequests: 2, retentionMs: Infinity };
const round = { ...parseWatchKeys(buildWatchKeys(['a', 'b'])), atMs: 0, obstacle: undefined };
const open = (): DrawLedger => ({ ...createLedger(), round });

/** Returns whether each request is drawn if its coin selects it. Each letter is a request of one caller. */
const draw = (callers: string, ledger = open()) =>
  callers.split('').map((caller) => countEligible(ledger, rules, { caller, pair }, 0) !== undefined);

it('leaves half of the daily limit to other callers', () => {
  expect(draw('aaaaabcd')).toEqual([true, true, false, false, false, true, true, false]);
});

it('counts requests that the coin did not select', () => {
  const ledger = open();
  for (let i = 0; i < 2; i++) countEligible(ledger, rules, { caller: 'a', pair: undefined }, 0);
  expect(draw('ab', ledger)).toEqual([false, true]);
});

it("renews a caller's limit on the next day", () => {
  const ledger = open();
  draw('aaa', ledger);
  expect(draw('aabbc', startDay(ledger, 86_400_000))).toEqual([true, true, true, true, false]);
});

it('retains the daily count of an earlier release', () => {
  expect(draw('ab', { ...open(), eligibleToday: 3 })).toEqual([true, false]);
});

it('switches at most one other request if one is removed', () => {
  const switches = new Set<number>();
  for (let day = 0; day < 3 ** 8; day++) {
    const callers = day.toString(3).padStart(8, '0');
    const all = draw(callers);
    for (let removed = 0; removed < callers.length; removed++) {
      const rest = draw(callers.slice(0, removed) + callers.slice(removed + 1));
      switches.add(rest.filter((isDrawn, i) => isDrawn !== all[i < removed ? i : i + 1]).length);
    }
  }
  expect(switches).toEqual(new Set([0, 1]));
});
