import { UnsafeDraw } from '@secagg/test-support/random';
import { type ObservationTables, openObservationTables } from '../observation-tables';

const ROUND = 'c/1';
let tables: ObservationTables;
const count = (timesMs: number[]): string[] =>
  tables.observations.waiting.countByArrival(ROUND, timesMs, true).map(String).sort();

beforeEach(() => {
  tables = openObservationTables({ dataDir: null, hash: (text) => text });
  const { observations, claims } = tables;
  const random = new UnsafeDraw('arrivals');
  for (let i = 0; i < 200; i++) {
    const observation = { model: random.pick(['a', 'b', 'c']), task: 't', success: true, latency_s: 1 };
    const served = { servedKey: random.pick([null, 'a:t', 'd:t']), keyIsAnswer: random.pick([0, 1] as const) };
    observations.add([observations.buildRow(observation, i, served)], random.below(10));
    if (i === 150) claims.put({ roundKey: ROUND, observations: 0 }, { ...claims.findUnclaimedRange(), keys: null });
  }
});
afterEach(() => tables.close());

describe('with an unassigned claim', () => {
  it.each([[[]], [[0]], [[4]], [[2, 2, 7]], [[3, 10]]])('counts like a scan for the times %j', (timesMs) => {
    const unassigned = count(timesMs);
    while (!tables.claims.assignNextChunk());
    expect(unassigned).toEqual(count(timesMs));
  });

  it('reads the stored totals instead of the rows', () => {
    tables.shared.database.run("INSERT INTO observation_count VALUES ('only-in-totals:t', 7)");
    expect(count([])).toContain('0,only-in-totals:t,7');
  });
});
