import { randomBytes } from 'node:crypto';
import { chmodSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { generateIdentityKey } from '@secagg/crypto';
import { checkIdentity, readFleetFiles } from './key-files';

const directory = mkdtempSync(join(tmpdir(), 'secagg-keys-'));
const file = (content: Uint8Array | string, mode = 0o600): string => {
  const path = join(directory, randomBytes(4).toString('hex'));
  writeFileSync(path, content);
  chmodSync(path, mode);
  return path;
};
const seed = new Uint8Array(randomBytes(32));
const { publicKey, secretKey } = generateIdentityKey((length) => new Uint8Array(randomBytes(length)));

describe('key files', () => {
  it('names the file that is missing or corrupt', () => {
    const absent = join(directory, 'absent');
    expect(() => readFleetFiles(absent, absent)).toThrow(
      /^policyFile \(SECAGG_POLICY_FILE\): .*absent cannot be read: ENOENT$/,
    );
    const damaged = file('x');
    expect(() => readFleetFiles(damaged, damaged)).toThrow(`${damaged} is not a signed document`);
    expect(() => readFleetFiles(damaged, undefined)).toThrow('must be set together');
    expect(readFleetFiles(undefined, undefined)).toBeUndefined();
  });

  it('rejects an identity that does not match a coordinator certificate', () => {
    const certificate = { public_key: publicKey, roles: ['coordinator'] };
    expect(() => checkIdentity(certificate, 'c', { secretKey })).not.toThrow();
    expect(() => checkIdentity(certificate, 'c', { secretKey: seed })).toThrow(
      'identityKeyFile (SECAGG_IDENTITY_KEY_FILE): the key does not match',
    );
    expect(() => checkIdentity({ ...certificate, roles: ['router'] }, 'c', { secretKey })).toThrow('coordinator role');
    expect(() => checkIdentity(undefined, 'c', { secretKey })).toThrow('no certificate for c');
  });
});
