/**
 * Compares a round's rows with the rows that the analysis prescribes. Comparing neighbours cannot replace this, because
 * it misses a bug that affects both histories equally.
 */
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { CHUNK } from '../../src/store/observations/rows/observations';
import { MIN_TRIAL_DRAW } from '../../src/store/observations/sample/draws';
import { WaitingRows } from '../../src/store/observations/rows/waiting-rows';
import { PlaceReader } from '../../src/worker/rounds/read-places';
import { useTestFolder } from '../support/test-directory';
import { type History, ReplayedStore, type StoreEvent } from './replayed-store';
import { BASE_TOKENS, observe, publish, send } from './reports';

/** With two pairs, this gives each 10 places and a quota of 8. */
const SETTINGS = { maxObservations: 45 };

const directory = useTestFolder();
let store: ReplayedStore;
beforeEach(() => {
  store = new ReplayedStore(directory());
});
afterEach(() => {
  store.close();
  jest.restoreAllMocks();
});

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i);
const ascending = (a: number, b: number): number => a - b;
const fill = (from: number, to: number, getDraw = (tag: number) => tag): StoreEvent =>
  send(...range(from, to).map((tag) => observe(tag, 'a', getDraw(tag))));

function runRound(events: readonly StoreEvent[], terms: Partial<History> = {}, startMs?: number) {
  const history = { models: ['a', 'b'], requestsPerPair: 100, settings: SETTINGS, ...terms };
  const [round] = store.replay({ ...history, events: [...events, ...publish(startMs)] });
  return { ...round, tags: round.rows.map((tokens) => tokens - BASE_TOKENS).sort(ascending) };
}

describe.each<[string, (tag: number) => number]>([
  ['descending', (tag) => 100 - tag],
  ['shuffled', (tag) => (tag * 37) % 61],
  ['tied', (tag) => tag % 7],
])('with %s draws', (_, getDraw) => {
  const batches = range(0, 6).map((batch) => fill(10 * batch, 10 * batch + 10, getDraw));
  const ranked = range(0, 60).sort((a, b) => getDraw(a) - getDraw(b) || a - b);

  it('counts the lowest draws, despite an abort and a restart', () => {
    const events = batches
      .toSpliced(4, 0, { kind: 'settle', outcome: 'unused' }, { kind: 'restart' })
      .toSpliced(2, 0, { kind: 'claim' });
    expect(runRound(events).tags).toEqual(ranked.slice(0, 8).sort(ascending));
  });

  it('retains exactly its places when the store grows', () => {
    expect(runRound([...batches, { kind: 'restart', maxObservations: 1000 }]).tags).toEqual(
      ranked.slice(0, 10).sort(ascending),
    );
  });
});

it('applies the start of the period after the quota', () => {
  expect(runRound([fill(0, 3), fill(3, 10)], {}, 1).tags).toEqual(range(3, 8));
});

it('counts each row once if a pair needs several chunks', () => {
  const terms = { requestsPerPair: 2 * CHUNK, settings: { maxObservations: 100 * CHUNK } };
  expect(runRound([fill(0, CHUNK + 1)], terms).tags).toEqual(range(0, CHUNK + 1));
});

it("adds the uncounted requests' scores, but repeats no counted score", () => {
  const reports = range(0, 8).map((tag) => observe(tag, 'a', tag, [0, 6, 7].includes(tag) ? { quality: 1 } : {}));
  const { config, vector } = runRound([send(...reports)], {
    requestsPerPair: 4,
    settings: { ...SETTINGS, scoresPerPair: 4 },
  });
  const { fields } = config.layout;
  const scores = fields.findIndex(({ name }) => name === 'quality_samples');
  expect(vector[scores] / fields[scores].scale).toBe(3);
});

describe('with a limit of three scores', () => {
  /** Each score identifies its request. The draws descend, so the last reports have the lowest ones. */
  const getScore = (tag: number): number => 2 ** tag / 256;

  function countScores(scored: readonly number[], requestsPerPair: number, scoresPerPair?: number) {
    const reports = range(0, 8).map((tag) =>
      observe(tag, 'b', 100 - tag, scored.includes(tag) ? { quality: getScore(tag) } : {}),
    );
    const settings = { ...SETTINGS, scoresPerPair };
    const { config, vector, tags, warnings } = runRound([send(...reports)], {
      requestsPerPair,
      maxScores: 3,
      settings,
    });
    const { fields } = config.layout;
    const f = fields.findIndex(({ name }) => name === 'quality');
    const [sum, count] = vector.subarray(fields.length + f);
    const scores = count / fields[f + 1].scale;
    const bits = (256 * (sum + scores * fields[f].centre_units)) / fields[f].scale;
    const counted = range(0, 8).filter((tag) => bits & (2 ** tag));
    expect(scores).toBe(counted.length);
    return { counted, requests: tags.length, warnings };
  }

  it('counts every request, but only the scores with the lowest draws', () => {
    expect(countScores([0, 1, 3, 4, 6], 8)).toEqual({ counted: [3, 4, 6], requests: 8, warnings: ['scores_limited'] });
  });

  it('reports nothing if the scores just reach the limit', () => {
    expect(countScores([0, 1, 3], 8)).toEqual({ counted: [0, 1, 3], requests: 8, warnings: [] });
  });

  it.each([
    [undefined, [7]],
    [2, [2, 7]],
    [250, [1, 2, 7]],
  ])('adds uncounted scores only within scoresPerPair %s and the limit', (scoresPerPair, expected) => {
    expect(countScores([0, 1, 2, 7], 4, scoresPerPair).counted).toEqual(expected);
  });

  it('applies the limit across chunks', () => {
    const reports = range(0, CHUNK + 9).map((tag) =>
      observe(tag, 'a', 1e6 - tag, { quality: Number(tag >= CHUNK + 6) }),
    );
    const terms = { requestsPerPair: 2 * CHUNK, maxScores: 3, settings: { maxObservations: 100 * CHUNK } };
    const { config, vector } = runRound([send(...reports)], terms);
    const f = config.layout.fields.findIndex(({ name }) => name === 'quality');
    expect(vector[f]).toBe(3 * config.layout.fields[f].centre_units);
  });
});

describe('when a policy moves a name to another pair', () => {
  const events: StoreEvent[] = [
    send(observe(0, 'b', 0), observe(1, 'b-2024-08-06', 1)),
    { kind: 'policy', models: ['b', 'b-2024-08-06'] },
  ];

  it('omits its rows even before they are evicted', () => {
    jest.spyOn(WaitingRows.prototype, 'listByServedKeys').mockReturnValueOnce([]);
    expect(runRound(events).tags).toEqual([0]);
  });

  it('does not restore them if the name returns', () => {
    expect(runRound([...events, { kind: 'policy', models: ['a', 'b'] }]).tags).toEqual([0]);
  });
});

it('reads only the counted comparisons of a watched pair', () => {
  const [key] = buildWatchKeys(['a', 'b']);
  const { config } = runRound([]);
  const rows = [-2, -1, 0].map((offset, id) => ({ id, key, draw: MIN_TRIAL_DRAW + offset, atMs: 0, requester: null }));
  function listReadIds(requests: number): number[] {
    const read = jest.fn().mockReturnValue([]);
    const sampler = { select: () => ({ rows }), getLimits: () => ({ requests }), quota: { requests } };
    const rules = { roundKey: 'c/1', keys: [key], requestsPerRequester: Infinity, scoresPerPair: 10 };
    Array.from(new PlaceReader({ read }, sampler as never, config, rules).read());
    return read.mock.calls.flatMap(([ids]) => ids as number[]);
  }
  expect([3, 1].map(listReadIds)).toEqual([[0, 1], [0]]);
});
