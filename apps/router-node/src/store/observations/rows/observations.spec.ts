/** Checks the cost of preparing a round by row counts and query plans, which do not depend on the machine's speed. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { claim, settleClaim } from '../../../../test/support/stored-observations';
import { useTestFolder } from '../../../../test/support/test-directory';
import { Database, type SqlValue } from '@secagg/journal/sqlite';
import { type RoundConfig } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { chooseData } from '../../../worker/rounds/choose-data';
import { OBSERVATIONS_FILE } from '../observation-migrations';
import { type ObservationTables, openObservationTables } from '../observation-tables';

const directory = useTestFolder();
let tables: ObservationTables | undefined;
afterEach(() => {
  jest.restoreAllMocks();
  tables?.close();
  tables = undefined;
});

const open = (requestsPerRequester?: number): ObservationTables => {
  tables = openObservationTables({
    dataDir: directory(),
    hash: (requester) => requester,
    ...(requestsPerRequester === undefined ? {} : { requestsPerRequester }),
  });
  return tables;
};

/** Opens the database file directly. No node may have it open. */
function over<T>(act: (database: DatabaseSync) => T): T {
  const database = new DatabaseSync(join(directory(), OBSERVATIONS_FILE));
  try {
    return act(database);
  } finally {
    database.close();
  }
}

/** Inserts rows of one key directly, which is much faster than sealing them through the node. */
const fill = (rows: number, key: string, requester: string | null): void =>
  over((database) => {
    database
      .prepare(
        `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?)
         INSERT INTO observation (key, body, requester, received_at_ms) SELECT ?, '{}', ?, 1 FROM n`,
      )
      .run(rows, key, requester);
  });

/** Runs `act`, counting the rows that the database returns and recording the statements. */
function recordStatements<T>(act: () => T): { result: T; rows: number; statements: Map<string, SqlValue[]> } {
  const statements = new Map<string, SqlValue[]>();
  let rows = 0;
  const spies = (['all', 'rows', 'run'] as const).map((name) => {
    const real = Database.prototype[name] as (sql: string, ...values: SqlValue[]) => number | unknown[];
    return jest.spyOn(Database.prototype, name).mockImplementation(function (this: Database, sql, ...values) {
      statements.set(sql, values);
      const found = real.call(this, sql, ...values);
      rows += typeof found === 'number' ? found : found.length;
      return found;
    });
  });
  const result = act();
  for (const spy of spies) spy.mockRestore();
  return { result, rows, statements };
}

/** Prepares a round that takes up to `maxRequests` rows of the key `m:t`. */
function prepare(store: ObservationTables, maxRequests: number, key = 'c/1'): number {
  const layout = { keys: ['m:t', 'other:t'], fields: defaultFields(), max_requests_per_pair: 10_000 };
  const config = { layout, privacy: { unit: 'request', clip_norm: 2 ** 40 } } as unknown as RoundConfig;
  const chosen = chooseData(store, { config }, { maxRequests, requestsPerRequester: 1000, nowMs: 1 });
  store.transaction(() => chosen.take(key));
  return chosen.observations;
}

const add = (store: ObservationTables, count: number, requester?: string): number =>
  store.transaction(() =>
    store.observations.add(
      Array.from({ length: count }, () =>
        store.observations.buildRow({
          model: 'm',
          task: 't',
          success: true,
          latency_s: 1,
          ...(requester === undefined ? {} : { requester }),
        }),
      ),
      1,
    ),
  );

describe('preparing a round', () => {
  it('passes only a few rows through the driver, however many it takes', () => {
    const store = open(1000);
    for (let requester = 0; requester < 50; requester++) add(store, 200, `user ${requester}`);
    const { result, rows } = recordStatements(() => prepare(store, 5000));
    expect(result).toBe(5000);
    expect(rows).toBeLessThan(20);
  });

  it('leaves unlisted rows waiting', () => {
    open().close();
    fill(10_000, 'unlisted:t', null);
    const store = open();
    add(store, 200);
    expect(prepare(store, 100)).toBe(100);
    settleClaim(store, 'c/1', 'published');
    expect(store.observations.counts()).toEqual({ waiting: 10_000, taken: 0 });
  });

  it('never scans the table of observations', () => {
    const store = open(2);
    add(store, 10, 'ann');
    const { statements } = recordStatements(() => {
      prepare(store, 8);
      settleClaim(store, 'c/1', 'unused');
      claim(store, 'c/2', ['m:t']);
      settleClaim(store, 'c/2', 'published');
      store.observations.deleteChunkOlderThan(2);
      store.observations.countListed();
    });
    store.close();
    tables = undefined;
    const plans = over((database) =>
      [...statements].flatMap(([sql, values]) =>
        database
          .prepare(`EXPLAIN QUERY PLAN ${sql}`)
          .all(...values)
          .map(({ detail }) => ({ sql, detail: String(detail) })),
      ),
    );
    for (const index of ['observation_waiting', 'observation_by_age', 'observation_by_round'])
      expect(plans.some(({ detail }) => detail.includes(index))).toBe(true);
    expect(plans.filter(({ detail }) => /^SCAN observation\b/.test(detail))).toEqual([]);
  });
});
