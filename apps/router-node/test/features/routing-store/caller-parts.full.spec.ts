import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { idsOfPlain, type IncomingRow, scoredRequest } from '@secagg/gateway-formats/rows';
import { Database } from '@secagg/journal/sqlite';
import {
  addToPart,
  type CallerParts,
  removeFailures,
  sumParts,
  UNATTRIBUTED,
} from '@secagg/node-routing/store/caller-parts';
import { addStatistics, noOwnStatistics, statisticsOf } from '@secagg/priors';
import { RowAdder } from '../../../src/worker/ingest/row-adder';
import { observationMigrations, OBSERVATIONS_FILE } from '../../../src/store/observations/observation-migrations';
import { requesterHash } from '../../../src/store/observations/rows/requester-hash';
import { openRoutingTables } from '../../support/routing-tables';
import { useTestFolder } from '../../support/test-directory';

const directory = useTestFolder();
const hash = requesterHash(randomBytes(32));
const success = statisticsOf({ success: true, latency_s: 1 });
const failure = statisticsOf({ success: false, latency_s: 1 });

it('stores a million callers in 32 parts without losing a request', () => {
  const parts: CallerParts = new Map();
  const ids = randomBytes(750_018).toString('base64url');
  for (let i = 0; i < 1e6; i++) addToPart(parts, ids.slice(i, i + 22), success);
  expect(parts.size).toBe(32);
  expect(sumParts(parts).count).toBe(1e6);
});

it("removes an outage from a caller's part although another caller fails more", () => {
  const parts: CallerParts = new Map([
    ['always failing', addStatistics(noOwnStatistics, failure, 1000)],
    ['a', addStatistics(success, failure, 10)],
  ]);
  removeFailures(parts, addStatistics(noOwnStatistics, failure, -12));
  expect(parts.get('a')).toMatchObject({ count: 1, successes: 1 });
  expect(parts.get('always failing')?.count).toBe(998);
});

it('retains the statistics of a release that did not record callers', () => {
  const released = Database.open(join(directory(), OBSERVATIONS_FILE), observationMigrations.slice(0, 10));
  released.insert('own_requests', { key: 'm:t', span_ms: 0, body: JSON.stringify(failure) });
  released.close();
  const tables = openRoutingTables({ dataDir: directory(), hash });
  tables.own.addByCaller('m:t', new Map([['a', success]]), 1000);
  expect(Object.fromEntries(tables.own.readSplitBuckets('m:t')[0].parts)).toEqual({
    [UNATTRIBUTED]: failure,
    a: success,
  });
  tables.close();
});

it('attributes late scores inside and outside the sample to a hashed caller', () => {
  const tables = openRoutingTables({ dataDir: directory(), hash, maxObservations: 20 });
  const adder = new RowAdder(tables, () => 1000);
  const add = (create: (id: string) => IncomingRow, from: number, to: number) =>
    tables.transaction(() => adder.add(Array.from({ length: to - from }, (_, i) => create(String(from + i)))));
  const observation = { model: 'm', task: 't', success: true, latency_s: 1, requester: 'end-user' };
  for (const from of [0, 100])
    add(
      (id) => ({ kind: 'observation', observation, ids: idsOfPlain(id), call: { caller: 'team-b' } }),
      from,
      from + 100,
    );
  add((id) => ({ kind: 'score', request: scoredRequest({ response: id }), quality: 1 }), 0, 200);
  const [{ parts }] = tables.own.readSplitBuckets('m:t');
  tables.close();
  expect([...parts].map(([caller, { quality }]) => [caller, quality.count])).toEqual([[hash('team-b'), 200]]);
  for (const file of readdirSync(directory()))
    expect(readFileSync(join(directory(), file)).includes('team-b')).toBe(false);
});
