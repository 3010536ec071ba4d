/** Tests how a node compensates for lost state after a restore from backup. */
import { randomBytes } from 'node:crypto';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { useTestFolder } from '../../../test/support/test-directory';
import { openRouterStore, type RouterStore } from './router-store';

const directory = useTestFolder();
const BUDGET = 1000;
const DAY_MS = 86_400_000;
const madeAtMs = 1_800_000_000_000;
const restoredAtMs = madeAtMs + 365 * DAY_MS;
const random = (length: number) => new Uint8Array(randomBytes(length));
const fleet = new LocalFleet({ routers: 2, committee: { size: 1, threshold: 1 }, random, nowMs: madeAtMs });

const open = (): RouterStore =>
  openRouterStore({ dataDir: directory() }, fleet.authority.publicKey, (error) => {
    throw error;
  });
const learn = ({ journal }: RouterStore) =>
  journal.append([{ type: 'fleet-updated', documents: fleet.view.documents }]);

/** Flags the database as `secagg backup` does, with the spending that `secagg restore` would record. */
function setRestoreFlag(assumedUnits: number | null = null): void {
  const backup = new DatabaseSync(join(directory(), 'router.db'));
  backup
    .prepare('INSERT INTO backup_mark (id, made_at_ms, assumed_units) VALUES (1, ?, ?)')
    .run(madeAtMs, assumedUnits);
  backup.close();
}

const describeLimits = ({ journal: { state } }: RouterStore) => ({
  left: ledgerBalance(state.ledger, { units: BUDGET, window: 'lifetime' }, restoredAtMs + DAY_MS).remainingUnits,
  sitsOutUntilMs: state.restoredAtMs,
});

it.each([
  ['after', true],
  ['before', false],
])('charges the whole budget once (backup made %s the first documents)', (_when, isKnown) => {
  const first = open();
  if (isKnown) learn(first);
  first.close();
  setRestoreFlag();

  const restored = open();
  restored.compensateForRestore(restored.restoreFlag!, BUDGET, restoredAtMs);
  restored.close();
  // A restart before the documents arrive must not repeat the recovery, which would delete new observations.
  const again = open();
  expect(again.restoreFlag).toBeUndefined();
  if (!isKnown) learn(again);
  expect(describeLimits(again)).toEqual({ left: 0, sitsOutUntilMs: restoredAtMs });
  again.close();
  const later = open();
  expect(later.journal.state).toEqual(again.journal.state);
  later.close();
});

it('sums the charges of several restores that precede the first documents', () => {
  open().close();
  for (const units of [300, 100]) {
    setRestoreFlag(units);
    const restored = open();
    restored.compensateForRestore(restored.restoreFlag!, BUDGET, restoredAtMs);
    restored.close();
  }
  const store = open();
  learn(store);
  expect(describeLimits(store).left).toBe(BUDGET - 400);
  store.close();
});

describe.each([
  ['after', true],
  ['before', false],
])("when a predecessor's charges are assumed %s the first documents", (_when, isKnown) => {
  const WINDOW_DAYS = 30;

  it.each([
    ['past', -10],
    ['future', 10],
  ])('counts a charge with a %s date for exactly its window', (_name, day) => {
    const first = open();
    if (isKnown) learn(first);
    first.compensateForRestore(
      { charges: [{ units: 300, datedMs: restoredAtMs + day * DAY_MS }] },
      BUDGET,
      restoredAtMs,
    );
    first.close();
    const store = open();
    if (!isKnown) learn(store);
    const { ledger } = store.journal.state;
    store.close();
    const getRemaining = (days: number) =>
      ledgerBalance(ledger, { units: BUDGET, window: { days: WINDOW_DAYS } }, restoredAtMs + (day + days) * DAY_MS)
        .remainingUnits;
    expect([WINDOW_DAYS, WINDOW_DAYS + 1].map(getRemaining)).toEqual([BUDGET - 300, BUDGET]);
  });
});
