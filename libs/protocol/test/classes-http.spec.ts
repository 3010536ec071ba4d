/** Tests who can read from the coordinator class, and its transport over HTTP. */
import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import { type AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import express from 'express';
import {
  type CoordinatorConnection,
  createSecureAggregationKeys,
  parseRouterKeys,
  type SecureAggregationOptions,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { estimateProvenBytes } from '../src/core/verified-inputs/capacity';
import { MAX_JSON_LENGTH } from '../src/local/json';
import { requireSignedPairs } from '../src/local/party-keys';
import { signRequest } from '../src/local/signed-requests';
import { createSignal, stoppedClock as clock, TINY_FLEET } from './support/owners-fleet';

const PATIENT = { collectMs: 200_000, committeeMs: 200_000 };
const signal = createSignal({ 'm:t': 2000 });
const save = (): void => undefined;
const listPairs = (count: number, task = 'general'): string[] =>
  Array.from({ length: count }, (_, i) => `model-${i}:${task}`);

function start(routers = 1, options: Partial<SecureAggregationOptions> = TINY_FLEET) {
  const keys = createSecureAggregationKeys(routers, { catalogue: ['m:t'], clock, ...options });
  const coordinator = new SecureRewardAggregatorCoordinator(keys.coordinator, { save });
  const connect = (connection: Omit<CoordinatorConnection, 'save'>, router = keys.routers[0]) =>
    new SecureRewardAggregatorNode(router, { ...connection, save });
  const ask = async (message: object) => JSON.parse(await coordinator.handle(message));
  return { keys, coordinator, connect, ask };
}

const servers: Server[] = [];
async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/secagg`;
}
afterEach(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

describe('handle', () => {
  it('gives a stranger one response before, during and after a round', async () => {
    const { keys, coordinator, connect, ask } = start();
    const [foreign] = start().keys.routers;
    const round = `${keys.clusterHash}/1`;
    const requests = [
      { type: 'poll', party: foreign.id },
      { type: 'poll', party: foreign.id, round },
      { type: 'poll', party: 'stranger' as typeof foreign.id, after: 0 },
      { type: 'contribution', round, body: '' },
      { type: 'statement', kind: 'report', round, body: '' },
    ] as const;
    const probes = requests.flatMap((request) => [
      request,
      { ...request, signature: '?' },
      signRequest(foreign, request, clock()),
    ]);
    const responses = new Set<string>();
    async function probe(): Promise<void> {
      for (const message of probes) responses.add(JSON.stringify(await ask(message)));
    }
    const node = connect({ send: (message) => probe().then(() => coordinator.handle(message)) });
    await probe();
    const [outcome] = await Promise.all([coordinator.runRound(PATIENT), node.participate(signal)]);
    await probe();
    expect(outcome.signal?.participant_count).toBe(1);
    expect([...responses].map((response) => JSON.parse(response))).toEqual([
      { revision: 0, error: { code: 'bad_token', message: expect.any(String) } },
    ]);
  });

  it('accepts a signature only for its request, router and minute', async () => {
    const { keys, ask } = start(2);
    const [router, other] = keys.routers;
    const poll = { type: 'poll', party: router.id, round: 'a/1' } as const;
    expect(await ask(signRequest(router, poll, clock() - 60_000))).toEqual({ revision: 0, finished: {} });
    for (const message of [
      { ...signRequest(router, poll, clock()), round: 'a/2' },
      signRequest(other, poll, clock()),
      signRequest(router, poll, clock() - 60_001),
    ])
      expect(await ask(message)).toHaveProperty('error.code', 'bad_token');
  });

  it('serves a node whose clock is an hour behind', async () => {
    const { keys, coordinator, connect } = start();
    const router = parseRouterKeys(JSON.stringify(keys.routers[0]), { clock: () => clock() - HOUR_MS });
    const node = connect({ send: (message) => coordinator.handle(message) }, router);
    const [, result] = await Promise.all([coordinator.runRound(PATIENT), node.participate(signal)]);
    expect(result?.signal.participant_count).toBe(1);
  });
});

describe('the listener', () => {
  it("runs a round of 48 pairs behind Express's default parsers", async () => {
    const catalogue = ['chat', 'code', 'maths', 'writing'].flatMap((task) => listPairs(12, task));
    const { keys, coordinator, connect } = start(3, { catalogue });
    let largest = 0;
    const app = express().use(express.json(), express.text(), express.raw(), express.urlencoded());
    app.use((request, _, next) => {
      largest = Math.max(largest, Number(request.headers['content-length']));
      next();
    });
    const url = await listen(app.post('/secagg', coordinator.listener));
    const sent = createSignal(Object.fromEntries(catalogue.map((pair) => [pair, 2000])));
    const [outcome, ...results] = await Promise.all([
      coordinator.runRound(PATIENT),
      ...keys.routers.map((router) => connect({ url }, router).participate(sent)),
    ]);
    expect(largest).toBeGreaterThan(100 * 1024);
    expect(outcome.signal?.participant_count).toBe(3);
    for (const result of results) expect(result?.signal).toEqual(outcome.signal);
  });

  it.each(['json', 'text', 'raw'] as const)('uses the body that express.%s has read', async (parser) => {
    const { keys, coordinator } = start();
    const url = await listen(express().use(express[parser]({ type: '*/*' }), coordinator.listener));
    const [router] = keys.routers;
    const body = JSON.stringify(signRequest(router, { type: 'poll', party: router.id }, clock()));
    const response = await fetch(url, { method: 'POST', body });
    expect([await response.json(), response.headers.get('cache-control')]).toEqual([{ revision: 0 }, 'no-store']);
  });

  it.each<[number, string, () => RequestInit]>([
    [405, 'expected a POST request', () => ({})],
    [400, 'expected JSON', () => ({ method: 'POST', body: '{' })],
    [401, 'not signed', () => ({ method: 'POST', body: '{"type":"poll","party":"router-0"}' })],
    [413, 'at most 33554432 bytes', () => ({ method: 'POST', body: Buffer.alloc(MAX_JSON_LENGTH + 1) })],
  ])('responds with %d and "%s"', async (status, message, createRequest) => {
    const response = await fetch(await listen(start().coordinator.listener), createRequest());
    expect([response.status, await response.text()]).toEqual([status, expect.stringContaining(message)]);
  });

  it('names a middleware that has discarded the body', async () => {
    const { coordinator, connect } = start();
    const url = await listen(
      (request, response) => void text(request).then(() => coordinator.listener(request, response)),
    );
    await expect(connect({ url }).participate(signal)).rejects.toThrow('a middleware has read the body');
  });

  it('has capacity for the largest catalogue', () => {
    const committee = { size: 7, threshold: 3 };
    const { keys } = start(20, { catalogue: listPairs(512), committee });
    const bytes = estimateProvenBytes(requireSignedPairs(keys.coordinator), 512, committee);
    expect((bytes * 4) / 3).toBeLessThan(MAX_JSON_LENGTH / 2);
  });
});

describe('a node with a URL', () => {
  it('does not follow a redirect', async () => {
    const target = jest.fn();
    const location = await listen(target);
    const url = await listen((_, response) => response.writeHead(307, { location }).end());
    await expect(start().connect({ url }).participate(signal)).rejects.toThrow('redirects (HTTP 307)');
    expect(target).not.toHaveBeenCalled();
  });

  it("names a body parser's limit", async () => {
    const { coordinator, connect } = start();
    const url = await listen(express().use(express.json({ type: '*/*', limit: 10 }), coordinator.listener));
    const rejection = { code: 'too_large', message: expect.stringContaining('32 MiB') };
    await expect(connect({ url }).participate(signal)).rejects.toMatchObject(rejection);
  });

  it('reports the status of a wrong path without quoting the URL', async () => {
    const url = `${await listen(express())}?key=secret`;
    const call = start().connect({ url, retryMs: 1 }).participate(signal);
    await expect(call).rejects.toThrow(/^(?!.*secret).*HTTP 404/);
  });

  it('stops a request when it is cancelled', async () => {
    const stop = new AbortController();
    const url = await listen(() => stop.abort('cancelled'));
    await expect(start().connect({ url }).participate(signal, { abortSignal: stop.signal })).rejects.toBe('cancelled');
  });

  it.each([
    [{ url: 'localhost:8080' }, 'expected an https:// URL'],
    [{ url: 'http://coordinator.example' }, 'would show the results'],
    [{ url: 'https://user:secret@coordinator.example' }, /^(?!.*secret).*credentials/],
    [{ url: 'https://coordinator.example', send: async () => '' }, 'exactly one'],
    [{}, 'exactly one'],
  ])('cannot be created with %j', (connection, message) => {
    expect(() => start().connect(connection)).toThrow(message);
  });
});
