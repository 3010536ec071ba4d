/** Follows a node's procedures in the manual, one after another on the same fleet. */
import { copyFileSync, cpSync, rmSync } from 'node:fs';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';
import { fetchPublished } from '../support/membership';
import { NODE, Rehearsal } from './support/rehearsal';

/** This exceeds the policy's clock tolerance, during which a restored node joins no round. */
const AFTER_RESTORE_MS = 70_000;
const rehearsal = new Rehearsal();
const { fleet } = rehearsal;

beforeAll(async () => {
  await rehearsal.start();
  cpSync(fleet.at(NODE), fleet.at('saved'), { recursive: true, filter: (path) => path !== fleet.at(NODE, 'data') });
});
afterAll(() => rehearsal.close());

const readSpentRho = async (): Promise<number> => Number((await fleet.status(NODE)).privacy?.spent_rho);

async function loseMachine(): Promise<void> {
  await fleet.stopNode(NODE);
  rmSync(fleet.at(NODE), { recursive: true });
}

/** Leaves only a new backup and the files that were saved on the first day. */
async function backUpAndLoseMachine(): Promise<void> {
  rmSync(fleet.at('node.backup'), { force: true });
  expect(await rehearsal.run('node', `secagg backup ${NODE}/data node.backup`)).not.toContain('warnings');
  await loseMachine();
  cpSync(fleet.at('saved'), fleet.at(NODE), { recursive: true });
}

/** The node lacks a part of the current period, so it joins only the round after the next. */
async function expectRecovered(): Promise<void> {
  await fleet.waitForNodes();
  fleet.clock.advance(AFTER_RESTORE_MS);
  await fleet.runRound(fleet.ids.filter((id) => id !== NODE));
  await rehearsal.expectRecovered();
}

it('retains its observations after losing the process', async () => {
  await fleet.observe(NODE, 7);
  await fleet.stopNode(NODE);
  await rehearsal.follow('The process', { example: 1 });
  expect((await fleet.status(NODE)).observations.waiting).toBe(7);
  await rehearsal.expectRecovered();
});

it('is restored from a backup and the saved files', async () => {
  const spent = await readSpentRho();
  await backUpAndLoseMachine();
  await rehearsal.follow('Restore a node', { values: { RHO: '0.01' } });
  expect(await readSpentRho()).toBeCloseTo(spent + 0.01, 6);
  await expectRecovered();
});

describe('when the node has renewed its key twice since its files were saved', () => {
  const HOUR_MS = 3_600_000;

  /** Moves the clock into the last third of a one-day certificate, and lets the maintainer renew it. */
  async function renew(): Promise<void> {
    const before = await readCertifiedKey();
    await fleet.operate(`fleet renew ${NODE} --days 1`);
    await fleet.stopNode(NODE);
    fleet.clock.advance(17 * HOUR_MS);
    await eventually('the renewal', async () => {
      // A node checks its certificate when it starts, and then only once a minute.
      await fleet.startNode(NODE);
      await fleet.waitForNodes();
      await fleet.stopNode(NODE);
      await fleet.operate('fleet maintain --once');
      return (await readCertifiedKey()) !== before;
    });
    await fleet.startNodes();
  }

  const readCertifiedKey = async (): Promise<string> =>
    hex((await fetchPublished(fleet)).certificates.get(NODE as PartyId)?.public_key ?? new Uint8Array());

  beforeAll(async () => {
    await renew();
    await renew();
    await fleet.operate(`fleet renew ${NODE}`);
  });

  it('is restored from those files and a recent backup', async () => {
    await backUpAndLoseMachine();
    await rehearsal.follow('Restore a node', { values: { RHO: '0' } });
    await expectRecovered();
  });

  it('recovers its key from those files and its data directory', async () => {
    await fleet.stopNode(NODE);
    rmSync(fleet.at(NODE, 'identity.key.next'));
    copyFileSync(fleet.at('saved', 'identity.key'), fleet.at(NODE, 'identity.key'));
    await rehearsal.follow('The process', { example: 1 });
    await rehearsal.expectRecovered();
  });

  it('needs only the new store key after that key has changed', async () => {
    await fleet.operate('identity change-store-key', fleet.at(NODE, 'store.key'));
    await fleet.stopNode(NODE);
    expect((await fleet.startNode(NODE)).log()).toContain('Save a copy of the new');
    copyFileSync(fleet.at(NODE, 'store.key'), fleet.at('saved', 'store.key'));
    await backUpAndLoseMachine();
    await rehearsal.follow('Restore a node', { values: { RHO: '0' } });
    await expectRecovered();
  });
});

it('charges the stated amount after losing the ledger', async () => {
  await fleet.stopNode(NODE);
  rmSync(fleet.at(NODE, 'data'), { recursive: true });
  await rehearsal.follow('A lost ledger', { values: { RHO: '0.05' } });
  await fleet.waitForNodes();
  expect(await readSpentRho()).toBeCloseTo(0.05, 6);
  await expectRecovered();
});
