/** Checks that a copy which has missed changes neither undoes a revocation nor revokes another party. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { AuthorityCopy } from '../../../test/support/authority-copy';
import { importSigned, readSigned, writeSigned } from '../../fleet-directory/offline-transfer';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
let original: AuthorityCopy;
let current: AuthorityCopy;
let stale: AuthorityCopy;

beforeAll(async () => {
  original = await AuthorityCopy.create(root);
  original.admit('lima');
});
beforeEach(() => void ([current, stale] = [original.copy(), original.copy()]));
afterAll(() => rmSync(root, { recursive: true }));

/** Gives the stale copy a roster that the coordinator would accept. */
function signAhead(): void {
  for (let i = 0; i < 3; i++) stale.renew('operator');
}

describe.each<[string, () => Promise<void> | void]>([
  ['fleet publish', () => stale.publishOver(current.documents)],
  ['the maintainer', () => stale.maintain(current.documents)],
])('%s in a stale copy', (_, publish) => {
  it('does not bring back a replaced key', async () => {
    current.revoke('lima');
    const key = current.admit('lima');
    stale.rotate('lima');
    signAhead();
    await publish();
    expect(stale.findKey('lima')).toBe(key);
  });

  it('keeps an online key revoked, and its own party with that number valid', async () => {
    current.lendOnlineKey();
    const serial = current.revokeOnlineKey();
    const key = stale.admit('rome');
    signAhead();
    await publish();
    expect(stale.directory.listSignedRevocations()).toContain(serial);
    expect(stale.findKey('rome')).toBe(key);
  });
});

it('adopts the revocation of a party whose directory was removed', () => {
  stale.admit('rome');
  current.merge(stale.documents);
  rmSync(current.directory.at('parties', 'rome'), { recursive: true });
  current.revoke('rome');
  stale.publishOver(current.documents);
  expect([stale.findKey('rome'), stale.warnings]).toEqual([
    undefined,
    [expect.stringContaining('rome is now revoked')],
  ]);
});

describe('when fleet publish would undo a revocation', () => {
  beforeEach(() => {
    current.revoke('lima');
    signAhead();
  });

  it('signs a roster that includes it', () => {
    stale.publishOver(current.documents);
    expect(stale.findKey('lima')).toBeUndefined();
  });

  it('stops without the key, and names a remedy that works', () => {
    const online = stale.copy();
    rmSync(online.directory.at('authority.key'));
    expect(() => online.publishOver(current.documents)).toThrow(/would readmit lima.*secagg fleet sign/);
    stale.merge(current.documents);
    writeSigned(join(root, 'signed.json'), stale.directory);
    importSigned(readSigned(join(root, 'signed.json'), online.directory), online.directory);
    online.publishOver(current.documents);
    expect(online.findKey('lima')).toBeUndefined();
  });
});

describe("when a stale copy has given an online key a party's number", () => {
  it.each(['before', 'after'])('revokes only the key, %s it has merged the party', (order) => {
    const key = current.rotate('lima');
    stale.lendOnlineKey();
    if (order === 'after') stale.merge(current.documents);
    const serial = stale.revokeOnlineKey();
    stale.merge(current.documents);
    current.merge(stale.documents);
    expect(stale.directory.listSignedRevocations()).toEqual([serial]);
    expect([stale.findKey('lima'), current.findKey('lima')]).toEqual([key, key]);
  });
});
