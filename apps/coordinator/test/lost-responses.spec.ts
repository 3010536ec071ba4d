/** Drops HTTP responses to check that retried requests are idempotent. */
import { writeFileSync } from 'node:fs';
import { CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { forwardRequest, TestProxy } from '@secagg/fixtures/proxy';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { HttpRouter, operatorRequest } from './support/parties';

const fleet = new CoordinatorFleet({ routers: 3, committee: { size: 1, threshold: 1 } });
let running: TestCoordinator;
let proxy: TestProxy;
let client: CoordinatorClient;
/** The number of upcoming responses to drop. */
let losing = 0;
let forwarded = 0;
const config = fleet.config({ autoEpochs: false });

beforeAll(async () => {
  running = await TestCoordinator.start(fleet, config);
  running.startCommittee(1);
  proxy = await TestProxy.start(async (request) => {
    const answer = await forwardRequest(request, running.origin);
    forwarded += 1;
    return losing-- > 0 ? undefined : answer;
  });
  client = new CoordinatorClient({ url: proxy.origin, signRead: (target, atMs) => fleet.signRead(target, atMs) });
});
afterAll(async () => {
  await client.close();
  await proxy.stop();
  await running.stop();
});

const lose = (answers: number): void => {
  [losing, forwarded] = [answers, 0];
};

it('starts an epoch only once', async () => {
  lose(2);
  await client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
  expect(forwarded).toBe(3);
  await running.waitForEpoch();
  expect(epochMessage.decode((await client.currentEpoch())?.body as Uint8Array).epoch).toBe(1);
});

it('starts a round once and returns the lost receipts', async () => {
  await running.client.connectRouters();
  lose(2);
  const request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster });
  const open = await client.startRound(fleet.cluster, request);
  expect(roundConfigMessage.decode(open.announcement.body).round).toBe(1);
  expect(await client.latestRound(fleet.cluster)).toMatchObject({ round: 1 });

  const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
  for (const router of routers) {
    const bytes = router.build(open, 4);
    lose(2);
    await router.send(client, open, bytes);
    expect(forwarded).toBe(3);
  }
  expect(await client.roundStatus(fleet.cluster, 1, { waitMs: 20_000 })).toMatchObject({
    phase: 'published',
    contributions: 3,
  });

  // A nonce that has already been used when the client first sends it is a replay, and is rejected.
  await expect(client.startRound(fleet.cluster, request)).rejects.toMatchObject({ code: 'duplicate' });
});

it('rejects a retried reload of an invalid configuration again', async () => {
  const reload = () => client.reload(operatorRequest(fleet, fleet.operator, { action: 'reload' }));
  writeFileSync(running.configFile, JSON.stringify({ ...config, clusters: 'wrong' }));
  lose(2);
  await expect(reload()).rejects.toMatchObject({ code: 'policy' });
  expect(forwarded).toBe(3);
  writeFileSync(running.configFile, JSON.stringify(config));
  lose(2);
  await reload();
  expect(forwarded).toBe(3);
});
