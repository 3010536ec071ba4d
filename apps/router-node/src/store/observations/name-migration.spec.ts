import { join } from 'node:path';
import { Database } from '@secagg/journal/sqlite';
import { useTestFolder } from '../../../test/support/test-directory';
import { NameLog } from './links/name-log';
import { migrateSomeNames } from './name-migration';
import { observationMigrations, OBSERVATIONS_FILE } from './observation-migrations';

const directory = useTestFolder();
const RELEASED = observationMigrations.slice(0, 19);

function withDatabase<T>(use: (database: Database) => T, migrations = observationMigrations): T {
  const database = Database.open(join(directory(), OBSERVATIONS_FILE), migrations);
  try {
    return use(database);
  } finally {
    database.close();
  }
}

describe('when the node restarts after every step', () => {
  it('moves each name once, with its observation and time', () => {
    // An observation has six names with two times, so a step's limit falls inside an observation.
    const rows = Array.from({ length: 30 }, (_, i) => [`~name-${i}`, 1 + (i % 5), 1000 + (i % 2)] as const);
    withDatabase((old) => old.insertAll('reported_request', ['request', 'observation', 'at_ms'], rows), RELEASED);
    let steps = 0;
    while (!withDatabase((database) => migrateSomeNames(database, 8))) steps += 1;
    expect(steps).toBeGreaterThan(8);
    withDatabase((database) => {
      const moved = database
        .all('SELECT names, observation, at_ms FROM request_names')
        .flatMap(([names, ...columns]) => (names as string).split(',').map((name) => [name, ...columns].join()));
      expect(moved.sort()).toEqual(rows.map((row) => row.join()).sort());
      expect(new NameLog(database).find(rows.map(([name]) => name))).toEqual(rows.map(([, id]) => id));
      expect(database.all("SELECT name FROM sqlite_schema WHERE tbl_name = 'reported_request'")).toEqual([]);
    });
  });
});

it.each([
  ['trial_ticket', { nonce: new Uint8Array([1]), ranked_at_ms: 5 }],
  ['compared_request', { id: 7, nonce: new Uint8Array([1]), observation: 3, ranked_at_ms: 5, body: '{}' }],
])('retains the used ranking ids in %s', (table, row) => {
  withDatabase((old) => old.insert(table, row), RELEASED);
  withDatabase((database) => {
    expect(database.insert(table, 'id' in row ? { ...row, id: 8 } : row, 'ON CONFLICT DO NOTHING')).toBe(0);
    expect(database.all(`SELECT * FROM ${table}`)).toEqual([Object.values(row)]);
  });
});
