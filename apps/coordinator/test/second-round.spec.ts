/** Tests over HTTP that a cluster has only one open round, unless the operator's signed request sets `force`. */
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { operatorRequest } from './support/parties';

const fleet = new CoordinatorFleet({ routers: 3, committee: { size: 1, threshold: 1 } });
const authorization = `Bearer ${fleet.writeLogin('reader', 'viewer')}`;
let running: TestCoordinator;

beforeAll(async () => {
  running = await TestCoordinator.start(fleet, fleet.config({ loginsFile: fleet.at('logins') }));
  running.startCommittee(1);
  await running.waitForEpoch();
});
afterAll(() => running.stop());

const request = (force?: true) =>
  operatorRequest(fleet, fleet.operator, {
    action: 'start-round',
    cluster: fleet.cluster,
    overrides: { duration_ms: 600_000 },
    ...(force ? { force } : {}),
  });

it('rejects a second open round without consuming the request', async () => {
  const { client } = running;
  await client.startRound(fleet.cluster, request());
  const second = request();
  for (const signed of [second, request(), second])
    await expect(client.startRound(fleet.cluster, signed, { attempts: 1 })).rejects.toMatchObject({
      code: 'round_open',
      details: { status: 409, round: 1 },
    });
  expect(await client.latestRound(fleet.cluster)).toMatchObject({ round: 1, phase: 'collecting' });
  const metrics = await running.client.readMetrics();
  expect(metrics).toMatch(/^secure_agg_failures_total\{reason="policy"\} 3$/m);
});

it('starts a second open round if the request sets force', async () => {
  const open = await running.client.startRound(fleet.cluster, request(true));
  expect(roundConfigMessage.decode(open.announcement.body).round).toBe(2);
});

it('lists rounds latest first, with pagination', async () => {
  const url = `${running.origin}/v1/clusters/${fleet.cluster}/rounds`;
  const list = async (query: string) => (await fetch(`${url}?${query}`, { headers: { authorization } })).json();
  expect(await list('limit=1')).toMatchObject({ rounds: [{ round: 2 }], next_before: 2 });
  expect(await list('before=2')).toMatchObject({ rounds: [{ round: 1 }], next_before: null });
});
