/** Fills the tables of release 0.6.0 with large rows, and tests that queries read only the rows that they return. */
import { join } from 'node:path';
import { countColdReads } from '@secagg/fixtures/sqlite-reads';
import { Database, type SqlValue } from '@secagg/journal/sqlite';
import { useTestFolder } from '../../../test/support/test-directory';
import { DecidedRoundTable } from './decided-rounds';
import { EvidenceTable, MisbehaviourTable } from './evidence';
import { AggregateTable, RoundHistory } from './round-history';
import { routerMigrations } from './router-migrations';

const ROW_BYTES = 100_000;
const directory = useTestFolder();

function createRows(round: number, size: number): Record<string, Record<string, SqlValue>> {
  const [body, large] = ['{}'.padEnd(size), new Uint8Array(size)];
  const [first, second, third, fourth] = [1, 2, 3, 4].map((byte) => Uint8Array.of(byte, round));
  const result = { round, round_time_ms: 1000 + round, of_use: 0, body };
  const dated = { round_key: `c/${round}`, at_ms: 2000 + round };
  const proof = { policy: first, roster: second, epoch_certificate: third, decision: fourth, announcement: large };
  const accused = { kind: 'kind', party: 'party', public_key: first, serial: 77, cluster: 'c' };
  return {
    round_history: { ...result, cluster: 'c', bytes: size, sums: new Uint8Array(8) },
    aggregate: { ...result, cluster: `c${round}` },
    fleet_document: { digest: first, body: large },
    decided_round: { ...dated, ...proof },
    evidence: { ...dated, receipt: first, message: large },
    misbehaviour: { ...accused, round, at_ms: dated.at_ms, message: large },
  };
}

function openUpgraded(rounds: number, size: number): Database {
  const path = join(directory(), 'router.db');
  const old = Database.open(path, routerMigrations.slice(0, 18));
  old.transaction(() => {
    for (let round = 1; round <= rounds; round++)
      for (const [table, row] of Object.entries(createRows(round, size))) old.insert(table, row);
  });
  old.close();
  return Database.open(path, routerMigrations);
}

it('retains every column during the upgrade', () => {
  const database = openUpgraded(1, 10);
  for (const [table, row] of Object.entries(createRows(1, 10)))
    expect(database.rows(`SELECT * FROM ${table}`).map((stored) => ({ ...(stored as object) }))).toEqual([row]);
  database.close();
});

(process.platform === 'linux' ? it : it.skip)('reads only the large values that a query returns', async () => {
  const database = openUpgraded(10, ROW_BYTES);
  const countRows = async (query: () => unknown) => Math.floor((await countColdReads(database, query)) / ROW_BYTES);
  const [history, aggregates] = [new RoundHistory(database), new AggregateTable(database)];
  expect(await countRows(() => history.getLatest('c', 3))).toBe(3);
  expect(await countRows(() => history.list('c'))).toBe(0);
  expect(await countRows(() => aggregates.latest('c5'))).toBe(1);
  expect(await countRows(() => aggregates.latestRound('c5'))).toBe(0);
  expect(await countRows(() => new DecidedRoundTable(database).decisionBody('c/55'))).toBe(0);
  expect(await countRows(() => new EvidenceTable(database).list())).toBe(0);
  expect(await countRows(() => new MisbehaviourTable(database).list())).toBe(0);
  database.close();
});
