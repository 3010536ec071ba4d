import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Database } from '@secagg/journal/sqlite';
import { ReportTally } from './report-tally';

const ROW = { key: 'a:general', servedKey: null };
let database: Database;
let tally: ReportTally;

beforeEach(() => {
  database = Database.openInMemory([]);
  tally = new ReportTally(database, { signed: undefined, isUnlisted: () => false });
});
afterEach(() => database.close());

function measureHeap(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return process.memoryUsage().heapUsed;
}

it('needs no memory per row that one transaction deletes', () => {
  const rows = 200_000;
  for (let id = 1; id <= rows; id += 1) tally.addStored(id, ROW);
  // A new transaction releases what the earlier changes have retained for a rollback.
  database.transaction(() => undefined);
  const before = measureHeap();
  database.transaction(() => {
    for (let id = 1; id <= rows; id += 1) tally.recordDeletion([[id, ROW.key, null, null]], 'period_restarted');
    expect((measureHeap() - before) / rows).toBeLessThan(40);
  });
});

it('reverts repeated changes of a count when the transaction fails', () => {
  database.transaction(() => tally.addStored(1, ROW));
  const before = tally.describe([]);
  const changeAndFail = (): never => {
    for (const id of [2, 3]) tally.addStored(id, ROW);
    for (const id of [1, 2, 3]) tally.recordDeletion([[id, ROW.key, null, null]], 'expired');
    throw new Error('disk full');
  };
  expect(() => database.transaction(changeAndFail)).toThrow('disk full');
  expect(tally.describe([])).toEqual(before);
});
