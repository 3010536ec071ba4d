/** Changes each request in turn, and checks the bounds in docs/design/annex.md, "A limit per pair". */
import { createHash } from 'node:crypto';
import { getChangedRequestFactor } from '@secagg/schema/internal/layout/request-distance';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { UnsafeDraw } from '@secagg/test-support/random';
import { type DrawnRequest, type PairLimits, PairStore } from '../support/pair-store';
import { useTestFolder } from '../support/test-directory';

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

const LIMITS: [string, Partial<PairLimits>, number][] = [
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
];

describe.each(LIMITS)('with %s', (_, limits, maxRows) => {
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

const withValues = (request: DrawnRequest, values: Partial<DrawnRequest['observation']>): DrawnRequest => ({
  ...request,
  observation: { ...request.observation, ...values },
});

/** Leaves a score on two of every five requests, so that pairs need the scores of their uncounted requests. */
const thinScores = (requests: readonly DrawnRequest[]): DrawnRequest[] =>
  requests.map((request, i) => (i % 5 < 2 ? request : withValues(request, { quality: undefined })));

const getSquaredDistance = (a: Float64Array, b: Float64Array): number =>
  a.reduce((sum, units, i) => sum + (units - b[i]) ** 2, 0);

/** Gives a request the vector zero, although it retains its place. Its latency identifies it. */
function chooseWithZeroed(latency: number): Float64Array {
  const { observations } = store.tables;
  const read = observations.read.bind(observations);
  jest
    .spyOn(observations, 'read')
    .mockImplementationOnce(function* (...counted) {
      for (const row of read(...counted)) if (row.latency_s !== latency) yield row;
    })
    .mockImplementationOnce(function* (...uncounted) {
      for (const row of read(...uncounted)) yield row.latency_s === latency ? { ...row, quality: undefined } : row;
    });
  return store.choose().vector;
}

/** A score has the weight 1 on either side of its centre, and its count has the weight 0.75. */
const UNITS = 12_800;
const SQUARED_SCORE = (1 + 0.75 ** 2) * UNITS ** 2;
const SQUARED_EXCHANGE = (2 * UNITS) ** 2;

// With the target 250, the number of counted requests limits the scores.
describe.each<[string, Partial<PairLimits>, number]>([
  ['no limit', {}, 1],
  ["the pair's limit", { pair: 4, scoresPerPair: 3 }, 2],
  ["the node's limit", { node: 8 }, 2],
  ['both limits and a period', { pair: 4, node: 10, startMs: 3 }, 2],
  ['a requester limit', { requester: 2 }, 2],
  ['all three limits', { requester: 2, pair: 3, node: 7, startMs: 3 }, 4],
  ['a full store', { capacity: 20 }, 2],
  ["a full store and the pair's limit", { capacity: 24, pair: 3, scoresPerPair: 2 }, 4],
  ['a full store and all three limits', { capacity: 26, requester: 2, pair: 3, node: 7, startMs: 3 }, 8],
])('with scoresPerPair and %s', (_, limits, maxRows) => {
  const requests = thinScores(varyNames(createRequests(4, 32)));
  let all: Float64Array;
  let squaredNorm: number;
  beforeEach(() => {
    store = new PairStore(directory(), { ...UNLIMITED, scoresPerPair: 250, ...limits });
    all = run(requests).vector;
    squaredNorm = requestNorm(store.config.layout) ** 2;
  });

  it('changes only quality, and only at the limit of the pair or node', () => {
    const { fields } = store.config.layout;
    const plain = store.choose(0).vector;
    const changed = [...all.keys()].filter((i) => all[i] !== plain[i]).map((i) => fields[i % fields.length].name);
    const hasUncounted = limits.pair !== undefined || limits.node !== undefined;
    expect(changed.filter((name) => !name.startsWith('quality'))).toEqual([]);
    expect(changed.length > 0).toBe(hasUncounted);
  });

  it('bounds the effect of a removed request as without the setting', () => {
    const factor = maxRows === 2 ? getChangedRequestFactor(store.config.layout.fields, 3) : maxRows ** 2;
    for (const removed of requests) {
      const { vector } = run(requests.filter((request) => request !== removed));
      expect(getSquaredDistance(all, vector)).toBeLessThanOrEqual(factor * squaredNorm);
    }
  }, 120_000);

  it('lets an added or removed score exchange at most one other', () => {
    for (const [i, request] of requests.entries()) {
      const quality = request.observation.quality === undefined ? i % 2 : undefined;
      const { vector } = run(requests.map((other) => (other === request ? withValues(request, { quality }) : other)));
      expect(getSquaredDistance(all, vector)).toBeLessThanOrEqual(maxRows === 1 ? SQUARED_SCORE : SQUARED_EXCHANGE);
    }
  }, 120_000);

  it('lets a zeroed request admit at most one other score', () => {
    const bound = squaredNorm + (maxRows === 1 ? 0 : SQUARED_EXCHANGE - SQUARED_SCORE);
    for (const { observation } of requests)
      expect(getSquaredDistance(all, chooseWithZeroed(observation.latency_s!))).toBeLessThanOrEqual(bound);
  });
});

describe('when a zeroed request admits the opposite score', () => {
  it.each<[string, Partial<PairLimits>]>([
    ["the pair's limit", { pair: 2 }],
    ["the node's limit", { node: 2 }],
    ["the pair's limit with a full store", { pair: 2, capacity: 6, node: 4 }],
  ])('costs 1.38 times the rho at %s', (_, limits) => {
    store = new PairStore(directory(), { ...UNLIMITED, ...limits, scoresPerPair: 1 });
    // The first request has the largest norm, because its latency and its cost lie on knots.
    const values = { model: 'a', task: 'general', success: true, cost_usd: 0, tokens: 1 };
    const requests = [1, undefined, 0, 0, 0, 0, 0, 0].map((quality, i) => ({
      observation: { ...values, quality, latency_s: i },
      draw: i,
      atMs: i,
    }));
    const distance = getSquaredDistance(run(requests).vector, chooseWithZeroed(0));
    expect(distance / requestNorm(store.config.layout) ** 2).toBeCloseTo(1.38, 2);
  });
});

it('costs 2.38 times the rho if a trial request displaces both a row and a score', () => {
  store = new PairStore(directory(), { ...UNLIMITED, node: 4, scoresPerPair: 1 });
  const createRequest = (model: string, draw: number, quality?: number): DrawnRequest => ({
    observation: { model, task: 'general', success: true, latency_s: 0, cost_usd: 0, tokens: 1, quality },
    draw,
    atMs: 0,
  });
  const others = [
    createRequest('a', -1),
    createRequest('a', -2),
    createRequest('a', 1, 0),
    createRequest('b', 1, 1),
    createRequest('b', 2, 1),
  ];
  const distance = getSquaredDistance(run(others).vector, run([...others, createRequest('a', -3, 1)]).vector);
  expect(distance / requestNorm(store.config.layout) ** 2).toBeCloseTo(2.38, 2);
});

it('gives the vectors of 0.10.0 if scoresPerPair is absent', () => {
  const hash = createHash('sha256');
  for (const [i, [, limits]] of LIMITS.entries()) {
    if (i > 0) store.tables.close();
    store = new PairStore(directory(), { ...UNLIMITED, ...limits });
    hash.update(run(thinScores(varyNames(createRequests(3, 120)))).vector.join());
  }
  // Commit fa8a1713 computed this digest.
  expect(hash.digest('hex')).toBe('1840399a4928e3e6a23974b67475d02e3f6ca1f3484a9dc2028efba18ff16a5a');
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
        .map(({ observation }) => observation.latency_s!);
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
    store.tables.sample.setSignedPairs({ ...store.tables.buckets.signed!, models: ['x'] });
    expect(store.tables.sample.size).toBe(95);
  });

  it('leaves no spare unlisted rows for the next round', () => {
    const requests = createRequests(1, 100).map((row) => ({ ...row, observation: { ...row.observation, model: 'x' } }));
    run(requests).take('c/1');
    expect(store.tables.sample.size).toBe(95);
  });
});
