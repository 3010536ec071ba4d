import { join } from 'node:path';
import { createTasks } from '@secagg/fixtures/tasks';
import { useTestFolder } from '../../../test/support/test-directory';
import { Database } from '@secagg/journal/sqlite';
import { type EndedClaim, ClaimSettler, ClaimOutcomeTable } from './claim-outcomes';
import { routerMigrations } from './router-migrations';

const directory = useTestFolder();
let database: Database;
let table: ClaimOutcomeTable;
beforeEach(() => {
  database = Database.open(join(directory(), 'router.db'), routerMigrations);
  table = new ClaimOutcomeTable(database);
});
afterEach(() => {
  jest.useRealTimers();
  database.close();
});

/** Creates a fake store that fails the given number of times before it succeeds. */
function createSettler(failures: number) {
  const done: string[] = [];
  let left = failures;
  const settleClaim = async ({ roundKey, outcome: how }: EndedClaim): Promise<void> => {
    if (left-- > 0) throw new Error('no');
    done.push(`${roundKey} ${how}`);
  };
  return {
    done,
    claims: new ClaimSettler(table, { getUnlessDamaged: () => undefined }, { settleClaim }, createTasks()),
  };
}

describe('the outcome of a claim', () => {
  it('runs after its transaction commits and is then removed', async () => {
    const { done, claims } = createSettler(0);
    database.transaction(() => {
      claims.settle('c/1', 'published');
      expect(done).toEqual([]);
    });
    expect(table.all()).toEqual([{ roundKey: 'c/1', outcome: 'published' }]);
    await new Promise(setImmediate);
    expect([done, table.all()]).toEqual([['c/1 published'], []]);
  });

  it('is retried until the store succeeds', async () => {
    jest.useFakeTimers();
    const { done, claims } = createSettler(3);
    claims.settle('c/1', 'unused');
    claims.settle('c/2', 'published');
    await jest.advanceTimersByTimeAsync(1);
    expect(done).toEqual([]);
    await jest.advanceTimersByTimeAsync(10_000);
    expect([done, table.all()]).toEqual([['c/1 unused', 'c/2 published'], []]);
  });

  it('is resumed after a restart', async () => {
    jest.useFakeTimers();
    createSettler(1).claims.settle('c/1', 'published');
    await jest.advanceTimersByTimeAsync(1);
    const { done, claims } = createSettler(0);
    await claims.settlePending();
    expect(done).toEqual(['c/1 published']);
  });
});
