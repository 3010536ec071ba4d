import { type RewardObservation, type RoundConfig, type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import * as fc from 'fast-check';
import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { readWaiting, settleClaim } from '../../../test/support/stored-observations';
import { useTestFolder } from '../../../test/support/test-directory';
import { type ObservationTables, openObservationTables } from '../../store/observations/observation-tables';
import { chooseData as chooseDataUnder, type SelectionLimits } from './choose-data';

const unlimited: SelectionLimits = {
  requestsPerRequester: Number.MAX_SAFE_INTEGER,
  maxRequests: 4,
  nowMs: 0,
};
const chooseData = (from: ObservationTables, round: Parameters<typeof chooseDataUnder>[1], rules = unlimited) =>
  chooseDataUnder(from, round, rules);

const directory = useTestFolder();
let store: ObservationTables;
/** The random draws for the next rows. Once they are used up, each row gets a higher draw than the previous one. */
let draws: number[];
const open = (): void => {
  let last = 1000;
  store = openObservationTables({
    dataDir: directory(),
    hash: (requester) => `hash of ${requester}`,
    draw: () => draws.shift() ?? (last += 1),
  });
};
beforeEach(() => {
  draws = [];
  open();
});
afterEach(() => store.close());

const layout: RoundLayout = {
  keys: ['a:x', 'b:y'],
  fields: defaultFields({ cost: true }),
  max_requests_per_router: 20_000,
  max_requests_per_pair: 10_000,
  max_participants: 10,
  word_bits: 48,
};
const roundOf = (clipNorm = 2 ** 40) => ({
  config: {
    cluster: 'abcdef0123456789',
    layout,
    privacy: { unit: 'request', clip_norm: clipNorm },
  } as unknown as RoundConfig,
});
const row = (model: string, task: string, latency: number): RewardObservation => ({
  model,
  task,
  success: latency > 2,
  latency_s: latency,
  cost_usd: 0.01,
  tokens: 100,
});
const rows = [
  row('a', 'x', 1),
  row('z', 'z', 9),
  row('b', 'y', 2),
  row('a', 'x', 3),
  row('b', 'y', 4),
  row('a', 'x', 5),
];
const put = (observations: readonly RewardObservation[]) =>
  store.transaction(() =>
    store.observations.add(
      observations.map((one) => store.observations.buildRow(one)),
      1,
    ),
  );
const waiting = () => readWaiting(store, ['a:x', 'b:y', 'z:z']);
const publish = (roundKey: string) => settleClaim(store, roundKey, 'published');
const requeue = (roundKey: string) => settleClaim(store, roundKey, 'unused');
const sumOf = (observations: readonly RewardObservation[]) => [...accumulate(layout, observations).vector];

describe('the data of a round', () => {
  it('consists of the listed observations with the lowest draws', () => {
    draws = [9, 1, 5, 4, 3, 2];
    put(rows);
    const chosen = chooseData(store, roundOf());
    expect(chosen.observations).toBe(4);
    expect([...chosen.vector]).toEqual(sumOf(rows.slice(2)));
  });

  it('leaves no backlog of listed observations after publication', () => {
    put(rows);
    chooseData(store, roundOf()).take('c/1');
    const later = row('a', 'x', 7);
    put([later]);
    publish('c/1');
    expect(waiting()).toEqual([rows[1], later]);
  });

  it('waits again in full if the round does not use it', () => {
    put(rows);
    chooseData(store, roundOf()).take('c/1');
    requeue('c/1');
    expect(waiting()).toEqual(rows);
  });

  it('stays out of later rounds if the node restarts before assigning it', () => {
    put(rows);
    chooseData(store, roundOf()).take('c/1');
    store.close();
    open();
    expect(chooseData(store, roundOf()).observations).toBe(0);
  });

  it('is complete when it spans several pages', () => {
    const many = Array.from({ length: 4500 }, (_, i) => (i % 3 === 0 ? row('a', 'x', i / 1000) : row('b', 'y', 1)));
    put(many);
    const chosen = chooseData(store, roundOf(), { ...unlimited, maxRequests: 4500 });
    expect([...chosen.vector]).toEqual(sumOf(many));
    chosen.take('c/1');
    publish('c/1');
    expect(store.observations.counts()).toEqual({ waiting: 0, taken: 0 });
  });

  it('respects the limit for each requester across keys', () => {
    const ofAnn = [row('a', 'x', 1), row('b', 'y', 2), row('a', 'x', 3)].map((one) => ({ ...one, requester: 'ann' }));
    const others = [{ ...row('a', 'x', 4), requester: 'bob' }, row('a', 'x', 5), row('a', 'x', 6)];
    put([...ofAnn, ...others]);
    const chosen = chooseData(store, roundOf(), { ...unlimited, requestsPerRequester: 2 });
    expect([...chosen.vector]).toEqual(sumOf([...ofAnn.slice(0, 2), ...others.slice(0, 2)]));
  });

  it('is zero without data', () => {
    expect(chooseData(store, roundOf()).vector.every((value) => value === 0)).toBe(true);
  });

  it('clips each request to the bound', () => {
    put([row('a', 'x', 60), row('a', 'x', 60)]);
    const bound = 100;
    const { vector } = chooseData(store, roundOf(bound));
    expect(Math.hypot(...vector)).toBeLessThanOrEqual(2 * bound);
    expect(Math.hypot(...vector)).toBeGreaterThan(bound);
  });

  it.each([
    [undefined, 0],
    [2, 0],
    [1, 1],
  ])('uses a sum with the example bound %s in %i rounds of bound 1', (exampleBound, observations) => {
    const vector = { length: 1, bound_nanos: 1e9, bound_units: 100, max_examples: 10 };
    store.localVector.put({ after: 0, values: Float64Array.of(5), exampleBound }, 0);
    const config = { ...roundOf().config, round: 1, layout: { ...layout, vector } } as RoundConfig;
    expect([...chooseData(store, { config }).vector]).toEqual([500 * observations]);
  });
});

describe('over any sequence of reports, rounds and restarts', () => {
  const KEYS = ['a:x', 'b:y'];
  const step = fc.oneof(
    fc.record({ kind: fc.constant('put'), keys: fc.array(fc.constantFrom(...KEYS), { minLength: 1, maxLength: 6 }) }),
    fc.record({ kind: fc.constant('round'), keys: fc.subarray(KEYS, { minLength: 1 }) }),
    fc.record({ kind: fc.constantFrom('publish', 'abandon', 'requeue'), which: fc.nat() }),
    fc.record({ kind: fc.constantFrom('restart', 'assign') }),
  );

  it('never puts an observation into two rounds that can be published', async () => {
    let reused = 0;
    await fc.assert(
      fc.property(fc.array(step, { minLength: 10, maxLength: 40 }), (steps) => {
        store.close();
        truncateSync(join(directory(), 'observations.db'));
        open();
        const [inUse, returned] = [new Set<number>(), new Set<number>()];
        const openRounds = new Map<string, number[]>();
        steps.forEach((one, index) => {
          if (one.kind === 'put') put(one.keys.map((key) => row(key[0], key[2], 1)));
          else if (one.kind === 'assign') store.claims.assignNextChunk();
          else if (one.kind === 'restart') {
            store.close();
            open();
          } else if (one.kind === 'round') {
            const read = jest.spyOn(store.observations, 'read');
            const config = { ...roundOf().config, layout: { ...layout, keys: [...one.keys] } };
            chooseData(store, { config }).take(`c/${index}`);
            const ids = [...read.mock.calls[0][0]];
            read.mockRestore();
            expect(ids.filter((id) => inUse.has(id))).toEqual([]);
            for (const id of ids) inUse.add(id);
            reused += ids.filter((id) => returned.has(id)).length;
            openRounds.set(`c/${index}`, ids);
          } else if ('which' in one && openRounds.size > 0) {
            const [key, ids] = [...openRounds][one.which % openRounds.size];
            openRounds.delete(key);
            if (one.kind === 'publish') return publish(key);
            if (one.kind === 'abandon') return settleClaim(store, key, 'abandoned');
            requeue(key);
            for (const id of ids) if (inUse.delete(id)) returned.add(id);
          }
        });
      }),
      { numRuns: 60 },
    );
    expect(reused).toBeGreaterThan(0);
  });
});
