/** Tests a round whose outcome never arrives. The node eventually deletes its observations and retains its charge. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type RewardObservation } from '@secagg/schema';
import { roundStatusMessage } from '@secagg/schema/internal/messages/work';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const row: RewardObservation = { model: 'm1', task: 't1', success: true, latency_s: 1 };
const noisy = {
  privacy: { unit: 'request' as const, rho: 0.05, assumedColluders: 0, deltaInverse: 1_000_000 },
  minParticipantsPerGroup: 1,
};
const HOUR_MS = 3_600_000;
/** More than a day after the end of a one-hour epoch. */
const LATER_MS = 30 * HOUR_MS;

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let node: TestNode;
let member: TestNode;

async function begin(settings: Record<string, string>): Promise<void> {
  fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 }, minParticipants: 1 });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  // The offset, which is read from a file, advances both of the process's clocks and shortens its long timers.
  writeFileSync(
    join(fleet.folder, 'clock.cjs'),
    `const { readFileSync } = require('node:fs');
     const ahead = () => { try { return Number(readFileSync(process.env.CLOCK_FILE, 'utf8')); } catch { return 0; } };
     const [date, monotonic, timer] = [Date.now, performance.now.bind(performance), setTimeout];
     Date.now = () => date() + ahead();
     performance.now = () => monotonic() + ahead();
     globalThis.setTimeout = (run, ms, ...rest) => timer(run, ahead() > 0 && ms > 60000 ? 100 : ms, ...rest);`,
  );
  const { port } = coordinator;
  member = await TestNode.spawn(
    fleet.environment('router-0', port, { SECAGG_BUDGET_RHO: '100', SECAGG_MAX_ROUND_RHO: '10' }),
  );
  node = await TestNode.spawn(
    fleet.environment('router-1', port, {
      ...settings,
      NODE_OPTIONS: `--require ${join(fleet.folder, 'clock.cjs')} ${coordinator.clock.environment.NODE_OPTIONS}`,
      CLOCK_FILE: join(fleet.folder, 'ahead'),
    }),
  );
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
}

afterEach(async () => {
  await Promise.all([node, member].map((one) => one.stop('SIGKILL')));
  await coordinator.close();
  fleet.remove();
});

/** Withholds a round's outcome until the node abandons the round, and then restarts the node with a correct clock. */
async function givenUp(settings: Record<string, string>): Promise<void> {
  await node.client.postObservations([row, row]);
  const { cluster } = fleet;
  coordinator.intercept = (request, response) => {
    const { pathname } = new URL(request.url ?? '/', 'http://localhost');
    if (pathname.endsWith('/rounds/1/transcript') || pathname.endsWith('/rounds/1/inclusion')) {
      response.writeHead(404).end();
      return true;
    }
    if (!pathname.endsWith('/rounds/1')) return false;
    response.writeHead(200);
    response.end(roundStatusMessage.encode({ cluster, round: 1 as never, phase: 'undecided', contributions: 2 }));
    return true;
  };
  await coordinator.publishRound([member, node], noisy);
  await eventually('its part in the round', async () => (await node.client.status()).observations.taken === 2, 40_000);
  await eventually(
    'the undecided state',
    async () => (await node.client.status()).participations[0]?.state === 'undecided',
    40_000,
  );
  expect((await node.client.status()).observations).toEqual({ waiting: 0, taken: 2 });
  // Advance an hour at a time, because the node counts an hour from when it started waiting.
  let aheadMs = LATER_MS;
  await eventually(
    'its end',
    async () => {
      aheadMs += HOUR_MS;
      // Replace the file atomically, because an empty file would set the node's clocks back.
      writeFileSync(fleet.at('ahead.new'), String(aheadMs));
      renameSync(fleet.at('ahead.new'), fleet.at('ahead'));
      return (await node.client.status()).observations.taken === 0;
    },
    40_000,
  );
  await eventually('the warning to the operator', () =>
    node.log.some(({ msg }) => msg.startsWith('no outcome of the round has been provided')),
  );
  await node.stop('SIGTERM');
  node = await TestNode.spawn(fleet.environment('router-1', coordinator.port, settings));
  expect((await node.client.status()).observations).toEqual({ waiting: 0, taken: 0 });
  await coordinator.publishRound([member, node], noisy);
  await eventually(
    'the next round',
    async () => (await node.client.status()).participations[0]?.state === 'included',
    60_000,
  );
}

it("excludes an abandoned round's observations from later rounds and keeps its charge", async () => {
  const settings = { SECAGG_UNSAFE_NO_NOISE: 'false', SECAGG_BUDGET_RHO: '1' };
  await begin(settings);
  await givenUp(settings);
  const { privacy } = await node.client.status();
  expect(privacy?.request_rho).toBeCloseTo(0.05, 6);
  expect(privacy?.spent_rho).toBeGreaterThan(0.05);
});
