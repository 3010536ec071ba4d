/** Tests that every cause of an erasure removes exactly the right epochs' secrets from a real member's files. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { storedSecret } from '../support/stored-secret';
import { TestNode } from '../support/test-node';

const GRACE_MS = 1000;
const LIFETIME_MS = 600_000;
const MAX_UNCERTIFIED_SEATS = 16;

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let member: TestNode;
/** The sealed secrets of each seat, as they were in the member's database. */
let sealed: Map<number, Buffer>;

async function startMember(graceMs = GRACE_MS): Promise<void> {
  const settings = { SECAGG_EPOCH_GRACE_MS: String(graceMs), SECAGG_POLL_WAIT_MS: '300' };
  member = await TestNode.start(fleet.environment('router-0', coordinator.port, settings));
}

beforeEach(async () => {
  fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 } });
  coordinator = new CoordinatorDouble(fleet);
  sealed = new Map();
  await coordinator.listen();
  await startMember();
});
afterEach(async () => {
  await member.stop();
  await coordinator.close();
  fleet.remove();
});

const getDataDir = (): string => join(fleet.folder, 'router-0-data');

const waitForLog = (message: string, fields: object = {}): Promise<void> =>
  eventually(message, () =>
    member.log.some((line) => expect.objectContaining({ msg: message, ...fields }).asymmetricMatch(line)),
  );

async function takeSeat(): Promise<number> {
  const epoch = sealed.size + 1;
  coordinator.startEpoch(LIFETIME_MS);
  await waitForLog('took a seat on the committee', { epoch });
  sealed.set(epoch, storedSecret(getDataDir(), epoch));
  return epoch;
}

const activateEpoch = async (): Promise<void> => waitForLog('epoch active', { epoch: await takeSeat() });

/** Returns the epochs whose secrets are in any file, including the write-ahead log and free pages. */
function listEpochsOnDisk(): number[] {
  const files = readdirSync(getDataDir())
    .filter((name) => name.startsWith('committee.db'))
    .map((name) => readFileSync(join(getDataDir(), name)));
  return [...sealed].filter(([, secret]) => files.some((file) => file.includes(secret))).map(([epoch]) => epoch);
}

/** Accepts seats, but never completes their epochs. */
function ignoreSeats(): void {
  coordinator.intercept = (request, response) => {
    if (request.url !== '/v1/committee/seats') return false;
    response.writeHead(204).end();
    return true;
  };
}

const advanceClock = (ms: number): void => coordinator.clock.advanceTo(Date.now() + ms);

it('erases a replaced epoch, and retains its successor', async () => {
  await activateEpoch();
  await activateEpoch();
  await waitForLog('epoch secrets erased');
  expect(listEpochsOnDisk()).toEqual([2]);
});

it('erases active and uncertified epochs that expire together', async () => {
  await activateEpoch();
  ignoreSeats();
  await takeSeat();
  expect(listEpochsOnDisk()).toEqual([1, 2]);
  advanceClock(LIFETIME_MS + 2 * GRACE_MS);
  await waitForLog('epoch secrets erased');
  expect(listEpochsOnDisk()).toEqual([]);
});

it('erases an epoch that expired while the member was stopped', async () => {
  await activateEpoch();
  await member.stop();
  advanceClock(LIFETIME_MS + 2 * GRACE_MS);
  expect(listEpochsOnDisk()).toEqual([1]);
  await startMember();
  await waitForLog('epoch secrets erased');
  expect(listEpochsOnDisk()).toEqual([]);
});

it('erases a replaced epoch although no run lasts for the grace period', async () => {
  const graceMs = LIFETIME_MS / 2;
  const restartAfter = async (ms: number): Promise<void> => {
    await member.stop();
    advanceClock(ms);
    await startMember(graceMs);
  };
  await restartAfter(0);
  await activateEpoch();
  await activateEpoch();
  await restartAfter(graceMs / 4);
  expect(listEpochsOnDisk()).toEqual([1, 2]);
  await restartAfter(graceMs);
  await waitForLog('epoch secrets erased');
  expect(listEpochsOnDisk()).toEqual([2]);
});

it('erases the oldest uncertified seat when a new seat evicts it', async () => {
  await activateEpoch();
  ignoreSeats();
  for (let seats = 0; seats < MAX_UNCERTIFIED_SEATS; seats++) await takeSeat();
  expect(listEpochsOnDisk()).toEqual([...sealed.keys()]);
  await takeSeat();
  expect(listEpochsOnDisk()).toEqual([...sealed.keys()].filter((epoch) => epoch !== 2));
});
