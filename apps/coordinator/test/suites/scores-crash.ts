/** Kills the coordinator around the write of a finished round. Every round must be scored exactly once. */
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { TestCoordinator } from '../support/test-coordinator';
import { HttpMember, HttpRouter, operatorRequest } from '../support/parties';

const ROUTERS = 15;

export function testScoresCrash(store: Store): void {
  // With 15 routers in 3 groups, only 1 round in 4,782,969 opens fewer than two groups.
  const fleet = new CoordinatorFleet({
    store,
    preset: 'unsigned-layout',
    routers: ROUTERS,
    committee: { size: 1, threshold: 1 },
    minParticipants: 1,
    policy: { max_groups: 3 },
  });
  const config = fleet.config({}, { groups: 3, combination: 'median' });
  const member = new HttpMember(fleet.view, fleet.routers[0]);
  /** Only a coordinator that is about to crash is a separate process. */
  let coordinator: TestCoordinator;
  let serving: Promise<void>;

  beforeAll(async () => {
    coordinator = await TestCoordinator.start(fleet, config);
    serving = member.serve(() => coordinator.origin);
    await until(async () => (await coordinator.client.currentEpoch()) !== undefined);
  });
  afterAll(async () => {
    member.stop();
    await serving;
    await coordinator.stop();
  });

  it.each([
    [1, 'before-durable:finish-round'],
    [2, 'in-durable:finish-round'],
    [3, 'after-durable:finish-round'],
    [4, 'before-durable:round-published'],
  ])('scores round %d once after a crash at %s', async (number, failpoint) => {
    await coordinator.stop();
    coordinator = await TestCoordinator.spawn(fleet, config, { SECAGG_UNSAFE_CRASH_AT: failpoint });
    const open = await coordinator.client.startRound(
      fleet.cluster,
      operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster }),
    );
    const dying = coordinator;
    const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
    await Promise.all(routers.map((router) => router.send(dying.client, open, router.build(open, 20))));
    expect(await dying.ended()).toEqual({ code: null, signal: 'SIGKILL' });

    coordinator = await TestCoordinator.start(fleet, config);
    expect(await coordinator.client.roundStatus(fleet.cluster, number, { waitMs: 20_000 })).toMatchObject({
      phase: 'published',
      contributions: ROUTERS,
    });
    await coordinator.client.transcript(fleet.cluster, number);
    const report = await coordinator.client.suspicion(fleet.cluster);
    expect(report).toMatchObject({ rounds: number, latest_round: number, suspects: [] });
    expect(report.routers.map(({ rounds }) => rounds)).toEqual(Array.from({ length: ROUTERS }, () => number));
  });
}
