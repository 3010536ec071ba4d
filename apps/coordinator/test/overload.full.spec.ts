/**
 * Tests an overloaded coordinator. Every client that honours Retry-After is eventually served, and other clients cannot
 * block it.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { type Bytes, type OpenRound, SecaggError } from '@secagg/schema';
import { until } from '@secagg/test-support/wait';
import { Pool, request } from 'undici';
import { WaitingRouters } from '../src/fleet/waiting-routers';
import { SharedContributionStore } from '../src/replicas/shared-contributions';
import { type ContributionStore, JournalContributionStore } from '../src/state/contributions';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { HttpRouter, operatorRequest } from './support/parties';

const ROUTERS = 20;
const fleet = new CoordinatorFleet({
  preset: 'recommended-exact',
  routers: ROUTERS,
  committee: { size: 1, threshold: 1 },
});
let running: TestCoordinator;
let open: OpenRound;
let bodies: Bytes[];
const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
const sockets: Socket[] = [];
const url = () => `${running.origin}/v1/clusters/${fleet.cluster}/rounds/1/contributions`;

beforeAll(async () => {
  const limits = {
    requestsAtWork: 1,
    perRouterPerSecond: 1,
    perRouterBurst: 20,
    waitsPerRouter: 2,
    headersTimeoutMs: 3000,
    bodyGraceMs: 3000,
  };
  running = await TestCoordinator.start(fleet, fleet.config({ limits }));
  running.startCommittee(1);
  await running.waitForEpoch();
  open = await running.client.startRound(
    fleet.cluster,
    operatorRequest(fleet, fleet.operator, {
      action: 'start-round',
      cluster: fleet.cluster,
      overrides: { duration_ms: 120_000 },
    }),
  );
  bodies = routers.map((router) => router.build(open, 2));
});
afterAll(async () => {
  for (const socket of sockets) socket.destroy();
  await running.stop();
});

it('accepts every retrying router with a concurrency limit of one', async () => {
  const pool = new Pool(running.origin, { connections: ROUTERS, pipelining: 1 });
  // Open the connections first, so that all contributions arrive at the same moment.
  await Promise.all(
    fleet.routers.map(async ({ id }) => {
      const path = `/v1/clusters/${fleet.cluster}/rounds/open?router=${id}&after=9&wait_ms=300`;
      await (await pool.request({ method: 'GET', path, headers: running.client.getReadHeaders(path) })).body.dump();
    }),
  );
  // Stall one contribution in the only slot, because a fast coordinator could serve the whole burst one at a time.
  let release = () => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  const store: ContributionStore = (fleet.databaseUrl ? SharedContributionStore : JournalContributionStore).prototype;
  const take = jest.spyOn(store, 'take').mockImplementationOnce(async function (this: ContributionStore, arrival) {
    await released;
    return this.take(arrival);
  });
  const stalled = routers[1].send(running.client, open, bodies[1]);
  await until(() => take.mock.calls.length > 0);
  await Promise.all(
    bodies.slice(2).map(async (body) => {
      const first = await pool.request({ method: 'POST', path: new URL(url()).pathname, body });
      await first.body.dump();
      expect(first.statusCode).toBe(503);
      expect(Number(first.headers['retry-after'])).toBeGreaterThanOrEqual(1);
    }),
  ).finally(release);
  await stalled;
  take.mockRestore();
  await Promise.all(
    routers.slice(2).map(async (router, i) => {
      // Retry as a node does: the client honours Retry-After, and the node retries while the round is open.
      await until(() =>
        router.send(running.client, open, bodies[i + 2]).then(
          () => true,
          (error: unknown) => {
            if (error instanceof SecaggError && error.code === 'unavailable') return false;
            throw error;
          },
        ),
      );
    }),
  );
  await pool.close();
  expect(await running.client.latestRound(fleet.cluster)).toMatchObject({
    phase: 'collecting',
    contributions: ROUTERS - 1,
  });
});

it('rate-limits a router that floods it, without affecting others', async () => {
  const statuses: number[] = [];
  for (let i = 0; i < 40; i++) {
    const reply = await request(url(), { method: 'POST', body: bodies[1] });
    statuses.push(reply.statusCode);
    await reply.body.dump();
  }
  expect(statuses.filter((status) => status === 200).length).toBeGreaterThanOrEqual(15);
  expect(statuses.filter((status) => status === 429).length).toBeGreaterThanOrEqual(10);
  await routers[2].send(running.client, open, bodies[2]);
  await routers[1].send(running.client, open, bodies[1]);
});

it('limits a router to two concurrent long polls', async () => {
  const enter = jest.spyOn(WaitingRouters.prototype, 'enter');
  const stop = new AbortController();
  const query = { after: 9, router: 'router-9', waitMs: 50_000 };
  const wait = () => running.client.openRound(fleet.cluster, query, { attempts: 1, signal: stop.signal });
  const waiting = Promise.allSettled([wait(), wait()]);
  await until(() => enter.mock.calls.length === 2);
  enter.mockRestore();
  await expect(wait()).rejects.toMatchObject({ code: 'overloaded' });
  stop.abort('still waiting');
  expect(await waiting).toMatchObject([{ reason: 'still waiting' }, { reason: 'still waiting' }]);
});

it('times out slow headers and bodies while serving other clients', async () => {
  const { port } = new URL(running.origin);
  const said = new Map<Socket, string>();
  const opened = (first: string): Socket => {
    const socket = connect(Number(port), '127.0.0.1');
    sockets.push(socket);
    said.set(socket, '');
    socket
      .on('data', (chunk) => said.set(socket, `${said.get(socket) ?? ''}${chunk.toString()}`))
      .on('error', () => undefined);
    socket.write(first);
    return socket;
  };
  let arrived = 0;
  const countUpload = (message: unknown): void => {
    if ((message as { request: IncomingMessage }).request.method === 'POST') arrived += 1;
  };
  subscribe('http.server.request.start', countUpload);
  const slowHeads = Array.from({ length: 50 }, () => opened('POST /v1/fleet HTTP/1.1\r\nhost: x\r\n'));
  const slowBodies = Array.from({ length: 50 }, () =>
    opened(
      `POST /v1/clusters/${fleet.cluster}/rounds/1/contributions HTTP/1.1\r\nhost: x\r\ncontent-length: 500\r\n\r\nno more`,
    ),
  );
  // A slow request that arrived while the contribution has the only slot would be rejected instead of timing out.
  await until(() => arrived === slowBodies.length).finally(() => unsubscribe('http.server.request.start', countUpload));
  await routers[0].send(running.client, open, bodies[0]);
  await until(() => slowHeads.every((socket) => socket.closed || socket.destroyed || socket.readableEnded));
  await until(() => slowBodies.every((socket) => said.get(socket)?.includes('too_slow')));
});

it('publishes the round with all routers included', async () => {
  const status = await running.client.roundStatus(fleet.cluster, 1, { waitMs: 40_000 });
  expect(status).toMatchObject({ phase: 'published', contributions: ROUTERS });
  expect((await running.client.signal(fleet.cluster))?.signal.reward_signals['m1:t1'].total_samples).toBe(2 * ROUTERS);
  const late = await running.client.contribute(fleet.cluster, 1, bodies[3], { attempts: 1 }).then(
    () => 'the same receipt',
    (error: SecaggError) => error.code,
  );
  expect(late).toBe('the same receipt');
});
