/**
 * Compares a round's rows with the rows that the analysis prescribes. Comparing neighbours cannot replace this, because
 * it misses a bug that affects both histories equally.
 */
import { buildWatchKeys } from '@secagg/schema/internal';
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
