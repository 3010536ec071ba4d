/** The coordinator compares its clock with the times in the nodes' signed reads. */
import { CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { createReadSigner } from '@secagg/fixtures/signed-reads';
import { READ_HEADER } from '@secagg/schema/internal/messages/read-proof';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';

const HOUR_MS = 3_600_000;
const POLL_MS = 25_000;
const [readDate, readMonotonic] = [Date.now.bind(Date), performance.now.bind(performance)];

let fleet: CoordinatorFleet;
let running: TestCoordinator;
let nodes: CoordinatorClient[];
let token: string;
let passedMs = 0;
let errorMs: number;

beforeEach(async () => {
  errorMs = 0;
  jest.spyOn(Date, 'now').mockImplementation(() => readDate() + passedMs);
  jest.spyOn(performance, 'now').mockImplementation(() => readMonotonic() + passedMs);
  fleet = new CoordinatorFleet({ routers: 4, committee: { size: 1, threshold: 1 } });
  token = fleet.writeLogin('reader', 'viewer');
  const config = fleet.config({ autoEpochs: false, loginsFile: fleet.at('logins') });
  running = await TestCoordinator.start(fleet, config, { now: () => Date.now() + errorMs });
  const { origin: url } = running;
  nodes = fleet.routers.map(
    (router) => new CoordinatorClient({ url, signRead: createReadSigner(fleet.authority.publicKey, router) }),
  );
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.close()));
  await running.stop();
  jest.restoreAllMocks();
});

async function pollTwice(count = nodes.length): Promise<void> {
  for (let i = 0; i < 2; i++) {
    passedMs += POLL_MS;
    await Promise.all(nodes.slice(0, count).map((node) => node.freshness()));
  }
}

async function listProblems(): Promise<{ reason: string; detail: string }[]> {
  const response = await fetch(`${running.origin}/v1/overview`, { headers: { authorization: `Bearer ${token}` } });
  return ((await response.json()) as { due: { reason: string; detail: string }[] }).due;
}
const listReasons = async (): Promise<string[]> => (await listProblems()).map(({ reason }) => reason);

describe.each([
  ['an hour ahead', HOUR_MS, /about 36\d\d s ahead of the clocks of 3 of 4 nodes/],
  ['an hour behind', -HOUR_MS, /about 3[56]\d\d s behind the clocks of 3 of 4 nodes/],
  ['past the expiry of every certificate', 24_000 * HOUR_MS, /ahead of the clocks of 3 of 4 nodes/],
])("when the coordinator's clock is %s", (_, offsetMs, detail) => {
  it('names the clock first, until it is corrected', async () => {
    errorMs = offsetMs;
    await pollTwice(3);
    expect((await listProblems())[0]).toMatchObject({ reason: 'clock_off', detail: expect.stringMatching(detail) });
    errorMs = 0;
    expect(await listReasons()).not.toContain('clock_off');
  });
});

it('does not blame the coordinator if only half of the nodes disagree', async () => {
  errorMs = HOUR_MS;
  await pollTwice(2);
  expect(await listReasons()).not.toContain('clock_off');
});

it('ignores headers that are replayed', async () => {
  const headers = fleet.routers.map((router) => ({
    [READ_HEADER]: createReadSigner(fleet.authority.publicKey, router)('/v1/fleet', Date.now() - HOUR_MS),
  }));
  for (let i = 0; i < 3; i++) {
    passedMs += POLL_MS;
    for (const header of headers) {
      const response = await fetch(`${running.origin}/v1/fleet`, { headers: header });
      expect(await response.json()).toMatchObject({ code: 'bad_token' });
    }
  }
  expect(await listReasons()).not.toContain('clock_off');
});
