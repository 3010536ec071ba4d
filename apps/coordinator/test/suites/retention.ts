import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { TestCoordinator } from '../support/test-coordinator';
import { HttpMember, HttpRouter, operatorRequest } from '../support/parties';

export function testRetention(store: Store): void {
  describe('retention', () => {
    const fleet = new CoordinatorFleet({ store, routers: 4, committee: { size: 1, threshold: 1 } });
    const config = fleet.config(
      { finishedRoundRetentionMs: 0, epochSetupTimeoutMs: 2000 },
      { privacy: { rho: unitsToRho(2 ** 36) }, maxParticipants: 3 },
    );
    let running: TestCoordinator;

    const round = async (): Promise<number> => {
      await running.waitForEpoch();
      const open = await running.client.startRound(
        fleet.cluster,
        operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster }),
      );
      const routers = fleet.routers.slice(0, 3).map((identity) => new HttpRouter(fleet.view, identity));
      for (const router of routers) await router.send(running.client, open, router.build(open, 3));
      const { round: number } = roundConfigMessage.decode(open.announcement.body);
      expect((await running.client.roundStatus(fleet.cluster, number, { waitMs: 20_000 }))?.phase).toBe('published');
      await running.client.transcript(fleet.cluster, number);
      return number;
    };
    const budgetSpent = async () =>
      Number(/^secure_agg_privacy_budget_spent_epsilon\{\S+\} (\S+)$/m.exec(await running.client.readMetrics())?.[1]);

    it('serves the same data for a released round across restarts', async () => {
      running = await TestCoordinator.start(fleet, config);
      const members = fleet.routers.slice(0, 1).map((identity) => new HttpMember(fleet.view, identity));
      const serving = members.map((member) => member.serve(() => running.origin));
      expect(await round()).toBe(1);
      const spent = await budgetSpent();
      expect(spent).toBeGreaterThan(0);
      const fetchServed = async () => ({
        status: await running.client.roundStatus(fleet.cluster, 1),
        signal: await running.client.signal(fleet.cluster),
        transcript: await running.client.transcript(fleet.cluster, 1),
      });
      const before = await fetchServed();
      // The first restart releases the round, and the second starts without any of its journal entries.
      for (let restart = 0; restart < 2; restart++) {
        await running.stop();
        running = await TestCoordinator.start(fleet, config);
        await running.service.applyRetention();
        expect(await fetchServed()).toEqual(before);
        expect(await budgetSpent()).toBeCloseTo(spent, 12);
      }
      const late = running.client.contribute(fleet.cluster, 1, new Uint8Array(10));
      await expect(late).rejects.toMatchObject({ code: 'stale_round' });
      expect(await round()).toBe(2);
      expect(await budgetSpent()).toBeGreaterThan(spent);
      for (const member of members) member.stop();
      await Promise.all(serving);
      await running.stop();
    });

    it('deletes expired transcripts, but still serves the latest result', async () => {
      running = await TestCoordinator.start(fleet, { ...config, transcriptRetentionMs: 0 });
      await running.service.applyRetention();
      for (const number of [1, 2])
        await expect(running.client.transcript(fleet.cluster, number)).rejects.toMatchObject({ code: 'not_found' });
      expect((await running.client.signal(fleet.cluster))?.signal.aggregation_round).toBe(2);
      await running.stop();
    });
  });
}
