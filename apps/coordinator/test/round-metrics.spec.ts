/** Tests that a round's metrics count the routers in its sum, and not those that the committee has excluded. */
import { checkRound } from '@secagg/protocol/internal/core/router/check-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type OpenRound } from '@secagg/schema';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { RoundStore } from '../src/store/round-store';
import { CoordinatorFleet } from './support/fleet';
import { HttpRouter, operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';

let fleet: CoordinatorFleet;
let running: TestCoordinator;
let routers: HttpRouter[];

beforeEach(async () => {
  fleet = new CoordinatorFleet({ routers: 4, committee: { size: 1, threshold: 1 } });
  routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
  running = await TestCoordinator.start(fleet);
  running.startCommittee(1);
  await running.waitForEpoch();
});
afterEach(async () => {
  jest.restoreAllMocks();
  await running.stop();
});

/** The coordinator accepts a false verifier share, because only a member can detect it. */
async function sendFalseShare(open: OpenRound, router: HttpRouter): Promise<void> {
  const round = checkRound(router.state, router, open, Date.now());
  const vector = new Float64Array(round.dimension).fill(1e6);
  const { bytes } = buildContribution(round, router.identity, vector, random, Date.now(), 'false-share');
  await running.client.contribute(fleet.cluster, 1, bytes);
}

async function fillRound(honestRouters: number): Promise<void> {
  const request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster });
  const open = await running.client.startRound(fleet.cluster, request);
  for (const router of routers.slice(0, honestRouters)) await router.send(running.client, open, router.build(open, 3));
  for (const router of routers.slice(honestRouters)) await sendFalseShare(open, router);
}

async function readMetrics(): Promise<Record<string, string | undefined>> {
  const text = await running.client.readMetrics();
  const read = (name: string, label = `cluster="${fleet.cluster}"`) =>
    new RegExp(`^${name}\\{${label}\\} (.*)$`, 'm').exec(text)?.[1];
  return {
    accepted: read('federated_reward_batches_total'),
    participants: read('secure_agg_participants'),
    rate: read('federation_participation_rate'),
    completed: read('federated_rounds_completed_total'),
    failed: read('federation_rounds_failed_total'),
    tooSmall: read('secure_agg_failures_total', 'reason="insufficient_participants"'),
  };
}

describe('when the committee excludes an accepted contribution', () => {
  it('omits its router both before and after the result is stored', async () => {
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => (release = resolve));
    const finishRound = jest.spyOn(RoundStore.prototype, 'finishRound');
    finishRound.mockImplementationOnce(async function (this: RoundStore, ...call) {
      await released;
      return this.finishRound(...call);
    });
    await fillRound(3);
    const counts = { accepted: '4', participants: '3', rate: '0.75', failed: '0', tooSmall: '0' };
    try {
      await eventually('the publication', () => finishRound.mock.calls.length > 0);
      expect(await readMetrics()).toEqual({ ...counts, completed: '0' });
    } finally {
      release();
    }
    await running.waitForFinishedRounds(1);
    expect(await readMetrics()).toEqual({ ...counts, completed: '1' });
  });

  it('counts a failure and no participants if too few routers remain', async () => {
    await fillRound(2);
    await running.waitForFinishedRounds(1);
    expect(await readMetrics()).toEqual({ accepted: '4', completed: '0', failed: '1', tooSmall: '1' });
  });
});
