/** Tests the high-level API with summaries, accumulators and their declarations. */
import { SignalAccumulator } from '@secagg/schema';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import {
  type AggregationOutcome,
  createSecureAggregationKeys,
  parseRouterKeys,
  type SecureAggregationOptions,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { withSave } from './support/owners-fleet';

const KEY = 'gpt-4:code';
let nowMs = Date.UTC(2026, 0, 1);
const clock = () => nowMs;

function start(routers: number, options: Partial<SecureAggregationOptions> = {}, declarations = {}) {
  const random = unsafeSeededRandom('request signals');
  const keys = createSecureAggregationKeys(routers, {
    catalogue: [KEY],
    owners: 'one',
    periodMs: 0,
    clock,
    random,
    ...options,
  });
  const coordinator = new SecureRewardAggregatorCoordinator(keys);
  const nodes = keys.routers.map((router) => new SecureRewardAggregatorNode(router, coordinator, declarations));
  const run = (signal: Parameters<SecureRewardAggregatorNode['encryptRewardSignal']>[0], contributors = routers) => {
    for (const node of nodes.slice(0, contributors)) coordinator.collectContribution(node.encryptRewardSignal(signal));
    return coordinator.performSecureAggregation({ minParticipants: 2 });
  };
  return { keys, coordinator, nodes, run };
}

const COUNTS_ONLY = { measures: ['success'] } as const;

const readEntry = (outcome: AggregationOutcome) => outcome.signal?.reward_signals[KEY];

const summary = (total_samples: number) => ({
  reward_signals: { [KEY]: { success_rate: 0.9, avg_latency: 1.5, total_samples, quality_score: 0.5 } },
});

describe('when signals have no declarations', () => {
  it.each([
    [3, 2, 5000],
    [6, 6, 100_000],
  ])('publishes the success rate of %i routers, %i with %i requests', (routers, contributors, requests) => {
    const entry = readEntry(
      start(routers, { ...COUNTS_ONLY, minParticipants: contributors }).run(summary(requests), contributors),
    );
    expect(Math.abs(Number(entry?.success_rate) - 0.9)).toBeLessThan(0.02);
    expect(Number(entry?.total_samples) / (contributors * requests)).toBeCloseTo(1, 1);
  });

  it('withholds a quality, and reports that on both sides', () => {
    const { nodes, run } = start(3);
    expect(run({ ...summary(5000), request_bounds: { latency_s: 60 } })).toMatchObject({
      withheld: expect.arrayContaining([expect.objectContaining({ measure: 'quality_score' })]),
    });
    expect(nodes[0].withheldFields.map(({ field }) => field)).toEqual(['quality_score']);
  });
});

it('withholds a declared latency that is mostly noise', () => {
  const reward_signals = { [KEY]: { success_rate: 0.9, avg_latency: 0.01, total_samples: 1000 } };
  expect(start(3).run({ reward_signals, request_bounds: { latency_s: 60 } })).toMatchObject({
    withheld: expect.arrayContaining([{ key: KEY, measure: 'avg_latency', reason: 'noise' }]),
  });
});

it('reports a scaled signal', () => {
  const { nodes, run } = start(3, { ...COUNTS_ONLY, owners: 'several' });
  run(summary(5000));
  expect(nodes[0].signalReport).toMatchObject({ requests: 5000, counted: 2500 });
  expect(nodes[0].signalReport?.notes[0].code).toBe('signal_scaled_down');
});

it('publishes scaled signals in a round without noise', () => {
  const catalogue = Array.from({ length: 5 }, (_, i) => `m:${i}`);
  const entries = catalogue.map((key, i) => [key, { success_rate: 1, avg_latency: 1, total_samples: 3000 + i }]);
  const { run } = start(6, { catalogue, unsafeNoNoise: true, owners: 'several' });
  const { signal } = run({ reward_signals: Object.fromEntries(entries), request_bounds: { latency_s: 60 } });
  expect(signal?.reward_signals['m:0'].success_rate).toBe(1);
});

it('publishes the rounded rates of declared GAP-371 routers in consecutive rounds', () => {
  const cluster_hash = 'cluster_for_tests_01';
  const declarations = { signalClusterHash: cluster_hash, signalPeriodsDisjoint: true, signalRateDecimals: 2 };
  const { run } = start(6, { ...COUNTS_ONLY, minParticipants: 6 }, declarations);
  const entry = { success_rate: 0.95, avg_latency: 1, total_samples: 150, region: 'eu' };
  for (const aggregation_round of [1, 2, 3]) {
    const outcome = run({ aggregation_round, cluster_hash, reward_signals: { [KEY]: entry } });
    expect(readEntry(outcome)?.success_rate).toBeCloseTo(0.95, 1);
  }
});

describe('with an accumulator', () => {
  const accumulator = new SignalAccumulator({ clock });
  function takeSignal() {
    for (let i = 0; i < 4000; i++)
      accumulator.add({
        model: 'gpt-4',
        task: 'code',
        success: true,
        latency_s: 5,
        ...(i % 4 === 0 && { quality: 0.8 }),
      });
    nowMs += 1000;
    return accumulator.take();
  }

  it('publishes latency and quality in consecutive rounds', () => {
    const { run } = start(3);
    for (const signal of [takeSignal(), takeSignal()]) {
      const entry = run(signal).signal?.reward_signals[KEY];
      expect(entry).toMatchObject({ avg_latency: expect.closeTo(5, 0), quality_score: expect.closeTo(0.8, 1) });
    }
  });

  it.each([
    ['the same signal', (signal: object) => signal],
    ['running totals without a period', () => summary(10_000)],
  ])('rejects %s in the next round, also after a restart', (_, createNext) => {
    const { keys, coordinator, run } = start(3);
    const signal = takeSignal();
    run(signal);
    nowMs += 1000;
    const restarted = new SecureRewardAggregatorNode(
      parseRouterKeys(JSON.stringify(keys.routers[0]), { clock }),
      withSave(coordinator),
    );
    expect(() => restarted.encryptRewardSignal(createNext(signal) as typeof signal)).toThrow(
      'could count a request twice',
    );
  });

  it('accepts a signal again after its round was aborted', () => {
    const { coordinator, nodes, run } = start(3);
    const signal = takeSignal();
    run(signal, 1);
    nodes[0].receiveResult(coordinator.abortRound().published as Uint8Array);
    expect(run(signal).signal?.participant_count).toBe(3);
  });
});

describe('when everything is withheld', () => {
  const readNumber = (outcome: object, pattern: RegExp) =>
    Number(pattern.exec((outcome as { message: string }).message)?.[1].replaceAll(',', ''));

  it('names a number of requests that is enough', () => {
    const needed = readNumber(start(3, COUNTS_ONLY).run(summary(10)), /report at least ([\d,]+) requests/);
    expect(readEntry(start(3, COUNTS_ONLY).run(summary(10 * Math.ceil(needed / 30))))).toBeDefined();
  });
});

it('names the missing catalogue', () => {
  expect(() => createSecureAggregationKeys(3, undefined as never)).toThrow('the option catalogue is missing');
});
