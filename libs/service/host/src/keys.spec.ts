import { randomBytes } from 'node:crypto';
import fs, { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { needsPosix } from '@secagg/test-support/platform';
import { atRest } from '@secagg/crypto';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { type PartyId } from '@secagg/schema';
import {
  endStoreKeyChange,
  readIdentityFile,
  readStoreKey,
  createStoreKey,
  takeStoreKey as take,
  writeNextIdentity,
} from './identity-file';
import { ensurePrivateDatabase } from './key-file';

const random = (length: number) => new Uint8Array(randomBytes(length));
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex');
const me = 'router-1' as PartyId;
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'secagg-host-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const file = (content: Uint8Array | string, mode = 0o600): string => {
  const path = join(folder, hex(random(4)));
  writeFileSync(path, content);
  chmodSync(path, mode);
  return path;
};
const fault = (exitCode: number, text: string) =>
  expect.objectContaining({ exitCode, message: expect.stringContaining(text) as unknown });

const warnings: string[] = [];
const takeStoreKey = (environment: NodeJS.ProcessEnv, setting: string, path: string | undefined, group = false) =>
  take(environment, setting, path, group, (problem) => warnings.push(problem))?.bytes;
beforeEach(() => (warnings.length = 0));

describe('the store key', () => {
  it('is read from a file, or read and deleted from the environment', () => {
    const key = random(32);
    expect(takeStoreKey({}, 'S', file(key))).toEqual(key);
    expect(takeStoreKey({}, 'S', file(`${hex(key)}\n`, 0o400))).toEqual(key);
    expect(warnings).toEqual([]);
    const environment = { SECAGG_STORE_KEY: hex(key) };
    expect(takeStoreKey(environment, 'S', undefined)).toEqual(key);
    expect(environment).toEqual({});
    expect(warnings).toEqual([expect.stringContaining('Prefer a file: S')]);
    expect(warnings[0]).not.toContain(hex(key).slice(0, 8));
    expect(takeStoreKey({}, 'S', undefined)).toBeUndefined();
  });

  it('is rejected without being shown if ambiguous or invalid', () => {
    const key = hex(random(32));
    expect(() => takeStoreKey({ SECAGG_STORE_KEY: key }, 'S', file(key))).toThrow(fault(78, 'both'));
    expect(() => takeStoreKey({ SECAGG_STORE_KEY: key.slice(1) }, 'S', undefined)).toThrow(
      fault(78, '64 hexadecimal digits'),
    );
    expect(() => takeStoreKey({}, 'S', file(random(31)))).toThrow(fault(78, '32 bytes'));
    expect(() => takeStoreKey({}, 'S', join(folder, 'none'))).toThrow(fault(78, 'ENOENT'));
    expect(() => takeStoreKey({}, 'S', folder)).toThrow(fault(78, 'EISDIR'));
    try {
      takeStoreKey({ SECAGG_STORE_KEY: `${key}0` }, 'S', undefined);
    } catch (error) {
      expect(String(error)).not.toContain(key.slice(0, 8));
    }
  });

  needsPosix(it, 'file modes').each([0o640, 0o604, 0o700, 0o660])('is rejected in a file with mode %i', (mode) => {
    expect(() => takeStoreKey({}, 'S', file(hex(random(32)), mode))).toThrow(fault(77, 'chmod 600'));
  });
});

needsPosix(describe, 'file modes')('a key file with group access enabled', () => {
  it.each([0o440, 0o640])('is read with mode %i, including through a symbolic link', (mode) => {
    const key = random(32);
    const path = file(key, mode);
    symlinkSync(path, `${path}.link`);
    expect(() => takeStoreKey({}, 'S', path)).toThrow(fault(77, 'SECAGG_GROUP_ACCESS=true'));
    expect(takeStoreKey({}, 'S', path, true)).toEqual(key);
    expect(takeStoreKey({}, 'S', `${path}.link`, true)).toEqual(key);
  });

  it.each([0o460, 0o660, 0o444, 0o644, 0o604, 0o540, 0o450, 0o777])('is rejected with mode %i', (mode) => {
    expect(() => takeStoreKey({}, 'S', file(random(32), mode), true)).toThrow(fault(77, 'chmod 600'));
  });
});

describe('an identity file', () => {
  it('is read whether sealed or unencrypted, and reports which', async () => {
    const seed = random(32);
    const storeKey = atRest(random(32), random);
    expect(readIdentityFile('I', file(seed), me, undefined)).toEqual({ secretKey: seed, sealed: false });
    expect(readIdentityFile('I', file(`${hex(seed)}\n`), me, storeKey)).toEqual({ secretKey: seed, sealed: false });
    expect(readIdentityFile('I', file(sealIdentityKey(storeKey, seed, me)), me, storeKey)).toEqual({
      secretKey: seed,
      sealed: true,
    });
  });

  it('requires the matching store key if it is sealed', async () => {
    const sealed = file(sealIdentityKey(atRest(random(32), random), random(32), me));
    const another = atRest(random(32), random);
    expect(() => readIdentityFile('I', sealed, me, undefined)).toThrow(fault(78, 'no store key'));
    expect(() => readIdentityFile('I', sealed, me, another)).toThrow(fault(78, 'another store key'));
    expect(() => readIdentityFile('I', file('nonsense'), me, another)).toThrow(fault(78, 'identity seal'));
  });
});

needsPosix(it, 'a sync for directories')('syncs the directory after writing the next key', () => {
  const path = file(random(32));
  const folderNode = statSync(folder).ino;
  const sync = jest.spyOn(fs, 'fsyncSync');
  const synced: boolean[] = [];
  sync.mockImplementation((descriptor) => {
    if (fs.fstatSync(descriptor).ino === folderNode) synced.push(fs.existsSync(`${path}.next`));
  });
  try {
    writeNextIdentity(path, random(32));
  } finally {
    sync.mockRestore();
  }
  expect(synced).toEqual([true]);
});

describe('after a store key rotation', () => {
  it('reseals the signing keys, or reports why it cannot', () => {
    const [first, second, seed] = [random(32), random(32), random(32)];
    const identityKeyFile = file(sealIdentityKey(createStoreKey(first).sealing, seed, me));
    const storeKeyFile = file(second);
    writeFileSync(`${storeKeyFile}.previous`, first, { mode: 0o600 });
    const told: string[] = [];
    const end = () =>
      endStoreKeyChange(readStoreKey('S', storeKeyFile), { id: me, identityKeyFile, storeKeyFile }, (text) =>
        told.push(text),
      );
    mkdirSync(`${identityKeyFile}.new`);
    end();
    rmSync(`${identityKeyFile}.new`, { recursive: true });
    end();
    expect(told).toEqual([
      expect.stringContaining('secagg identity seal'),
      expect.stringContaining(`delete ${storeKeyFile}.previous`),
    ]);
    const read = (key: Uint8Array) => () => readIdentityFile('I', identityKeyFile, me, createStoreKey(key).sealing);
    expect(read(second)()).toEqual({ secretKey: seed, sealed: true });
    expect(read(first)).toThrow(fault(78, 'another store key'));
  });
});

needsPosix(describe, 'file modes')('a database file', () => {
  it('is created with mode 0600 regardless of the umask', () => {
    const path = join(folder, 'a.db');
    const before = process.umask(0);
    try {
      ensurePrivateDatabase(path);
    } finally {
      process.umask(before);
    }
    expect(statSync(path).mode & 0o777).toBe(0o600);
    ensurePrivateDatabase(path);
  });

  it.each(['', '-wal', '-shm', '-journal'])('is rejected and left unchanged if others can read a.db%s', (companion) => {
    const path = join(folder, 'a.db');
    ensurePrivateDatabase(path);
    writeFileSync(path + companion, 'x');
    chmodSync(path + companion, 0o640);
    expect(() => ensurePrivateDatabase(path)).toThrow(fault(77, `${path}${companion} has mode 0640`));
    expect(statSync(path + companion).mode & 0o777).toBe(0o640);
  });
});
