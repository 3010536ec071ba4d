/** Tests that real routers without a seat learn a result without the transcript, although the members are slow. */
import { type IncomingMessage, type ServerResponse } from 'node:http';
import type * as protocol from '@secagg/protocol/internal/core/round/attestation-time';
import { readProofMessage } from '@secagg/schema/internal/messages/read-proof';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

// A real transcript of several megabytes would take a minute to build, so each contribution counts as a thousand.
jest.mock('@secagg/protocol/internal/core/round/attestation-time', () => {
  const actual = jest.requireActual<typeof protocol>('@secagg/protocol/internal/core/round/attestation-time');
  const getAttestationTimes: typeof actual.getAttestationTimes = (round, contributions) =>
    actual.getAttestationTimes(round, 1000 * contributions);
  return { ...actual, getAttestationTimes };
});

const PLAN = { minParticipantsPerGroup: 1 };
const ROLES = [
  ['took part in', true, 'round settled by its attested outcome'],
  ['missed', false, 'verified a round in which this node did not take part'],
] as const;

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let monotonicMs: number;
let member: TestNode;
let router: TestNode | undefined;
/** The last part of the path of each request of the router. */
let requests: string[];
/** While this is set, the coordinator holds the member's attestations. */
let attestations: (() => void)[] | undefined;
/** Handles a request of the router instead of the coordinator if it returns true. */
let onRequest: (route: string, response: ServerResponse, url: string) => boolean;

const readParty = ({ headers }: IncomingMessage): string | undefined =>
  readProofMessage.decode(new Uint8Array(Buffer.from(String(headers['secagg-signature']), 'base64url'))).party;

async function startFleet(): Promise<void> {
  fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 }, minParticipants: 1 });
  coordinator = new CoordinatorDouble(fleet);
  [router, requests, attestations, onRequest] = [undefined, [], [], () => false];
  coordinator.intercept = (request, response) => {
    const route = String(request.url).replace(/\?.*/, '').replace(/.*\//, '');
    if (route === 'outcomes' && attestations)
      return attestations.push(() => coordinator.answerTo(request, response)) > 0;
    if (request.method !== 'GET' || readParty(request) !== 'router-1') return false;
    requests.push(route);
    return onRequest(route, response, String(request.url));
  };
  await coordinator.listen();
  member = await TestNode.start(fleet.environment('router-0', coordinator.port));
}

// The monotonic clock stands still, so that a router's wait does not depend on the machine's speed.
beforeEach(() => {
  monotonicMs = Math.ceil(performance.now());
  jest.spyOn(performance, 'now').mockImplementation(() => monotonicMs);
});
afterEach(async () => {
  await Promise.all([member.stop(), router?.stop()]);
  await coordinator.close();
  fleet.remove();
  jest.restoreAllMocks();
});

/** Publishes the first round. If the router does not take part, it starts afterwards. */
async function publish(takesPart: boolean): Promise<TestNode> {
  const start = (): Promise<TestNode> => TestNode.start(fleet.environment('router-1', coordinator.port));
  if (takesPart) router = await start();
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await coordinator.publishRound(router ? [member, router] : [member], PLAN);
  return (router ??= await start());
}

const count = (route: string): number => requests.filter((name) => name === route).length;

function releaseAttestations(): void {
  const held = attestations ?? [];
  attestations = undefined;
  for (const answer of held) answer();
}

const waitForLog = (node: TestNode, message: string): Promise<void> =>
  eventually(message, () => node.log.some(({ msg }) => msg === message) || count('transcript') > 0);

/** Responds as the coordinator does if there is no outcome, whether it is pending or has expired. */
function sendNotFound(response: ServerResponse): true {
  response.writeHead(404, { 'content-type': 'application/problem+json' }).end('{"code":"not_found"}');
  return true;
}

describe.each(ROLES)('when a router %s a round', (_, takesPart, success) => {
  async function expectNoDownload(node: TestNode): Promise<void> {
    releaseAttestations();
    await waitForLog(node, success);
    expect(count('transcript')).toBe(0);
  }

  it('waits longer than 25 s for the outcome of a large round', async () => {
    await startFleet();
    let poll: ServerResponse | undefined;
    onRequest = (route, response) => route === 'outcome' && !poll && Boolean((poll = response));
    const node = await publish(takesPart);
    await eventually('a poll', () => poll !== undefined);
    monotonicMs += 25_000;
    sendNotFound(poll as ServerResponse);
    await eventually('the next request', () => count('outcome') + count('transcript') > 1);
    await expectNoDownload(node);
  });

  it('keeps waiting while the coordinator restarts', async () => {
    await startFleet();
    let isDown = false;
    onRequest = (route, response) => {
      if (isDown) return Boolean(response.writeHead(502).end());
      isDown = route === 'outcome' && count('outcome') === 1;
      return isDown && Boolean(response.writeHead(503).end());
    };
    const node = await publish(takesPart);
    await eventually('the outage', () => isDown);
    const before = requests.length;
    await eventually('several failures', () => requests.length > before + 10);
    isDown = false;
    await expectNoDownload(node);
  });

  it.each(['outcome', 'inclusion'])('retries a request for the %s that fails', async (failing) => {
    await startFleet();
    releaseAttestations();
    onRequest = (route, response) => route === failing && count(route) <= 4 && Boolean(response.writeHead(503).end());
    await expectNoDownload(await publish(takesPart));
    expect(count(failing)).toBeGreaterThan(4);
  });

  it('downloads the transcript without a wait if the outcome has expired', async () => {
    await startFleet();
    onRequest = (route, response) => route === 'outcome' && sendNotFound(response);
    const node = await publish(takesPart);
    await eventually('the result', async () => (await node.client.status()).signal_round === 1);
    expect([count('outcome'), count('transcript')]).toEqual([1, 1]);
  });

  it('takes part in the next round while it still waits', async () => {
    await startFleet();
    releaseAttestations();
    let poll: ServerResponse | undefined;
    onRequest = (route, response) => route === 'outcome' && !poll && Boolean((poll = response));
    const node = await publish(takesPart);
    await eventually('a poll', () => poll !== undefined);
    // A node that has missed a round joins after its first full period.
    if (!takesPart) await coordinator.publishRound([member], PLAN);
    const key = await coordinator.publishRound([member, node], PLAN);
    expect(coordinator.round(key).accepted.size).toBe(2);
  });
});

it('fetches an earlier round while it waits for the latest outcome', async () => {
  await startFleet();
  releaseAttestations();
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  for (let rounds = 0; rounds < 2; rounds++) await coordinator.publishRound([member], PLAN);
  onRequest = (_route, _response, url) => url.includes('/rounds/2/outcome');
  const node = (router = await TestNode.start(fleet.environment('router-1', coordinator.port)));
  await eventually('a poll for the latest outcome', () => count('outcome') > 0);
  const isVerified = (round: number): boolean =>
    node.log.some((line) => line.round === round && line.msg.startsWith('verified'));
  await eventually('the earlier result', () => {
    // This makes the next poll for the latest round due.
    monotonicMs += 1000;
    return isVerified(1) || isVerified(2);
  });
  expect([isVerified(1), isVerified(2)]).toEqual([true, false]);
});
