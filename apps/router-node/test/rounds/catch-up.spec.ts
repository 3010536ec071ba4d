/** Tests that a node fetches the results that it missed during an outage. */
import { type ServerResponse } from 'node:http';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const plain = { minParticipantsPerGroup: 1 };

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
/** The first node is the only committee member, and each test starts the second. */
let nodes: TestNode[];

beforeEach(async () => {
  fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 }, minParticipants: 1 });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  nodes = [await TestNode.start(fleet.environment('router-0', coordinator.port))];
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await coordinator.close();
  fleet.remove();
});

describe('when a node reconnects after it has missed two rounds', () => {
  let node: TestNode;
  let isAway: boolean;
  let openPolls: number;
  /** Handles requests for the latest round instead of the coordinator, while it is set. */
  let onLatest: ((response: ServerResponse) => void) | undefined;

  beforeEach(async () => {
    await coordinator.publishRound([nodes[0]], plain);
    [isAway, openPolls, onLatest] = [false, 0, undefined];
    coordinator.intercept = (incoming, response) => {
      const { pathname, searchParams } = new URL(incoming.url ?? '', 'http://localhost');
      if (onLatest && pathname.endsWith('/rounds/latest')) {
        onLatest(response);
        return true;
      }
      if (!pathname.endsWith('/open') || searchParams.get('router') !== 'router-1') return false;
      if (isAway) response.destroy();
      else openPolls += 1;
      return isAway;
    };
  });

  async function startNode(): Promise<void> {
    node = await TestNode.start(fleet.environment('router-1', coordinator.port, { SECAGG_POLL_WAIT_MS: '500' }));
    nodes[1] = node;
  }

  /** Publishes rounds 2 and 3 during an outage, and waits until the node has handled its first poll after that. */
  async function missTwoRounds(): Promise<void> {
    const logged = node.log.length;
    isAway = true;
    await eventually('the outage', () =>
      node.log.slice(logged).some(({ msg }) => msg === 'failed to poll for a round'),
    );
    await coordinator.publishRound([nodes[0]], plain);
    await coordinator.publishRound([nodes[0]], plain);
    [isAway, openPolls] = [false, 0];
    await eventually('two polls', () => openPolls >= 2);
  }

  const waitForResult = (round: number) =>
    eventually(`the result of round ${round}`, () =>
      node.log.some((line) => line.round === round && line.msg.startsWith('verified a round')),
    );

  it('fetches both results despite a delayed report of the latest round', async () => {
    const held: ServerResponse[] = [];
    onLatest = (response) => held.push(response);
    await startNode();
    await eventually('a request for the latest round', () => held.length > 0);
    await missTwoRounds();
    onLatest = undefined;
    for (const response of held) response.end(JSON.stringify({ round: 1, phase: 'published' }));
    await waitForResult(3);
    await waitForResult(2);
  });

  it('fetches both results despite a failed request for the latest round', async () => {
    await startNode();
    await waitForResult(1);
    let failures = 0;
    onLatest = (response) => {
      failures += 1;
      response.writeHead(503).end();
    };
    await missTwoRounds();
    await eventually('a failed request', () => failures > 0);
    onLatest = undefined;
    await waitForResult(3);
    await waitForResult(2);
  });
});
