/** Checks which differences from a former key's roster prevent a publication. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { AuthorityCopy } from '../../../test/support/authority-copy';
import { checkFormerRoster, verifyUnderFormerKey } from './former-roster';
import { handOver } from './hand-over';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
let original: AuthorityCopy;
let published: AuthorityCopy;
let restored: AuthorityCopy;

beforeAll(async () => {
  original = await AuthorityCopy.create(root);
  original.admit('lima');
  original.admit('oslo');
  original.revoke('oslo');
});
beforeEach(() => void ([published, restored] = [original.copy(), original.copy()]));
afterAll(() => rmSync(root, { recursive: true }));

const rotateKey = ({ directory }: AuthorityCopy) => handOver(directory, undefined, join(root, 'signed.json'));

async function compare(): Promise<void> {
  const { directory } = restored;
  await rotateKey(restored);
  checkFormerRoster(directory, verifyFleet(directory.publicKey(), restored.documents), published.documents);
}

function replace(copy: AuthorityCopy, id: string): void {
  copy.revoke(id);
  copy.admit(id);
}

describe('when the directory lacks a published change', () => {
  it.each<[string, () => unknown, string]>([
    ['an admission', () => published.admit('rome'), 'drop rome'],
    ['a readmission', () => published.admit('oslo'), 'drop oslo'],
    ['a revocation', () => published.revoke('lima'), 'readmit lima'],
    ['a new key', () => published.rotate('lima'), 'restore an earlier key of lima'],
    ['a replacement', () => replace(published, 'lima'), 'no longer revoke the serial numbers'],
  ])('rejects the loss of %s', async (_, change, loss) => {
    change();
    await expect(compare()).rejects.toThrow(loss);
  });

  it('rejects the loss of a new key, although it has renewed the old one', async () => {
    published.rotate('lima');
    restored.renew('lima');
    await expect(compare()).rejects.toThrow('restore an earlier key of lima');
  });

  it('rejects versions that the coordinator would not accept', async () => {
    published.renew('lima');
    await expect(compare()).rejects.toThrow('need higher versions');
  });
});

describe('when the directory has revoked the same serial number for another party', () => {
  it.each([0, 1])('rejects the loss of an admission after %i renewals', async (renewals) => {
    published.admit('rome');
    restored.admit('perth');
    if (renewals > 0) restored.renew('perth');
    restored.revoke('perth');
    await expect(compare()).rejects.toThrow('would drop rome.');
  });

  it('rejects the loss of a revocation', async () => {
    published.admit('oslo');
    published.revoke('oslo');
    restored.admit('perth');
    restored.revoke('perth');
    restored.admit('oslo');
    await expect(compare()).rejects.toThrow('would readmit oslo.');
  });
});

describe('when only the directory has a change', () => {
  it.each<[string, () => unknown]>([
    ['an admission', () => restored.admit('rome')],
    ['a readmission', () => restored.admit('oslo')],
    ['a revocation', () => restored.revoke('lima')],
    ['a new key', () => restored.rotate('lima')],
    ['a replacement', () => replace(restored, 'lima')],
  ])('accepts %s', async (_, change) => {
    change();
    await expect(compare()).resolves.toBeUndefined();
  });
});

it('accepts a repeated revocation of a party that was renewed since', async () => {
  published.renew('lima');
  restored.revoke('lima');
  await expect(compare()).resolves.toBeUndefined();
});

it("does not follow a thief's hand-over from the former key", async () => {
  await rotateKey(published);
  await rotateKey(restored);
  expect(verifyUnderFormerKey(restored.directory.handOvers(), published.documents)).toBeUndefined();
});
