/** Kills the coordinator at each crash point of the first two openings, and expects the same round to finish. */
import { rmSync } from 'node:fs';
import { auditTranscript } from '@secagg/protocol';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet } from './support/fleet';
import { HttpMember, HttpRouter, operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';

const OPENING_POINTS = ['before', 'in', 'after']
  .map((when) => `${when}-durable:presence-opened`)
  .concat('before-reply:get-presence');
/** Each opening before the last passes the same points. */
const [FIRST_POINT, ...LATER_POINTS] = [...OPENING_POINTS, ...OPENING_POINTS];
const minimum = { routers: 3, requests: 10, measures: { quality: 10 } };
const pairs = { models: ['m1'], tasks: ['t1'], maxRequests: 100, minimum };
const fleet = new CoordinatorFleet({
  routers: 3,
  committee: { size: 3, threshold: 2 },
  policy: { privacy_units: ['request'], layout: createSignedLayout({ measures: ['success', 'quality'], pairs }) },
  fleetPolicy: { protocol_versions: [1, 5] },
});
const { cluster } = fleet;
const config = fleet.config({}, { keys: ['m1:t1'] });
const members = fleet.routers.map((identity) => new HttpMember(fleet.view, identity));
let running: TestCoordinator;
let serving: Promise<void>[] = [];

async function start(point?: string): Promise<void> {
  const environment: Record<string, string> = point ? { SECAGG_UNSAFE_CRASH_AT: point } : {};
  running = await TestCoordinator.spawn(fleet, config, environment);
}

afterAll(async () => {
  for (const member of members) member.stop();
  await Promise.all(serving);
  await running.kill();
  rmSync(fleet.folder, { recursive: true });
});

it('publishes the round after a crash at every point', async () => {
  await start(FIRST_POINT);
  serving = members.map((member) => member.serve(() => running.origin));
  await until(async () => (await running.client.currentEpoch()) !== undefined, 60_000);
  const request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster });
  const open = await running.client.startRound(cluster, request);
  for (const router of fleet.routers.map((identity) => new HttpRouter(fleet.view, identity)))
    await router.send(running.client, open, router.build(open, 10));
  expect((await running.ended()).signal).toBe('SIGKILL');
  for (const point of LATER_POINTS)
    await TestCoordinator.crashAt(point, fleet, config, (started) => (running = started));
  await start();
  await until(async () => (await running.client.roundStatus(cluster, 1))?.phase === 'published', 60_000);
  const audited = auditTranscript(fleet.authority.publicKey, await running.client.transcript(cluster, 1));
  expect(publishedResult(audited as OpenedRound).signal.reward_signals).toMatchObject({
    'm1:t1': { total_samples: 30 },
  });
}, 180_000);
