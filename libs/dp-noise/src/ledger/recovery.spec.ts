/** Tests that no cost is lost when a ledger is replayed or inherited. */
import { decideCharge } from './decide';
import { addPastRound, applyLedgerEvent, DAY_MS, emptyLedger, inheritCosts } from './state';
import { availableAt } from './window';

const budget = { units: 100, window: { days: 30 } };
const invalid = expect.objectContaining({ code: 'invalid' });
const request = { cluster: 'c', round: 1, configHash: 'h', units: 10 };
const charge = { ...request, kind: 'charged', carriedUnits: 4, atMs: 7 * DAY_MS, endMs: 9 * DAY_MS } as const;
const ledger = applyLedgerEvent(addPastRound(emptyLedger(), 20, 5 * DAY_MS), charge);

it.each(['round', 'atMs', 'units', 'carriedUnits', 'endMs'])('rejects an event whose %s is text', (field) => {
  expect(() => applyLedgerEvent(emptyLedger(), { ...charge, [field]: '1' })).toThrow(invalid);
});

it('rejects an infinite time, at which every cost would have expired', () => {
  expect(() => decideCharge(emptyLedger(), budget, request, Infinity)).toThrow(invalid);
  expect(() => decideCharge(emptyLedger(), budget, { ...request, endMs: -Infinity }, 0)).toThrow(invalid);
});

it('frees the budget by date, even if an older round is added later', () => {
  expect(availableAt(addPastRound(ledger, 70, 2 * DAY_MS), budget, 1, 8 * DAY_MS)).toBe(33 * DAY_MS);
});

describe('an inherited ledger', () => {
  const first = inheritCosts(emptyLedger(), ledger, new Map());

  it('counts an open charge in full on its last day', () => {
    expect([...first.ledger.settled]).toEqual([
      [5, { units: 20, rounds: 1, requestUnits: 20 }],
      [9, { units: 10, rounds: 1, requestUnits: 14 }],
    ]);
  });

  it('prevents backdated charges', () => expect(first.ledger.latestDay).toBe(7));

  it('adds only the new costs of a later version', () => {
    const { settled } = inheritCosts(first.ledger, addPastRound(ledger, 3, 5 * DAY_MS), first.inherited).ledger;
    expect(settled).toEqual(new Map(first.ledger.settled).set(5, { units: 23, rounds: 2, requestUnits: 20 }));
  });

  it('refunds nothing for an older version', () => {
    expect(inheritCosts(first.ledger, addPastRound(emptyLedger(), 1, 5 * DAY_MS), first.inherited)).toEqual(first);
  });
});
