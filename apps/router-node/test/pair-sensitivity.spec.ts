/** Removes each request in turn, and checks the table in docs/design/privacy-analysis.md, "A limit per pair". */
import { requestNorm } from '@secagg/schema';
import { UnsafeDraw } from '@secagg/test-support/random';
import { type DrawnRequest, type PairLimits, PairStore } from './support/pair-store';
import { useTestFolder } from './support/test-directory';

const directory = useTestFolder();
const UNLIMITED = { pair: 1000, node: 1000, capacity: 1000 };
let store: PairStore;
afterEach(() => store.tables.close());

function createRequests(seed: number, length: number): DrawnRequest[] {
  const random = new UnsafeDraw(`pairs ${seed}`);
  return Array.from({ length }, (_, i) => ({
    observation: {
      model: random.pick([...'aaaaabbbccxy']),
      task: 'general',
      success: random.chance(0.7),
      quality: random.below(2),
      latency_s: i,
      requester: `user ${random.below(12)}`,
    },
    // The small range produces ties. Negative draws have the priority of trial rows.
    draw: random.below(100) - (random.chance(0.15) ? 2 ** 32 : 0),
    atMs: i,
  }));
}

/** Gives each pair several names, including one label that has every model behind it. */
const varyNames = (requests: readonly DrawnRequest[]): DrawnRequest[] =>
  requests.map(({ observation, ...request }, i) => {
    const model = [observation.model, `openai/${observation.model}`, `${observation.model}-2024-08-06`][i % 3];
    const task = i % 5 === 0 ? 'unlisted' : 'general';
    return { ...request, servedModel: model, observation: { ...observation, task, model: i % 2 ? 'a' : model } };
  });

function run(requests: readonly DrawnRequest[]): ReturnType<PairStore['choose']> {
  store.replay(requests);
  return store.choose();
}

const countChanges = (a: readonly number[], b: readonly number[]): number =>
  2 * new Set([...a, ...b]).size - a.length - b.length;

describe.each<[string, Partial<PairLimits>, number]>([
  ['no limit', {}, 1],
  ["the pair's limit", { pair: 6 }, 2],
  ["the node's limit", { node: 17 }, 2],
  ['both limits and a period', { pair: 6, node: 16, startMs: 5 }, 2],
  ['a requester limit', { requester: 2 }, 2],
  ['all three limits', { requester: 2, pair: 6, node: 16, startMs: 5 }, 4],
  ['a full store', { capacity: 60 }, 2],
  ['a full store that evicts a third', { capacity: 30, node: 20 }, 2],
  ['a full store and both limits', { capacity: 40, pair: 9, node: 24, startMs: 12 }, 4],
  ['a full store and all three limits', { capacity: 40, requester: 2, pair: 6, node: 17, startMs: 12 }, 8],
])('with %s', (_, limits, maxRows) => {
  const length = (limits.capacity ?? 20) + 16;
  beforeEach(() => {
    store = new PairStore(directory(), { ...UNLIMITED, ...limits });
  });

  it(`one request changes at most ${maxRows} rows`, () => {
    const norm = requestNorm(store.config.layout);
    const changes = [createRequests(1, length), varyNames(createRequests(2, length))].flatMap((requests) => {
      const all = run(requests);
      return requests.map((removed) => {
        const others = run(requests.filter((request) => request !== removed));
        const rows = countChanges(all.latencies, others.latencies);
        expect(Math.hypot(...all.vector.map((units, i) => units - others.vector[i]))).toBeLessThanOrEqual(rows * norm);
        return rows;
      });
    });
    expect(Math.max(...changes)).toBeLessThanOrEqual(maxRows);
    expect(Math.max(...changes)).toBeGreaterThanOrEqual(Math.min(2, maxRows));
  }, 120_000);

  it('values do not affect the selection', () => {
    const requests = createRequests(1, length);
    const changed = requests.map(({ observation, ...request }) => ({
      ...request,
      observation: { ...observation, success: !observation.success, quality: undefined },
    }));
    expect(run(changed).latencies).toEqual(run(requests).latencies);
  });
});

describe('when the store is full', () => {
  beforeEach(() => {
    store = new PairStore(directory(), { ...UNLIMITED, capacity: 100 });
  });

  it('selects the lowest draws of each pair, whenever they arrived', () => {
    const requests = createRequests(1, 600).map((request, i) => ({ ...request, draw: (i * 377) % 601 }));
    const lowest = (model: string, count: number): number[] =>
      requests
        .filter(({ observation }) => observation.model === model)
        .sort((a, b) => a.draw - b.draw)
        .slice(0, count)
        .map(({ observation }) => observation.latency_s);
    // The unlisted names have the other 24 of the 95 retained rows.
    expect(new Set(run(requests).latencies)).toEqual(
      new Set([lowest('a', 24), lowest('b', 24), lowest('c', 23)].flat()),
    );
  });

  it('selects and sums the same rows however a pair is named', () => {
    const requests = createRequests(1, 300);
    const { latencies, vector } = run(requests);
    expect(run(varyNames(requests))).toMatchObject({ latencies, vector });
  });

  it('evicts the spare rows before the buckets change', () => {
    store.replay(createRequests(1, 100));
    store.tables.reservoir.setSignedPairs({ ...store.tables.buckets.signed!, models: ['x'] }, store.sample);
    expect(store.tables.reservoir.size).toBe(95);
  });

  it('leaves no spare unlisted rows for the next round', () => {
    const requests = createRequests(1, 100).map((row) => ({ ...row, observation: { ...row.observation, model: 'x' } }));
    run(requests).take('c/1');
    expect(store.tables.reservoir.size).toBe(95);
  });
});
