/** Tests a node, which is also the only committee member, behind a proxy that loses or rejects some requests. */
import { type ServerResponse } from 'node:http';
import { CoordinatorClient } from '@secagg/client';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let node: TestNode;

const openRound = jest.spyOn(CoordinatorClient.prototype, 'openRound');
const plan = { minParticipantsPerGroup: 1, maxParticipants: 1 };
const timings = { reportGraceMs: 200, answerGraceMs: 3000, proposalTimeoutMs: 30_000, undecidedTimeoutMs: 300_000 };
const getOperation = (url = ''): string => url.split('?')[0].replace(/.*\//, '');
const findWarning = async (name: string) => (await node.client.status()).warnings?.find(({ code }) => code === name);

async function start(settings: Record<string, string> = {}): Promise<void> {
  openRound.mockClear();
  fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 }, minParticipants: 1 });
  coordinator = new CoordinatorDouble(fleet, timings);
  await coordinator.listen();
  node = await TestNode.start(
    fleet.environment('router-0', coordinator.port, { SECAGG_POLL_WAIT_MS: '25000', ...settings }),
  );
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
}

afterEach(async () => {
  await node.stop();
  await coordinator.close();
  fleet.remove();
});

it('publishes a round that loses one request of every step', async () => {
  // The timeouts under test follow from the round's length, so this round is too short to be held.
  await start({ SECAGG_PREPARE_MS: '8000' });
  const steps = ['contributions', 'views', 'reports', 'votes', 'answers'];
  const lost = new Map<string, ServerResponse>();
  const hedged = new Set<string>();
  coordinator.intercept = ({ url }, response) => {
    const operation = getOperation(url);
    const original = lost.get(operation);
    if (original?.closed === false) hedged.add(operation);
    const isLost = !original && (steps.includes(operation) || (operation === 'work' && lost.has('reports')));
    if (isLost) lost.set(operation, response);
    return isLost;
  };
  const key = coordinator.startRound({ ...plan, durationMs: 20_000 });
  await eventually('publication', () => coordinator.round(key).phase === 'published');
  expect([...hedged]).toEqual(expect.arrayContaining(steps));
  expect(lost.get('work')?.req.url).toContain('wait_ms=3334');
});

describe('the poll for the next round', () => {
  beforeEach(() => start());

  async function readPoll(after: number): Promise<{ waitMs?: number; silenceMs?: number }> {
    const find = () => openRound.mock.calls.find(([, query]) => query.after === after);
    await eventually('a poll', () => find() !== undefined);
    return { waitMs: find()?.[1].waitMs, silenceMs: find()?.[2]?.silenceMs };
  }

  it('counts as lost in time to join a default round', async () => {
    const { waitMs = NaN, silenceMs = Infinity } = await readPoll(0);
    // A default node sends up to 13 s after it has seen a round of 30 s.
    expect(silenceMs).toBeLessThan(30_000 - 13_000);
    expect(silenceMs).toBeGreaterThan(waitMs);
  });

  it.each([
    [80_000, 5000],
    [600_000, 25_000],
  ])('after a round of %i ms, lasts %i ms', async (durationMs, waitMs) => {
    coordinator.startRound({ ...plan, durationMs });
    expect(await readPoll(1)).toMatchObject({ waitMs });
  });
});

describe('when the proxy rejects contributions', () => {
  beforeEach(() => start());

  const rejectWith = (status: number): void => {
    coordinator.intercept = ({ url }, response) =>
      getOperation(url) === 'contributions' && Boolean(response.writeHead(status).end('<h1>Error</h1>'));
  };

  it('reports each status with its fix until an upload succeeds', async () => {
    rejectWith(413);
    await coordinator.releaseSlots(coordinator.startRound({ ...plan, durationMs: 600_000 }), [node]);
    for (const [status, fix] of [
      [413, /client_max_body_size in nginx\) above \d{3,} bytes/],
      [403, /firewall/],
      [500, /operator to check whether a proxy has reached its connection limit/],
      [502, /the proxy can reach it/],
    ] as const) {
      rejectWith(status);
      await eventually(
        'a warning',
        async () => (await findWarning('proxy_error'))?.detail.endsWith(String(status)) === true,
      );
      expect((await findWarning('proxy_error'))?.action).toMatch(fix);
    }
    coordinator.intercept = () => false;
    await eventually('recovery', async () => !(await findWarning('proxy_error')));
  });

  it('reports the missed round until a later contribution is acknowledged', async () => {
    rejectWith(413);
    await coordinator.releaseSlots(coordinator.startRound(plan), [node], 0);
    await eventually('a warning', async () => Boolean(await findWarning('contribution_unacknowledged')));
    expect((await findWarning('contribution_unacknowledged'))?.detail).toMatch(/round 1 .* status 413/);
    coordinator.intercept = () => false;
    await eventually('the abort', async () => (await node.client.status()).participations[0].state === 'aborted');
    await coordinator.publishRound([node], plan);
    await eventually('recovery', async () => !(await findWarning('contribution_unacknowledged')));
  });
});
