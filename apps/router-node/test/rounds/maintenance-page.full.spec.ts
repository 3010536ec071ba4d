/** Tests a node, which is also the only committee member, behind a proxy that responds with Retry-After: 120. */
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let node: TestNode;

const timings = { reportGraceMs: 200, answerGraceMs: 3000, proposalTimeoutMs: 300_000, undecidedTimeoutMs: 300_000 };

beforeEach(async () => {
  fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 }, minParticipants: 1 });
  coordinator = new CoordinatorDouble(fleet, timings);
  await coordinator.listen();
  node = await TestNode.start(fleet.environment('router-0', coordinator.port));
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
});
afterEach(async () => {
  await node.stop();
  await coordinator.close();
  fleet.remove();
});

/**
 * Rejects the first request of the operation, which the transport retries, and the next poll for work, which the
 * member's loop retries. Returns the operations that have yet to be rejected.
 */
function interrupt(operation: string): string[] {
  const remaining = [operation, 'work'];
  coordinator.intercept = ({ url = '' }, response) => {
    if (url.split('?')[0].replace(/.*\//, '') !== remaining[0]) return false;
    remaining.shift();
    response.writeHead(503, { 'content-type': 'text/html', 'retry-after': '120' }).end('<p>Back soon</p>');
    return true;
  };
  return remaining;
}

it('publishes a round that the page interrupts at its close', async () => {
  const key = coordinator.startRound({ minParticipantsPerGroup: 1, maxParticipants: 1, durationMs: 600_000 });
  const remaining = interrupt('views');
  await coordinator.releaseSlots(key, [node]);
  await eventually('publication', () => coordinator.round(key).phase === 'published');
  expect(remaining).toEqual([]);
});

it('sets up an epoch that the page interrupts', async () => {
  const remaining = interrupt('seats');
  coordinator.startEpoch();
  await eventually('the next epoch', () => coordinator.local.state.epoch?.body.epoch === 2);
  expect(remaining).toEqual([]);
});
