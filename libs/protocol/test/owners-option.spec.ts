/** Tests the aggregator classes with the recommended terms. */
import { randomBytes } from 'node:crypto';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { SignalAccumulator, type SignalAccumulatorOptions, transcriptMessage } from '@secagg/schema';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import {
  auditTranscript,
  createSecureAggregationKeys,
  parseRouterKeys,
  type SecureAggregationOptions,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { publishedResult } from '../src/core/result/published-result';
import { buildContribution } from '../src/core/router/contribute';
import { toEncryptedContribution } from '../src/local/contribution-json';
import { withSave } from './support/owners-fleet';

const PAIR = 'gpt-4:code';
const DAY_MS = 86_400_000;
const catalogue = [PAIR];

function createFleet(routers: number, options: Partial<SecureAggregationOptions> = {}) {
  const time = { nowMs: Date.UTC(2026, 0, 1) };
  const clock = (): number => time.nowMs;
  const keys = createSecureAggregationKeys(routers, { catalogue, clock, ...options });
  const coordinator = new SecureRewardAggregatorCoordinator(keys);
  const nodes = keys.routers.map((router) => {
    // Fresh noise would close the pair of exactly three routers in one of 50,000 rounds.
    const restored = parseRouterKeys(JSON.stringify(router), { clock, random: unsafeSeededRandom(router.id) });
    return new SecureRewardAggregatorNode(restored, withSave(coordinator), { signalPeriodsDisjoint: true });
  });
  const contribute = (index: number, rate = 0.95, requests = 2000, pairs = catalogue) => {
    const entry = { success_rate: rate, avg_latency: 1.5, total_samples: requests };
    const reward_signals = Object.fromEntries(pairs.map((pair) => [pair, entry]));
    const signal = { reward_signals, request_bounds: { latency_s: 60 } };
    return coordinator.collectContribution(nodes[index].encryptRewardSignal(signal));
  };
  const finish = () => coordinator.performSecureAggregation({ minParticipants: 1 });
  const [policy] = keys.fleet.view.policy.clusters;
  return { time, keys, policy, coordinator, nodes, contribute, finish };
}

it('limits the weight of a router that claims millions of failures', () => {
  const { contribute, finish } = createFleet(6, { unsafeNoNoise: true });
  for (let i = 0; i < 5; i++) contribute(i);
  contribute(5, 0, 5_000_000);
  expect(finish().signal?.reward_signals[PAIR]).toMatchObject({ total_samples: 12_500, success_rate: 9500 / 12_500 });
});

it('does not open the sum of too few routers', () => {
  const { policy, contribute, finish } = createFleet(8);
  for (let i = 0; i < 5; i++) contribute(i);
  expect(policy.min_participants_per_group).toBe(6);
  expect(finish()).toMatchObject({ signal: null, reason: 'insufficient_participants' });
});

describe('when the catalogue is not a product of models and tasks', () => {
  it('neither sends nor shows the other pairs', () => {
    const listed = ['a:chat', 'b:code'];
    const { keys, nodes, contribute, finish } = createFleet(3, { catalogue: listed, unsafeNoNoise: true });
    for (let i = 0; i < 3; i++) contribute(i, 0.5, 1000, [...listed, 'a:code']);
    const { published = new Uint8Array(), ...outcome } = finish();
    for (const result of [outcome, nodes[0].receiveResult(published)]) {
      expect(Object.keys(result?.signal?.reward_signals ?? {})).toEqual(listed);
      expect(JSON.stringify(result)).not.toMatch(/a:code|b:chat|:general/);
    }
    expect(nodes[0].missingKeys).toEqual(['a:code']);
    expect(nodes[0].signalReport).toMatchObject({ requests: 3000, counted: 2000 });

    const audited = auditTranscript(keys.fleet.authority.publicKey, transcriptMessage.decode(published));
    expect(audited.round.config.layout.keys).toContain('a:code');
    expect(audited.kind === 'opened' && Object.keys(publishedResult(audited).signal.reward_signals)).toEqual(listed);
  });
});

describe('when a router sends an invalid vector', () => {
  it.each<[Forgery, object]>([
    ['invalid-proof', { accepted: false, reason: 'bad_proof', message: expect.stringContaining('router-5') }],
    ['false-share', { accepted: true }],
  ])('names it and publishes the others (%s)', (forgery, collected) => {
    const { time, keys, coordinator, contribute, finish } = createFleet(6);
    for (let i = 0; i < 5; i++) contribute(i);
    const { party } = keys.routers[5];
    const round = party.check(coordinator.openRound(), time.nowMs);
    const vector = new Float64Array(round.dimension).fill(2 ** 35);
    const { bytes } = buildContribution(round, party.identity, vector, randomBytes, time.nowMs, forgery);
    expect(coordinator.collectContribution(toEncryptedContribution(bytes))).toMatchObject(collected);
    expect(finish()).toMatchObject({ invalidSenders: ['router-5'], signal: { participant_count: 5 } });
  });
});

describe('when the fleet has its own bounds', () => {
  const tight = { latencyBoundSeconds: 10, costBoundUsdPerToken: 1e-5 };

  function createCheapSignal(options: SignalAccumulatorOptions) {
    const accumulator = new SignalAccumulator(options);
    const request = { model: 'gpt-4', task: 'code', success: true, latency_s: 0.8, tokens: 1000, cost_usd: 0.0004 };
    for (let i = 0; i < 2500; i++) accumulator.add(request);
    return accumulator.take();
  }

  it('publishes the cost of a cheap model', () => {
    const { keys, coordinator, nodes, finish } = createFleet(6, tight);
    const signal = createCheapSignal({ ...tight, clock: keys.clock });
    for (const node of nodes) coordinator.collectContribution(node.encryptRewardSignal(signal));
    const { cost_efficiency: cost = NaN, avg_latency: latency } = finish().signal!.reward_signals[PAIR];
    expect(Math.abs(cost * 1e6 - 0.4)).toBeLessThan(0.2);
    expect(latency).toBeCloseTo(0.8, 0);
  });

  it('names both latency bounds if a signal declares a higher one', () => {
    const { keys, nodes } = createFleet(6, { ...tight, latencyBoundSeconds: 12.36 });
    expect(() => nodes[0].encryptRewardSignal(createCheapSignal({ clock: keys.clock }))).toThrow(
      /at most 12.36 s, got 60;.*latencyBoundSeconds/,
    );
  });

  it('names both cost bounds if a signal declares a higher one', () => {
    const { keys, nodes } = createFleet(6, { ...tight, latencyBoundSeconds: 60 });
    nodes[0].encryptRewardSignal(createCheapSignal({ clock: keys.clock }));
    const [{ code, detail }] = nodes[0].signalReport!.warnings;
    expect(code).toBe('signal_fields_withheld');
    expect(detail).toContain("request_bounds.cost_usd_per_token is 0.0001, but the fleet's bound is 0.00001;");
  });

  it.each([
    { latencyBoundSeconds: 0.001, costBoundUsdPerToken: 1e-9 },
    { latencyBoundSeconds: 14_400, costBoundUsdPerToken: 1 },
  ])('completes a round at the extremes %j', (bounds) => {
    const { keys, coordinator, nodes, finish } = createFleet(3, { ...bounds, owners: 'one' });
    const signal = createCheapSignal({ ...bounds, clock: keys.clock });
    for (const node of nodes) coordinator.collectContribution(node.encryptRewardSignal(signal));
    expect(nodes[0].withheldFields).toEqual([]);
    expect(finish().signal?.participant_count).toBe(3);
  });
});

describe('the budget', () => {
  it('covers a round every six hours by default', () => {
    const { policy } = createFleet(3);
    const roundsPerWindow = 4 * (policy.budget_window_days + 1);
    expect(policy.budget_rho_units).toBeGreaterThan(roundsPerWindow * policy.max_round_rho_units);
  });

  it('returns after its window', () => {
    const { time, nodes, contribute, finish } = createFleet(3, { privacy: { rounds: 1 } });
    const runRound = (): number | undefined => {
      for (let i = 0; i < 3; i++) contribute(i);
      const { signal, published = '' } = finish();
      for (const node of nodes) node.receiveResult(published);
      return signal?.privacy_budget_used;
    };
    expect(runRound()).toBeCloseTo(0.5);
    time.nowMs += 30 * DAY_MS;
    expect(runRound).toThrow(expect.objectContaining({ code: 'budget_exhausted' }));
    time.nowMs += DAY_MS;
    expect(runRound()).toBeCloseTo(0.5);
  });
});

const diagonal = Array.from({ length: 23 }, (_, i) => `model-${i}:task-${i}`);
it.each<[string, number, object]>([
  ['owners', 6, { owners: 'many' }],
  ['unit', 6, { owners: 'several', unit: 'router' }],
  ['unit', 6, { unit: 'requests' }],
  ['owners', 6, { owners: null }],
  ['fields', 6, { owners: 'several', fields: { cost: false } }],
  ['maxRequestsPerRouter', 6, { owners: 'one', maxRequestsPerRouter: 10 }],
  ['n', 2, {}],
  ['n', 6, { committee: { size: 7, threshold: 3 } }],
  ['minParticipants', 6, { minParticipants: 2 }],
  ['minRoutersPerPair', 6, { minRoutersPerPair: 0 }],
  ['minRoutersPerPair', 6, { minRoutersPerPair: '3' }],
  ['minRoutersPerPair', 6, { minRoutersPerPair: NaN }],
  ['minRoutersPerPair', 6, { minRoutersPerPair: 7 }],
  ['minRoutersPerPair', 6, { minRoutersPerPair: 3, privacy: { epsilon: 0.02 } }],
  ['privacy.epsilon', 6, { privacy: { epsilon: 9 } }],
  ['privacy.rounds', 6, { privacy: { rounds: 0 } }],
  ['epsilon', 6, { epsilon: 0.1 }],
  ['privacy', 6, { privacy: 0.1 }],
  ['privacy', 6, { privacy: null }],
  ['privacy.delta', 6, { privacy: { delta: 1e-9 } }],
  ['privacy.epsilon', 6, { privacy: { epsilon: '0.5' } }],
  ['privacy.deltaInverse', 6, { privacy: { deltaInverse: '1000000' } }],
  ['committee', 6, { committee: '3-of-5' }],
  ['committee', 6, { committee: { size: 2, threshold: 2 } }],
  ['committee.size', 6, { committee: { size: '4', threshold: 2 } }],
  ['unsafeNoNoise', 6, { unsafeNoNoise: 'true' }],
  ['latencyBoundSeconds', 6, { latencyBoundSeconds: 0 }],
  ['latencyBoundSeconds', 6, { latencyBoundSeconds: '10' }],
  ['costBoundUsdPerToken', 6, { costBoundUsdPerToken: 1e-10 }],
  ['costBoundUsdPerToken', 6, { costBoundUsdPerToken: NaN }],
  ['catalogue', 6, { catalogue: [] }],
  ['catalogue', 6, { catalogue: ['gpt-4'] }],
  ['catalogue', 6, { catalogue: diagonal }],
])('rejects an invalid %s at set-up (case %#)', (path, routers, options) => {
  expect(() => createFleet(routers, options)).toThrow(expect.objectContaining({ code: 'invalid', details: { path } }));
});
