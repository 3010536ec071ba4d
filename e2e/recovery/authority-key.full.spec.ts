/** Follows the procedures for a restored fleet directory and a stolen key, one after another on the same fleet. */
import { copyFileSync } from 'node:fs';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { fetchPublished, listMembers, replaceDirectory } from '../support/membership';
import { followOffline, takeOffline } from '../support/offline-authority';
import { Rehearsal } from './support/rehearsal';

const rehearsal = new Rehearsal();
const { fleet } = rehearsal;
beforeAll(() => rehearsal.start({ hasPeriods: false }));
afterAll(() => rehearsal.close());

/** Admits one party before the backup and one after it, and revokes the first. */
async function outdateBackup(revoked: string, admitted: string): Promise<void> {
  await fleet.enrol([revoked]);
  replaceDirectory(fleet, 'backup', 'fleet');
  await fleet.enrol([admitted]);
  await fleet.operate(`routers revoke ${revoked}`);
}

async function restoreDirectory(): Promise<void> {
  await rehearsal.follow('Restore the fleet directory', { example: 0, values: { BACKUP: 'backup' } });
}

async function expectRound(...others: string[]): Promise<void> {
  fleet.resetClient();
  expect(await listMembers(fleet)).toEqual(['coordinator', 'operator', ...fleet.ids, ...others].sort());
  // The others never run, and the status would report them as missing.
  if (others.length > 0) await fleet.operate(`routers revoke ${others.join(' ')}`);
  await rehearsal.expectRecovered();
}

const readPublishedKey = async (): Promise<string> => hex((await fetchPublished(fleet)).authorityKey);

it('restores the fleet directory', async () => {
  await outdateBackup('lima', 'oslo');
  await restoreDirectory();
  await rehearsal.follow('Restore the fleet directory', { example: 1, values: { NAMES: 'lima' } });
  await expectRound('oslo');
});

it('rotates a stolen key that the thief has not used', async () => {
  await fleet.enrol(['cairo']);
  const stolenKey = await readPublishedKey();
  await rehearsal.follow('A stolen authority key', { values: { NAMES: 'cairo' } });
  expect(await readPublishedKey()).not.toBe(stolenKey);
  await expectRound();
});

describe('after a rejected hand-over', () => {
  it("retains the authority's own later member", async () => {
    await outdateBackup('lagos', 'perth');
    const stolenKey = await readPublishedKey();
    await restoreDirectory();
    const values = { NAMES: 'lagos' };
    await expect(rehearsal.follow('A stolen authority key', { values })).rejects.toThrow('would drop perth');

    await restoreDirectory();
    await rehearsal.follow('If the changes are yours', { values });
    expect(await readPublishedKey()).not.toBe(stolenKey);
    await expectRound('perth');
  });

  it("removes the thief's party, and undoes the thief's revocation", async () => {
    await fleet.enrol(['quito', 'rome']);
    replaceDirectory(fleet, 'thief', 'fleet');
    for (const line of ['fleet issue intruder --roles router', 'routers revoke rome', 'fleet renew', 'fleet renew'])
      await fleet.json(line, 'thief');
    const { policy, roster } = await fetchPublished(fleet);
    const rotation = rehearsal.follow('A stolen authority key', { values: { NAMES: 'quito' } });
    await expect(rotation).rejects.toThrow('would drop intruder; readmit rome');

    const heading = "If the roster is the thief's";
    for (let isAhead = false; !isAhead;) {
      await rehearsal.follow(heading, { example: 0 });
      const shown = (await fleet.operate('fleet show')) as Record<'policy' | 'roster', { version: number }>;
      isAhead = shown.policy.version > policy.version && shown.roster.version > roster.version;
    }
    for (const name of ['policy.cbor', 'roster.cbor', 'freshness.cbor'])
      copyFileSync(fleet.directory.at(name), rehearsal.onServer(name));
    await rehearsal.follow(heading, { example: 1 });
    await expectRound('rome');
  });
});

it('restores an offline authority, and revokes with it', async () => {
  replaceDirectory(fleet, 'backup', 'fleet');
  await fleet.enrol(['seoul']);
  takeOffline(fleet);
  replaceDirectory(fleet, 'offline/fleet', 'backup');
  await followOffline(fleet, 'Restore an offline authority');
  expect(await listMembers(fleet)).toContain('seoul');
  await followOffline(fleet, 'Revoke with an offline authority', 'seoul');
  await expectRound();
});
