import { join } from 'node:path';
import { Database } from '@secagg/journal/sqlite';
import { useTestFolder } from '../../../test/support/test-directory';
import { RejectedRoundTable } from './rejected-rounds';
import { routerMigrations } from './router-migrations';

const NO_CONSENT = { check: 'limits.accepted_terms', problem: 'no consent' };
const LATE = { check: undefined, problem: 'too late' };
const directory = useTestFolder();

function withTable<Result>(work: (table: RejectedRoundTable) => Result): Result {
  const database = Database.open(join(directory(), 'router.db'), routerMigrations);
  try {
    return work(new RejectedRoundTable(database));
  } finally {
    database.close();
  }
}

it.each([
  ['first', [NO_CONSENT, LATE]],
  ['last', [LATE, NO_CONSENT]],
])('retains a missing consent that comes %s, after a restart', (_, rejections) => {
  withTable((table) => rejections.forEach((rejection) => table.add('c', 1, rejection)));
  expect(withTable((table) => table.find('c', 1))).toEqual(NO_CONSENT);
});

it('retains only the latest rounds', () =>
  withTable((table) => {
    for (let round = 1; round <= 65; round++) table.add('c', round, LATE);
    expect([table.find('c', 1), table.find('c', 2)]).toEqual([undefined, LATE]);
  }));
