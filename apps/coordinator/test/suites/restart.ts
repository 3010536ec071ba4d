import { type Bytes, type OpenRound, SecaggError } from '@secagg/schema';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { TestCoordinator } from '../support/test-coordinator';
import { HttpMember, HttpRouter, operatorRequest } from '../support/parties';

export function testRestart(store: Store): void {
  describe('when the coordinator is killed', () => {
    const fleet = new CoordinatorFleet({
      store,
      preset: 'recommended-exact',
      routers: 4,
      committee: { size: 4, threshold: 2 },
    });
    // The timeouts leave enough time for several restarts on a busy machine.
    const config = fleet.config({
      timings: { reportGraceMs: 100, answerGraceMs: 500, proposalTimeoutMs: 120_000, undecidedTimeoutMs: 240_000 },
    });
    const members = fleet.routers.map((identity) => new HttpMember(fleet.view, identity));
    /** Only a coordinator that is about to crash or receive a signal is a separate process. */
    let coordinator: TestCoordinator;
    let serving: Promise<void>[] = [];

    beforeAll(async () => {
      coordinator = await TestCoordinator.start(fleet, config);
      serving = members.map((member) => member.serve(() => coordinator.origin));
      await until(async () => (await coordinator.client.currentEpoch()) !== undefined);
    });
    afterAll(async () => {
      for (const member of members) member.stop();
      await Promise.all(serving);
      await coordinator.stop();
    });

    /** Starts a round that closes once it has this many contributions. */
    const startRound = (participants: number): Promise<OpenRound> =>
      coordinator.client.startRound(
        fleet.cluster,
        operatorRequest(fleet, fleet.operator, {
          action: 'start-round',
          cluster: fleet.cluster,
          overrides: { max_participants: participants },
        }),
      );

    const restart = async () => {
      coordinator = await TestCoordinator.start(fleet, config);
    };
    const replaceWithProcess = async (environment: Record<string, string> = {}): Promise<TestCoordinator> => {
      await coordinator.stop();
      return (coordinator = await TestCoordinator.spawn(fleet, config, environment));
    };

    it('retains acknowledged contributions and repeats their receipts', async () => {
      const dying = await replaceWithProcess();
      const open = await startRound(3);
      const routers = fleet.routers.slice(0, 3).map((identity) => new HttpRouter(fleet.view, identity));
      const bodies = routers.map((router) => router.build(open, 10));
      const receipts = [
        await routers[0].send(coordinator.client, open, bodies[0]),
        await routers[1].send(coordinator.client, open, bodies[1]),
      ];
      expect(await dying.kill()).toEqual({ code: null, signal: 'SIGKILL' });
      await restart();

      expect(await coordinator.client.latestRound(fleet.cluster)).toMatchObject({
        round: 1,
        phase: 'collecting',
        contributions: 2,
      });
      expect(await routers[0].send(coordinator.client, open, bodies[0])).toEqual(receipts[0]);
      await routers[2].send(coordinator.client, open, bodies[2]);
      const status = await coordinator.client.roundStatus(fleet.cluster, 1, { waitMs: 30_000 });
      expect(status).toMatchObject({ phase: 'published', contributions: 3 });
      for (const router of routers)
        expect((await router.settle(coordinator.client, fleet.cluster, 1)).outcome).toBe('included');
      expect(await coordinator.client.transcript(fleet.cluster, 1)).toMatchObject({ contributions: [{}, {}, {}] });
    });

    // After each crash, the routers retry and the members poll again, so the round continues to its next crash point.
    it.each([
      [
        'before-durable:contribution-accepted#2',
        ['after-durable:round-closed', 'after-durable:vote-received#2', 'before-durable:round-published'],
      ],
      [
        'in-durable:contribution-accepted#2',
        ['before-durable:round-proposed', 'in-durable:answer-received', 'before-durable:finish-round'],
      ],
      ['before-reply:post-contribution', ['after-durable:finish-round']],
    ])('publishes the exact sum after %s and %j', async (failpoint, laterPoints) => {
      const before = ((await coordinator.client.latestRound(fleet.cluster)) as { round: number }).round;
      // Wait for the last transcript, or the new process would write it at startup and hit the crash point there.
      await coordinator.client.transcript(fleet.cluster, before);
      const dying = await replaceWithProcess({ SECAGG_UNSAFE_CRASH_AT: failpoint });
      const open = await startRound(4);

      const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
      const retry = async (router: HttpRouter, bytes: Bytes) => {
        for (;;) {
          try {
            return await router.send(coordinator.client, open, bytes);
          } catch (error) {
            if (!(error instanceof SecaggError) || error.code !== 'unavailable') throw error;
            await new Promise((resolve) => setTimeout(resolve, 30));
          }
        }
      };
      const sending = Promise.all(routers.map((router) => retry(router, router.build(open, 7))));
      expect(await dying.ended()).toEqual({ code: null, signal: 'SIGKILL' });
      for (const point of laterPoints)
        await TestCoordinator.crashAt(point, fleet, config, (started) => (coordinator = started));
      await restart();
      await sending;
      const status = await coordinator.client.roundStatus(fleet.cluster, before + 1, { waitMs: 30_000 });
      expect(status).toMatchObject({ round: before + 1, phase: 'published', contributions: 4 });
      expect((await routers[3].settle(coordinator.client, fleet.cluster, before + 1)).outcome).toBe('included');
      const published = await coordinator.client.signal(fleet.cluster);
      expect(published?.signal).toMatchObject({
        aggregation_round: before + 1,
        reward_signals: { 'm1:t1': { total_samples: 28 } },
      });
    });

    it('exits cleanly on SIGTERM while a long poll is open', async () => {
      await replaceWithProcess();
      const waiting = coordinator.client.openRound(fleet.cluster, { after: 1000, router: 'router-0', waitMs: 50_000 });
      await until(async () => (await coordinator.client.overview()).clusters[0].waiting === 1);
      const ended = coordinator.stop();
      expect(await waiting).toBeUndefined();
      expect(await ended).toEqual({ code: 0, signal: null });
      await restart();
      await coordinator.client.ready();
    });
  });
}
