/**
 * Checks that the coordinator charges each round exactly once across crashes. killed-on-postgres.full.spec.ts runs these
 * tests for every change, and the scheduled tier repeats them on SQLite.
 */
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { type OpenRound } from '@secagg/schema';
import { until } from '@secagg/test-support/wait';
import { type BudgetFigures, contributeAll, fetchBudget, startRequest } from '../support/budget';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { TestCoordinator } from '../support/test-coordinator';
import { HttpMember } from '../support/parties';

export function testBudgetCrash(store: Store): void {
  describe('when the coordinator is killed', () => {
    const fleet = new CoordinatorFleet({ store, routers: 4, committee: { size: 4, threshold: 2 } });
    const units = 2 ** 34;
    const config = fleet.config({}, { privacy: { rho: unitsToRho(units) } });
    const members = fleet.routers.map((identity) => new HttpMember(fleet.view, identity));
    /** Only a coordinator that is about to crash is a separate process. */
    let coordinator: TestCoordinator;
    let serving: Promise<void>[] = [];
    let rounds = 0;
    let settled = 0;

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

    const dieAt = async (failpoint: string): Promise<void> => {
      // Wait for the last transcript, or the new process would write it at startup and hit the crash point there.
      if (rounds > 0) await coordinator.client.transcript(fleet.cluster, rounds);
      await coordinator.stop();
      coordinator = await TestCoordinator.spawn(fleet, config, { SECAGG_UNSAFE_CRASH_AT: failpoint });
    };
    /** Waits for the crash, and starts a coordinator that crashes at the next point, if there is one. */
    const restart = async (nextPoint?: string): Promise<BudgetFigures> => {
      expect(await coordinator.ended()).toEqual({ code: null, signal: 'SIGKILL' });
      coordinator = await (nextPoint
        ? TestCoordinator.spawn(fleet, config, { SECAGG_UNSAFE_CRASH_AT: nextPoint })
        : TestCoordinator.start(fleet, config));
      return fetchBudget(coordinator, fleet);
    };
    /**
     * Asserts that no charge is open, and that each published round cost two thirds of its charge: it had three honest
     * contributions, and the charge assumes two.
     */
    const expectSettled = async () => {
      const { rho, rounds: charged } = await fetchBudget(coordinator, fleet);
      expect({ open: rho.open, charged }).toEqual({ open: 0, charged: settled });
      expect(rho.spent / (settled * unitsToRho((2 * units) / 3))).toBeCloseTo(1, 4);
    };
    const openRound = async (): Promise<OpenRound> => {
      const open = await coordinator.client.openRound(fleet.cluster, {
        after: rounds,
        router: 'router-0',
        waitMs: 10_000,
      });
      if (!open) throw new Error('the round is not open');
      return open;
    };
    const startRound = (): Promise<OpenRound> => coordinator.client.startRound(fleet.cluster, startRequest(fleet));
    /** Contributes to a round whose coordinator then crashes, and checks that its charge is corrected once. */
    const expectCorrected = async (open: OpenRound) => {
      rounds += 1;
      settled += 1;
      await contributeAll(coordinator, fleet, open);
      expect(await restart()).toMatchObject({ rounds: settled });
      expect(await coordinator.client.roundStatus(fleet.cluster, rounds, { waitMs: 20_000 })).toMatchObject({
        phase: 'published',
      });
      await expectSettled();
    };

    it.each([
      ['before-durable:round-announced', 'before-durable:vote-received#3', 0],
      ['in-durable:round-announced', 'in-durable:vote-received#3', 0],
      ['after-durable:round-announced', 'after-durable:vote-received#3', 1],
      ['before-reply:post-round', 'before-durable:round-published', 1],
    ])('charges only a durable announcement at %s, and corrects it once at %s', async (first, second, charged) => {
      await dieAt(first);
      await startRound().catch(() => undefined);
      const { rho, rounds: counted } = await restart(second);
      expect({ counted, open: rho.open > 0 }).toEqual({ counted: settled + charged, open: charged === 1 });
      await expectCorrected(await (charged === 1 ? openRound() : startRound()));
    });

    it('corrects the charge once after a crash that follows the transcript', async () => {
      await dieAt('after-durable:finish-round');
      await expectCorrected(await startRound());
    });

    it.each(['in-durable:abort-proposed', 'in-durable:vote-received#3', 'after-durable:vote-received#3'])(
      'refunds an aborted round once: %s',
      async (failpoint) => {
        await dieAt(failpoint);
        // A slow coordinator can reach the crash point before it has responded.
        await coordinator.client
          .startRound(fleet.cluster, startRequest(fleet, { duration_ms: 300 }))
          .catch(() => undefined);
        rounds += 1;
        await restart();
        expect(await coordinator.client.roundStatus(fleet.cluster, rounds, { waitMs: 20_000 })).toMatchObject({
          phase: 'aborted',
        });
        await expectSettled();
      },
    );
  });
}
