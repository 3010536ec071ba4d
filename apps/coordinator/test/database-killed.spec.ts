/** Kills the database server in the middle of a round, as a machine failure would, and restarts it. */
import { PASSWORD, TestPostgres } from '@secagg/fixtures/postgres';
import { auditTranscript } from '@secagg/protocol';
import { type Bytes, type OpenRound, SecaggError } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { request } from 'undici';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { HttpRouter, operatorRequest } from './support/parties';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the database crash tests');
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

(server ? describe : describe.skip)('when the database is killed and restarted', () => {
  const postgres = server as TestPostgres;
  let fleet: CoordinatorFleet;
  let running: TestCoordinator;
  /** A second replica on the same database. Contributions alternate between the two. */
  let other: TestCoordinator;
  let turn = 0;
  const logged: string[] = [];
  let members: ReturnType<TestCoordinator['startCommittee']>;

  beforeAll(async () => {
    fleet = new CoordinatorFleet({
      store: postgres,
      preset: 'recommended-exact',
      routers: 6,
      committee: { size: 4, threshold: 2 },
    });
    fleet.planOutage();
    const config = fleet.config({
      leaseMs: 1000,
      timings: { reportGraceMs: 100, answerGraceMs: 500, proposalTimeoutMs: 60_000, undecidedTimeoutMs: 120_000 },
    });
    [running, other] = await Promise.all([
      TestCoordinator.start(fleet, config, { logger: pino({}, { write: (line) => void logged.push(line) }) }),
      TestCoordinator.start(fleet, config),
    ]);
    members = running.startCommittee(4);
    await running.waitForEpoch();
  });
  afterAll(async () => {
    await running.stop();
    await other.stop();
    postgres.stop();
  });

  const start = (): Promise<OpenRound> =>
    running.client.startRound(
      fleet.cluster,
      operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster }),
    );
  const send = async (router: HttpRouter, open: OpenRound, bytes: Bytes) => {
    for (;;) {
      try {
        return await router.send([running, other][turn++ % 2].client, open, bytes);
      } catch (error) {
        if (!(error instanceof SecaggError) || error.code !== 'unavailable') throw error;
        await pause(50);
      }
    }
  };
  const restartAfter = async (ms: number) => {
    await pause(ms);
    postgres.startAgain();
  };
  /** Asserts that the published round contains exactly what the routers sent, and honours every receipt. */
  const expectExact = async (open: OpenRound, routers: HttpRouter[], requests: number) => {
    const { round } = roundConfigMessage.decode(open.announcement.body);
    await until(
      async () =>
        (await running.client.roundStatus(fleet.cluster, round, { waitMs: 1000 }).catch(() => undefined))?.phase ===
        'published',
      60_000,
    );
    for (const router of routers)
      expect((await router.settle(running.client, fleet.cluster, round)).outcome).toBe('included');
    const audited = auditTranscript(fleet.authority.publicKey, await running.client.transcript(fleet.cluster, round));
    expect(audited.kind === 'opened' && audited.sums.map(({ size }) => size)).toEqual([routers.length]);
    expect((await running.client.signal(fleet.cluster))?.signal).toMatchObject({
      aggregation_round: round,
      reward_signals: { 'm1:t1': { total_samples: requests } },
    });
  };

  it('responds with 503 during the outage and retains acknowledged contributions', async () => {
    const open = await start();
    const { round } = roundConfigMessage.decode(open.announcement.body);
    const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
    const bodies = routers.map((router) => router.build(open, 5));
    const receipts = await Promise.all(routers.slice(0, 3).map((router, i) => send(router, open, bodies[i])));
    postgres.kill();
    for (const [method, path, body] of [
      ['POST', `/v1/clusters/${fleet.cluster}/rounds/${round}/contributions`, bodies[3]],
      ['GET', `/v1/clusters/${fleet.cluster}/rounds/${round}`, undefined],
      ['GET', `/v1/clusters/${fleet.cluster}/signal`, undefined],
      ['GET', '/readyz', undefined],
      ['GET', '/readyz/store', undefined],
    ] as const) {
      const reply = await request(`${running.origin}${path}`, {
        method,
        headers: running.client.getReadHeaders(path),
        ...(body ? { body: Buffer.from(body) } : {}),
      });
      expect([path, reply.statusCode, reply.headers['retry-after']]).toEqual([path, 503, '1']);
      const text = await reply.body.text();
      expect(JSON.parse(text)).toMatchObject({ code: 'unavailable' });
      expect(text).not.toMatch(/127\.0\.0\.1|password|ECONN/);
    }
    expect((await request(`${running.origin}/healthz`)).statusCode).toBe(200);
    postgres.startAgain();
    expect(await Promise.all(routers.slice(0, 3).map((router, i) => send(router, open, bodies[i])))).toEqual(receipts);
    await Promise.all(routers.slice(3).map((router, i) => send(router, open, bodies[3 + i])));
    await expectExact(open, routers, 30);
  });

  it('loses no contributions that were in progress', async () => {
    const open = await start();
    const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
    const bodies = routers.map((router) => router.build(open, 3));
    const sending = routers.map(async (router, i) => {
      await pause(i * 40);
      return send(router, open, bodies[i]);
    });
    await pause(120);
    postgres.kill();
    await restartAfter(300);
    await Promise.all(sending);
    await expectExact(open, routers, 18);
  });

  it.each<[WorkItem['kind'], string]>([
    ['report', 'checking'],
    ['vote', 'voting'],
    ['answer', 'answering'],
  ])('completes the round after an outage before the first %s', async (kind, phase) => {
    // Members withhold this message until the database has been killed.
    for (const member of members) member.ignores.add(kind);
    const open = await start();
    const { round } = roundConfigMessage.decode(open.announcement.body);
    const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
    await Promise.all(routers.map((router) => send(router, open, router.build(open, 2))));
    await until(async () => (await running.client.roundStatus(fleet.cluster, round))?.phase === phase);
    postgres.kill();
    for (const member of members) member.ignores.delete(kind);
    await restartAfter(500);
    await expectExact(open, routers, 12);
  });

  it('logs the outage as an outage, without a stack trace', async () => {
    postgres.kill();
    await running.service.applyRetention();
    postgres.startAgain();
    const log = logged.join('');
    expect(log).toContain('the database is unavailable');
    expect(log).not.toContain('"stack"');
    expect(log).not.toContain(PASSWORD);
  });
});
