/** The JSON form of keys and receipts, and a node's behaviour on an unreliable connection. */
import * as fc from 'fast-check';
import { type FederatedRewardSignal, SecaggError } from '@secagg/schema';
import {
  type CoordinatorConnection,
  createSecureAggregationKeys,
  parseCoordinatorKeys,
  parseRouterKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { signRequest } from '../src/local/signed-requests';
import { TINY_FLEET } from './support/owners-fleet';

const reward_signals = { 'm:t': { success_rate: 0.5, avg_latency: 1, total_samples: 900 } };
const viaJson = (value: unknown) => JSON.parse(JSON.stringify(value));
const DECLARED = { signalMeasures: ['latency'], signalPeriodsDisjoint: true } as const;
const PATIENT = { collectMs: 200_000, committeeMs: 200_000 };

it('passes keys, rounds, contributions, receipts and results through JSON', () => {
  const keys = createSecureAggregationKeys(1, { catalogue: ['m:t'], ...TINY_FLEET, unsafeNoNoise: true });
  const coordinator = new SecureRewardAggregatorCoordinator(keys);
  const rounds = { openRound: () => viaJson(coordinator.openRound()), save: () => undefined };
  const node = new SecureRewardAggregatorNode(parseRouterKeys(viaJson(keys.routers[0])), rounds, DECLARED);
  const signal: FederatedRewardSignal = {
    schema_version: 1,
    aggregation_round: 1,
    participant_count: 1,
    cluster_hash: keys.clusterHash,
    timestamp: new Date().toISOString(),
    reward_signals,
  };
  node.keepReceipt(viaJson(coordinator.collectContribution(viaJson(node.encryptRewardSignal(signal)))).receipt);
  const { published } = viaJson(coordinator.performSecureAggregation({ minParticipants: 1 }));
  expect(node.receiveResult(published)?.signal.reward_signals['m:t'].total_samples).toBe(900);
  expect(() => node.keepReceipt({ 0: 1 } as never)).toThrow('expected bytes or a base64 string');
});

describe('stored keys', () => {
  const keys = createSecureAggregationKeys(3, { catalogue: ['m:t'] });
  const json = JSON.stringify(keys.routers[0], null, 2);

  it('may have a byte order mark and Windows line endings', () => {
    expect(parseRouterKeys(Buffer.from(`\uFEFF${json.replaceAll('\n', '\r\n')}\r\n`)).id).toBe('router-0');
  });

  it('are rejected by the parser of the other role', () => {
    expect(() => parseCoordinatorKeys(json)).toThrow('secagg-coordinator-keys');
    expect(() => parseRouterKeys(JSON.stringify(keys.coordinator))).toThrow('secagg-router-keys');
  });

  it('are rejected without being quoted if any character changes', async () => {
    const compact = JSON.stringify(keys.routers[0]);
    const property = fc.property(fc.nat(compact.length - 1), (i) => {
      const damaged = compact.slice(0, i) + (compact[i] === 'A' ? 'B' : 'A') + compact.slice(i + 1);
      expect(() => parseRouterKeys(damaged)).toThrow(SecaggError);
      expect(() => parseRouterKeys(damaged)).not.toThrow(/[\w+/]{20}/);
    });
    await fc.assert(property, { numRuns: 200 });
  });
});

describe('a node with a connection', () => {
  function createFleet(routers = 1) {
    const keys = createSecureAggregationKeys(routers, { catalogue: ['m:t'], ...TINY_FLEET });
    const saved = keys.routers.map((router) => JSON.stringify(router));
    const coordinator = new SecureRewardAggregatorCoordinator(parseCoordinatorKeys(viaJson(keys.coordinator)), {
      save: () => undefined,
    });
    const send = (message: string) => coordinator.handle(message);
    const restart = (connection: Partial<CoordinatorConnection> = {}, i = 0) =>
      new SecureRewardAggregatorNode(
        parseRouterKeys(saved[i]),
        {
          send,
          save: (json) => (saved[i] = json),
          ...connection,
        },
        DECLARED,
      );
    return {
      coordinator,
      send,
      restart,
      router: keys.routers[0],
      readState: () => parseRouterKeys(saved[0]).party.state,
    };
  }

  it('resends the same contribution after a crash and pays once', async () => {
    const { coordinator, send, restart, readState } = createFleet();
    const running = coordinator.runRound(PATIENT);
    const crash = new AbortController();
    const crashing = (message: string) => {
      if (JSON.parse(message).type !== 'contribution') return send(message);
      crash.abort();
      return Promise.reject(new Error('lost'));
    };
    const first = restart({ send: crashing }).participate({ reward_signals }, { abortSignal: crash.signal });
    await expect(first).rejects.toMatchObject({ name: 'AbortError' });
    expect(readState().ledger.open.size).toBe(1);
    expect((await restart().participate({ reward_signals }))?.signal).toEqual((await running).signal);
    expect([...readState().ledger.settled.values()]).toMatchObject([{ rounds: 1 }]);
  });

  it('refunds the charge of an aborted round', async () => {
    const { coordinator, restart, readState } = createFleet();
    const running = coordinator.runRound({ ...PATIENT, minParticipants: 2 });
    expect(await restart().participate({ reward_signals })).toBeUndefined();
    expect(await running).toMatchObject({ reason: 'insufficient_participants' });
    expect(readState().ledger).toMatchObject({ open: new Map(), settled: new Map() });
  });

  it('rejects a replayed announcement and transcript after a restart', async () => {
    const { coordinator, send, restart } = createFleet();
    let replay = {};
    const recording = async (message: string) => {
      const response = await send(message);
      replay = { ...replay, ...JSON.parse(response), work: undefined };
      return response;
    };
    await Promise.all([coordinator.runRound(PATIENT), restart({ send: recording }).participate({ reward_signals })]);
    const node = restart({ send: async () => JSON.stringify(replay) });
    await expect(node.participate({ reward_signals })).rejects.toMatchObject({ code: 'stale_round' });
  });

  it('serves on the committee without contributing', async () => {
    const { coordinator, send, restart, router } = createFleet(2);
    const stop = new AbortController();
    const member = restart();
    const serving = member.serveCommittee({ abortSignal: stop.signal });
    const running = coordinator.runRound({ ...PATIENT, collectMs: 1 });
    expect(await running).toMatchObject({ reason: 'insufficient_participants' });
    stop.abort();
    await serving;
    const poll = signRequest(router, { type: 'poll', party: router.id }, Date.now());
    expect(JSON.parse(await send(JSON.stringify(poll)))).toEqual({ revision: expect.any(Number) });
  });

  it('sends nothing that it could not save', async () => {
    const { coordinator, send, restart } = createFleet();
    const sent: string[] = [];
    const running = coordinator.runRound({ committeeMs: 200 });
    const node = restart({
      send: (message) => (sent.push(JSON.parse(message).type), send(message)),
      save: () => Promise.reject(new Error('disk full')),
    });
    await expect(node.participate({ reward_signals })).rejects.toThrow('disk full');
    expect(new Set(sent)).toEqual(new Set(['poll']));
    await running;
  });

  it.each(['<html>Bad Gateway</html>', '{}'])('reports the response %s as unavailable', async (response) => {
    const node = createFleet().restart({ send: async () => response, retryMs: 1 });
    await expect(node.participate({ reward_signals })).rejects.toMatchObject({ code: 'unavailable' });
  });
});
