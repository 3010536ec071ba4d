import { statSync } from 'node:fs';
import { join } from 'node:path';
import { idsOfLitellm, idsOfPlain, scoredRequest } from '@secagg/gateway-formats/rows';
import { Database } from '@secagg/journal/sqlite';
import { useTestFolder } from '../../../../test/support/test-directory';
import { RowAdder } from '../../../worker/ingest/row-adder';
import { NameIndex } from './name-index';
import { observationMigrations, OBSERVATIONS_FILE } from '../observation-migrations';
import { type ObservationTables, openObservationTables } from '../observation-tables';
import { requesterHash } from '../rows/requester-hash';

const directory = useTestFolder();
const hash = requesterHash(new Uint8Array(32).fill(1));
const observation = { model: 'm', task: 't', success: true, latency_s: 1 };
const HOUR_MS = 3_600_000;

function withTables<T>(use: (tables: ObservationTables) => T, maxRememberedRequests?: number): T {
  const tables = openObservationTables({ dataDir: directory(), hash, maxRememberedRequests });
  try {
    return use(tables);
  } finally {
    tables.close();
  }
}
function withDatabase<T>(use: (database: Database) => T): T {
  const database = Database.open(join(directory(), OBSERVATIONS_FILE), observationMigrations);
  try {
    return use(database);
  } finally {
    database.close();
  }
}

it('finds requests stored in the hash format of earlier releases', () => {
  const ids = idsOfPlain('before');
  const first = 1;
  withDatabase((database) =>
    database.insert('reported_request', {
      request: hash(`request ${ids.own}`),
      observation: first,
      at_ms: HOUR_MS,
    }),
  );
  withTables(({ requests, observations }) => {
    observations.add([observations.buildRow(observation)], HOUR_MS);
    expect(requests.reports([ids]).linkIfDuplicate(ids)).toBe(true);
    expect(requests.reports([idsOfPlain('other')]).linkIfDuplicate(idsOfPlain('other'))).toBe(false);
    expect(requests.score(scoredRequest({ response: 'before' }), 0.5, HOUR_MS)).toBe('accepted');
    expect([...observations.read([first])]).toEqual([{ ...observation, quality: 0.5 }]);
    expect(requests.deleteChunkOlderThan(HOUR_MS + 1)).toBe(true);
    expect(requests.reports([ids]).linkIfDuplicate(ids)).toBe(false);
  });
});

it("stores a request's names hashed and in one row", () => {
  const all = Array.from({ length: 50 }, (_, i) => idsOfLitellm(`call-${i}`, { start: 1e9 + i, end: 1e9 + i + 1 }));
  withTables(({ requests }) => {
    const reports = requests.reports(all);
    all.forEach((ids, i) => reports.put(ids, i));
    reports.write(HOUR_MS);
    for (const ids of all) expect(requests.reports([ids]).linkIfDuplicate(ids)).toBe(true);
  });
  const rows = withDatabase((database) => database.all('SELECT names FROM request_names'));
  expect(rows).toEqual(all.map(() => [expect.stringMatching(/^(~[\w-]{22},?){3}$/) as string]));
});

/** Reports consecutive ids for 50 pairs in one transaction. */
function report(tables: ObservationTables, from: number, length: number): string[] {
  const adder = new RowAdder(tables, () => HOUR_MS);
  const rows = Array.from({ length }, (_, i) => ({
    kind: 'observation' as const,
    observation: { ...observation, task: `task-${i % 50}` },
    servedModel: 'served',
    ids: idsOfPlain(`request-${from + i}`),
  }));
  return tables.transaction(() => adder.add(rows));
}

describe('when more than maxRememberedRequests arrive', () => {
  it('remembers exactly the latest requests, also after a restart', () => {
    withTables((tables) => report(tables, 0, 110), 100);
    expect(withTables((tables) => report(tables, 9, 2), 100)).toEqual(['accepted', 'duplicate']);
  });

  it('loads only the remembered names into memory at startup', () => {
    withTables((tables) => report(tables, 0, 500));
    const add = jest.spyOn(NameIndex.prototype, 'add');
    withTables(() => undefined, 100);
    const rows = new Set(add.mock.calls.map(([, row]) => row));
    add.mockRestore();
    expect(rows.size).toBe(100);
  });

  it('deletes the older names without waiting for the periodic cleanup', () => {
    withTables((tables) => [report(tables, 0, 500), report(tables, 500, 1)], 100);
    expect(withDatabase((database) => database.get('SELECT count(*) FROM request_names'))).toEqual([101]);
  });
});

it('logs less than 2 KB for each report of a batch', () => {
  withTables((tables) => {
    report(tables, 0, 8000);
    tables.checkpoint();
    report(tables, 8000, 100);
    expect(statSync(join(directory(), `${OBSERVATIONS_FILE}-wal`)).size).toBeLessThan(100 * 2000);
  });
});
