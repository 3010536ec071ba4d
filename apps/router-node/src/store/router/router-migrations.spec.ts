import { statSync } from 'node:fs';
import { join } from 'node:path';
import { Database } from '@secagg/journal/sqlite';
import { useTestFolder } from '../../../test/support/test-directory';
import { routerMigrations } from './router-migrations';

const directory = useTestFolder();
const open = (last = Infinity) =>
  Database.open(
    join(directory(), 'router.db'),
    routerMigrations.filter(({ number }) => number <= last),
  );

it('frees the write-ahead log after it rebuilds the tables', () => {
  open(18).close();
  const migrated = open();
  const { size } = statSync(join(directory(), 'router.db-wal'));
  migrated.close();
  expect(size).toBe(0);
});

it('fails to migrate a database that has pre-release observations', () => {
  const old = open(6);
  old.insert('observation', { key: 'm:t', body: '{}', received_at_ms: 1 });
  old.close();
  expect(() => open()).toThrow('start that version once');
  // The first release can still open the file, and moves the observations out.
  const moving = open(12);
  moving.run('DROP TABLE observation');
  moving.close();
  const moved = open();
  expect(moved.all("SELECT name FROM sqlite_master WHERE name IN ('observation', 'local_signal', 'unmoved')")).toEqual(
    [],
  );
  moved.close();
});
