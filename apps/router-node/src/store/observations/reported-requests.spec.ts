import { join } from 'node:path';
import { idsOfLitellm, idsOfPlain, scoredRequest } from '@secagg/gateway-formats/rows';
import { Database } from '@secagg/journal/sqlite';
import { useTestFolder } from '../../../test/support/test-directory';
import { observationMigrations, OBSERVATIONS_FILE } from './observation-migrations';
import { type ObservationTables, openObservationTables } from './observation-tables';
import { requesterHash } from './row-seal';

const directory = useTestFolder();
const hash = requesterHash(new Uint8Array(32).fill(1));
const observation = { model: 'm', task: 't', success: true, latency_s: 1 };
const HOUR_MS = 3_600_000;

function withTables<T>(use: (tables: ObservationTables) => T): T {
  const tables = openObservationTables({ dataDir: directory(), hash });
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
  const first = withTables(({ observations }) => observations.add([observations.rowOf(observation)], HOUR_MS));
  withDatabase((database) =>
    database.insert('reported_request', {
      request: hash(`request ${ids.own}`),
      observation: first,
      at_ms: HOUR_MS,
    }),
  );
  withTables(({ requests, observations }) => {
    expect(requests.reports([ids]).isAgain(ids)).toBe(true);
    expect(requests.reports([idsOfPlain('other')]).isAgain(idsOfPlain('other'))).toBe(false);
    expect(requests.score(scoredRequest({ response: 'before' }), 0.5, HOUR_MS)).toBe('accepted');
    expect([...observations.read([first])]).toEqual([{ ...observation, quality: 0.5 }]);
    expect(requests.dropSomeOlder(HOUR_MS + 1)).toBe(true);
    expect(requests.reports([ids]).isAgain(ids)).toBe(false);
  });
});

it("stores a request's names hashed and adjacent in the index", () => {
  const all = Array.from({ length: 50 }, (_, i) => idsOfLitellm(`call-${i}`, { start: 1e9 + i, end: 1e9 + i + 1 }));
  withTables(({ requests }) => {
    const reports = requests.reports(all);
    all.forEach((ids, i) => reports.put(ids, i));
    reports.write(HOUR_MS);
    for (const ids of all) expect(requests.reports([ids]).isAgain(ids)).toBe(true);
  });
  const rows = withDatabase((database) => database.all('SELECT request, observation FROM reported_request ORDER BY 1'));
  expect(rows).toHaveLength(150);
  const owners = rows.map(([, owner]) => owner);
  expect(owners.filter((owner, i) => owner !== owners[i - 1])).toHaveLength(50);
  expect(rows.filter(([request]) => !/^~[\w-]{22}$/.test(request as string))).toEqual([]);
});
