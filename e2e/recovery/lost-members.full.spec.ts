/** Follows docs/reference/recovery.md, "The server and most of the committee". */
import { cpSync, rmSync } from 'node:fs';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { eventually } from '@secagg/test-support/wait';
import { Rehearsal } from './support/rehearsal';

const LOST = ['router-0', 'router-1', 'router-2'];
const SURVIVOR = 'router-3';
const NEW = ['router-5', 'router-6', 'router-7'];

let rehearsal: Rehearsal;
let lastRound: number;

beforeEach(async () => {
  rehearsal = new Rehearsal();
  const { fleet } = rehearsal;
  await rehearsal.start();
  // A restore of an older backup skips more rounds than epochs, so the fleet has the numbers of a long life.
  await rehearsal.killCoordinator();
  await rehearsal.run('server', 'secagg backup data coordinator.backup');
  rmSync(rehearsal.onServer('data'), { recursive: true });
  fleet.clock.advance(600_000);
  await rehearsal.follow('Restore the embedded database');
  lastRound = await rehearsal.runRound();

  for (const id of LOST) await fleet.stopNode(id);
  await rehearsal.killCoordinator();
  for (const name of ['data', 'identity.key']) rmSync(rehearsal.onServer(name), { recursive: true });
});
afterEach(() => rehearsal.close());

async function replaceServer(): Promise<void> {
  await rehearsal.follow('The whole server', { example: 0 });
  for (const name of ['policy.cbor', 'roster.cbor', 'freshness.cbor'])
    cpSync(rehearsal.fleet.directory.at(name), rehearsal.onServer(name));
  await rehearsal.follow('The whole server', { example: 1 });
}

async function replaceMembers(): Promise<void> {
  const { fleet } = rehearsal;
  await fleet.enrol(NEW);
  await rehearsal.follow('Committee members', { values: { NAMES: [SURVIVOR, ...NEW].join() } });
  for (const id of LOST) await fleet.operate(`routers revoke ${id}`);
  for (const id of NEW) await fleet.startNode(id);
}

async function expectRoundOfAllNodes(): Promise<void> {
  const { fleet } = rehearsal;
  await fleet.waitForNodes();
  await eventually('a full committee', async () => {
    const certificate = await fleet.client.currentEpoch();
    return certificate !== undefined && epochMessage.decode(certificate.body).members.length === 4;
  });
  const round = await fleet.runRound();
  expect(round).toBeGreaterThan(lastRound);
  expect((await fleet.readResult(round)).participants).toHaveLength(fleet.nodes.size);
}

it('needs no restore if the server is replaced before the members', async () => {
  await replaceServer();
  await eventually('a proof', () =>
    /none of the fleet's earlier rounds/.test(rehearsal.fleet.coordinator?.log() ?? ''),
  );
  await replaceMembers();
  await expectRoundOfAllNodes();
});

it('needs one restore if the members are replaced before any proof', async () => {
  const { fleet } = rehearsal;
  const survivors = [...fleet.nodes.keys()];
  for (const id of survivors) await fleet.stopNode(id);
  await replaceServer();
  await replaceMembers();
  for (const id of survivors) await fleet.startNode(id);
  let printed = 0;
  await eventually('the advice', async () => {
    printed = Number(/--assume-rounds (\d+)/.exec(JSON.stringify((await fleet.status(SURVIVOR)).due))?.[1]);
    return printed > 0;
  });
  const highestRound = Math.max(...(await fleet.status(SURVIVOR)).participations.map(({ round }) => round));
  expect(printed).toBeLessThan(highestRound);
  await fleet.coordinator?.stop();
  await rehearsal.follow('A node is locked out', { values: { COUNT: String(highestRound) } });
  await expectRoundOfAllNodes();
});
