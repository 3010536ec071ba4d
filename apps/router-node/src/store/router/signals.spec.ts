import { join } from 'node:path';
import { type PublishedSignal } from '@secagg/client';
import { Database } from '@secagg/journal/sqlite';
import { useTestFolder } from '../../../test/support/test-directory';
import { routerMigrations } from './router-migrations';
import { AggregateTable } from './round-history';

const directory = useTestFolder();
let database: Database;
let table: AggregateTable;
beforeEach(() => {
  database = Database.open(join(directory(), 'router.db'), routerMigrations);
  table = new AggregateTable(database);
});
afterEach(() => database.close());

const put = (round: number, timeMs: number, keys: string[] = ['m:t']) =>
  table.put('c', { round: round as never, round_time_ms: timeMs }, {
    signal: { aggregation_round: round, reward_signals: Object.fromEntries(keys.map((key) => [key, {}])) },
  } as unknown as PublishedSignal);
const held = () => table.latest('c')?.round;

describe('the latest result', () => {
  it('is selected by time and then by round number', () => {
    put(Number.MAX_SAFE_INTEGER, 1000);
    put(5, 2000);
    expect(held()).toBe(5);
    put(6, 1999);
    expect(held()).toBe(5);
    put(7, 2000);
    expect(held()).toBe(7);
    expect(JSON.parse(table.latest('c')?.json ?? '')).toMatchObject({ signal: { aggregation_round: 7 } });
  });

  it('is not replaced by a fully withheld result if it is usable', () => {
    put(1, 1000, []);
    put(2, 2000, []);
    expect(held()).toBe(2);
    put(1, 1000);
    expect(held()).toBe(1);
    put(3, 3000, []);
    expect(held()).toBe(1);
    put(4, 4000);
    expect(held()).toBe(4);
  });

  it('from an earlier release is replaced by any usable result', () => {
    database.run("INSERT INTO aggregate (cluster, round, body) VALUES ('c', 99, '{}')");
    put(100, 1, []);
    expect(held()).toBe(99);
    put(2, 1);
    expect(held()).toBe(2);
  });
});
