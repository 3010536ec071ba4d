/** The classes with signals that have only the fields of GAP-371. */
import { parseSignal, SignalAccumulator } from '@secagg/schema';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import type * as Protocol from '../src';
import { withSave } from './support/owners-fleet';

const PAIR = 'gpt-4:code';
const ALL = ['latency', 'quality', 'cost'];
const VALUES = { success_rate: 0.8, avg_latency: 8, quality_score: 0.7, cost_efficiency: 3e-5, total_samples: 2500 };
const EXACT = { unsafeNoNoise: true };

let protocol: typeof Protocol;
let emitWarning: jest.SpyInstance;
beforeEach(() => {
  // Each test needs the state of a new process, in which no warning has been emitted.
  jest.isolateModules(() => void (protocol = jest.requireActual('../src')));
  emitWarning = jest.spyOn(process, 'emitWarning').mockImplementation();
});
afterEach(() => emitWarning.mockRestore());

const listWarnings = (): string[] => emitWarning.mock.calls.map(([message]) => message);
const plain = (values = {}) => ({ reward_signals: { [PAIR]: Object.freeze({ ...VALUES, ...values }) } });

function runRound(options: object, declarations: object, signal: object = plain()) {
  const random = unsafeSeededRandom('plain signals');
  const keys = protocol.createSecureAggregationKeys(6, { catalogue: [PAIR], random, ...options });
  const coordinator = new protocol.SecureRewardAggregatorCoordinator(keys);
  const nodes = keys.routers.map((router) => {
    const restored = protocol.parseRouterKeys(JSON.stringify(router), { random });
    return new protocol.SecureRewardAggregatorNode(restored, withSave(coordinator), declarations);
  });
  for (const node of nodes) coordinator.collectContribution(node.encryptRewardSignal(signal as never));
  const entries = coordinator.performSecureAggregation({ minParticipants: 6 }).signal?.reward_signals ?? {};
  return { node: nodes[0], entries, entry: entries[PAIR] };
}

describe('with signalMeasures', () => {
  it.each([
    [{ quality_score: 0, quality_samples: 0 }, []],
    [{ quality_score: NaN }, [expect.stringContaining(`quality_score of "${PAIR}" was NaN`)]],
    [{ quality_score: null }, [expect.stringContaining(`quality_score of "${PAIR}" was NaN, null`)]],
    [{ quality_score: undefined }, [expect.stringContaining(`quality_score of "${PAIR}" was NaN, null or absent`)]],
    [{ quality_score: null, quality_samples: 0 }, []],
  ])('counts a pair without its empty quality %p', (values, warnings) => {
    const { node, entry } = runRound(EXACT, { signalMeasures: ALL }, plain(values));
    expect([entry.total_samples, entry.quality_score]).toEqual([15_000, undefined]);
    expect([listWarnings(), node.signalReport?.warnings.map(({ detail }) => detail)]).toEqual([warnings, warnings]);
  });

  it.each([{}, { owners: 'one' }])('publishes all four values with %j', (options) => {
    const { entry } = runRound(options, { signalMeasures: ALL });
    for (const name of ['success_rate', 'avg_latency', 'quality_score', 'cost_efficiency'] as const)
      expect(Number(entry[name]) / VALUES[name]).toBeCloseTo(1, 1);
    expect(listWarnings()).toEqual([]);
  });

  it('uses the bounds that the keys sign', () => {
    const options = { owners: 'several', latencyBoundSeconds: 200 };
    const { entry } = runRound(options, { signalMeasures: ALL }, plain({ avg_latency: 150 }));
    expect(entry.avg_latency / 150).toBeCloseTo(1, 1);
  });

  it("gives a signal's own declarations precedence", () => {
    const signal = { ...plain({ avg_latency: 15 }), request_bounds: { latency_s: 10 } };
    const { entry } = runRound({ ...EXACT, latencyBoundSeconds: 20 }, { signalMeasures: ALL }, signal);
    expect(entry.avg_latency).toBeCloseTo(10);
  });

  it('clamps a mean above its bound, and warns once', () => {
    const { entry } = runRound(EXACT, { signalMeasures: ALL }, plain({ avg_latency: 90 }));
    expect(entry).toMatchObject({ avg_latency: expect.closeTo(60), total_samples: 15_000 });
    expect(listWarnings()).toEqual([expect.stringContaining('epsilon does not cover')]);
  });

  it('sends only the listed measures', () => {
    const { entry } = runRound(EXACT, { signalMeasures: ['latency', 'cost'] });
    expect(entry).toMatchObject({ avg_latency: expect.closeTo(8), cost_efficiency: expect.closeTo(3e-5, 7) });
    expect(entry).not.toHaveProperty('quality_score');
    expect(listWarnings()).toEqual([expect.stringContaining("signalMeasures: ['latency', 'cost', 'quality']")]);
  });

  it.each([{ signalMeasures: 'all' }, { signalMeasures: ['speed'] }, { signalMeasures: ALL, signalRateDecimals: 3 }])(
    'rejects %j',
    (declarations) => expect(() => runRound(EXACT, declarations)).toThrow(/signalMeasures/),
  );
});

describe('without signalMeasures', () => {
  it('warns once for all nodes, and states the declaration', () => {
    runRound({ owners: 'several' }, {}, { ...plain(), request_bounds: { latency_s: 60 } });
    expect(listWarnings()).toEqual([
      expect.stringMatching(/quality_score.*signalMeasures.*60 s.*unweighted and unrounded.*epsilon/),
    ]);
  });

  it('still rejects a signal that contradicts its own bound', () =>
    expect(() => runRound(EXACT, {}, { ...plain(), request_bounds: { latency_s: 5 } })).toThrow('exceeds'));

  it("publishes an accumulator's values after parseSignal", () => {
    const accumulator = new SignalAccumulator();
    accumulator.add({ model: 'gpt-4', task: 'code', success: true, latency_s: 3, quality: 0.5 });
    const clusterHash = 'ab'.repeat(32);
    const signal = parseSignal({ ...accumulator.take(), cluster_hash: clusterHash });
    const { entry } = runRound({ ...EXACT, owners: 'one', clusterHash }, {}, signal);
    expect(entry).toMatchObject({ avg_latency: expect.closeTo(3), quality_score: expect.closeTo(0.5) });
    expect(listWarnings()).toEqual([]);
  });
});

describe('when a round has a pair that the catalogue lacks', () => {
  const signal = { reward_signals: { [PAIR]: VALUES, 'gpt-4:chat': VALUES, 'private:code': VALUES } };
  const run = () => runRound({ ...EXACT, catalogue: [PAIR, 'other:chat'] }, { signalMeasures: ALL }, signal);

  it('publishes only the listed pair', () => expect(Object.keys(run().entries)).toEqual([PAIR]));

  it('reports the pairs that the catalogue or the round lacks', () => {
    const { node } = run();
    expect(node.missingKeys).toEqual(['gpt-4:chat', 'private:code']);
    expect(node.signalReport).toMatchObject({ requests: 7500, counted: 2500 });
  });
});
