/**
 * Tests a node with an overloaded coordinator. The node must honour Retry-After, resend the same contribution, and lose
 * no observations if it is too late.
 */
import { type RewardObservation } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let nodes: TestNode[] = [];
const row: RewardObservation = { model: 'm1', task: 't1', success: true, latency_s: 1 };
const plan = { minParticipantsPerGroup: 1 };

beforeEach(async () => {
  fleet = new NodeFleet({
    preset: 'recommended-exact',
    routers: 2,
    committee: { size: 1, threshold: 1 },
    minParticipants: 1,
  });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  nodes = [
    await TestNode.start(fleet.environment('router-0', coordinator.port)),
    await TestNode.start(fleet.environment('router-1', coordinator.port)),
  ];
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await coordinator.close();
  fleet.remove();
});

/** Rejects contributions with 503 while `closed` returns true. */
function turnAway(closed: () => boolean, retryAfterS: number): { bodies: Buffer[]; atMs: number[] } {
  const seen = { bodies: [] as Buffer[], atMs: [] as number[] };
  coordinator.intercept = (request, response) => {
    if (!request.url?.endsWith('/contributions') || !closed()) return false;
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      seen.bodies.push(Buffer.concat(chunks));
      seen.atMs.push(Date.now());
      response
        .writeHead(503, { 'retry-after': String(retryAfterS), 'content-type': 'application/problem+json' })
        .end(JSON.stringify({ code: 'unavailable', detail: 'busy' }));
    });
    return true;
  };
  return seen;
}

it('honours Retry-After and resends the same bytes', async () => {
  await nodes[0].stop();
  await nodes[1].client.postObservations([row]);
  const seen = turnAway(() => seen.bodies.length < 2, 1);
  const key = coordinator.startRound(plan);
  await coordinator.releaseSlots(key, [nodes[1]]);
  await eventually('its contribution', () => coordinator.round(key).accepted.size === 1);
  expect(seen.bodies).toHaveLength(2);
  expect(seen.bodies[1].equals(seen.bodies[0])).toBe(true);
  expect(Buffer.from(coordinator.received[0].bytes).equals(seen.bodies[0])).toBe(true);
  // The node's own backoff is at most 200 ms, so this delay must come from Retry-After.
  expect(seen.atMs[1] - seen.atMs[0]).toBeGreaterThanOrEqual(990);
});

it('uses its observations in the next round if it is too late', async () => {
  await nodes[1].client.postObservations([row, row]);
  await nodes[0].client.postObservations([row]);
  const key = coordinator.startRound(plan);
  const seen = turnAway(() => coordinator.round(key).phase === 'collecting', 1);
  await coordinator.releaseSlots(key, nodes);
  await eventually('both first attempts', () => new Set(seen.bodies.map((body) => body.toString('hex'))).size === 2);
  coordinator.expireRound(key);
  expect(coordinator.round(key).accepted.size).toBe(0);
  const late = () =>
    coordinator.refused.filter(({ path, code }) => path.endsWith('/contributions') && code === 'stale_round');
  await eventually('both rejections', () => late().length === 2);
  await eventually('the end of the round', () => ['published', 'aborted'].includes(coordinator.round(key).phase));
  await eventually('the observations to be requeued', async () => {
    const [first, second] = await Promise.all(nodes.map(({ client }) => client.status()));
    return first.observations.waiting === 1 && second.observations.waiting === 2;
  });
  coordinator.intercept = () => false;
  await coordinator.publishRound(nodes, plan);
  await eventually(
    'all observations',
    async () => (await nodes[0].client.signal())?.signal.reward_signals['m1:t1']?.total_samples === 3,
  );
});
