import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { createStoreKey, readIdentityFile } from '@secagg/host/identity-file';
import { Database } from '@secagg/journal/sqlite';
import { type PartyId } from '@secagg/schema';
import { removeDirectory } from '@secagg/test-support/platform';
import { random } from '@secagg/test-support/random';
import { routerMigrations } from '../store/router/router-migrations';
import { SigningKeyTable } from '../store/router/signing-keys';
import { type KeyList } from '../secrets/key-files';
import { KeyBackup } from './key-backup';

const id = 'router-0' as PartyId;
const [first, second, third, fourth] = Array.from({ length: 4 }, () => random(32));
const [storeKey, laterStoreKey] = [random(32), random(32)].map((bytes) => createStoreKey(bytes).sealing);
let directory: string;
let path: string;
let database: Database;
let warnings: string[];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'secagg-keys-'));
  path = join(directory, 'identity.key');
  database = Database.open(join(directory, 'router.db'), routerMigrations, { readable: true });
  warnings = [];
});
afterEach(() => {
  database.close();
  removeDirectory(directory);
});

const openBackup = (key: typeof storeKey | undefined): KeyBackup =>
  new KeyBackup(new SigningKeyTable(database), { id, identityKeyFile: path }, key, (text) => warnings.push(text));

function writeFiles(keys: KeyList, key = storeKey): void {
  rmSync(`${path}.next`, { force: true });
  for (const [i, seed] of keys.entries())
    writeFileSync(i === 0 ? path : `${path}.next`, sealIdentityKey(key, seed, id), { mode: 0o600 });
}

function readFiles(key = storeKey): KeyList {
  const { secretKey, nextKey } = readIdentityFile('identityKeyFile', path, id, key);
  return nextKey ? [secretKey, nextKey] : [secretKey];
}

describe('after two renewals', () => {
  let firstFile: Buffer;
  beforeEach(() => {
    writeFiles([first]);
    firstFile = readFileSync(path);
    for (const keys of [[first], [first, second], [second, third]]) openBackup(storeKey).save(keys);
  });

  it.each([
    ['the first key', [first], [second, third]],
    ['the keys of the first renewal', [first, second], [second, third]],
    ['only the retired key', [second], [second, third]],
    ['the current keys', [second, third], [second, third]],
    ['only the promoted key', [third], [third]],
    ['a key that is newer than the backup', [third, fourth], [third, fourth]],
    ["a replacement's key", [fourth], [fourth]],
  ])('selects the latest keys if the files have %s', (_name, inFiles, expected) => {
    writeFiles(inFiles);
    expect(openBackup(storeKey).reconcile(inFiles, true, identityPublicKey(third))).toEqual(expected);
    expect(readFiles()).toEqual(expected);
  });

  it('retains the right key after a start with a wrong one', () => {
    openBackup(storeKey).save([fourth]);
    writeFiles([second, third]);
    expect(openBackup(storeKey).reconcile([second, third], true, identityPublicKey(third))).toEqual([second, third]);
    expect(readFiles()).toEqual([second, third]);
  });

  it('uses the stored keys if the files cannot be replaced', () => {
    mkdirSync(`${path}.new`);
    expect(openBackup(storeKey).reconcile([first], true, identityPublicKey(third))).toEqual([second, third]);
    expect(warnings).toEqual([expect.stringContaining('cannot be replaced')]);
  });

  it('reports keys that are sealed under another store key', () => {
    expect(openBackup(laterStoreKey).reconcile([first], true, identityPublicKey(third))).toEqual([first]);
    expect(warnings).toEqual([expect.stringContaining('another store key')]);
  });

  describe('and a change of the store key', () => {
    beforeEach(() => {
      writeFiles([second, third], laterStoreKey);
      openBackup(laterStoreKey).save([second, third]);
    });

    it('replaces the first file, which the new store key cannot decrypt', () => {
      rmSync(`${path}.next`);
      writeFileSync(path, firstFile);
      openBackup(laterStoreKey).replaceEarlierFiles();
      expect(readFiles(laterStoreKey)).toEqual([second, third]);
    });

    it('does not replace an unknown file that it cannot decrypt', () => {
      writeFiles([fourth]);
      openBackup(laterStoreKey).replaceEarlierFiles();
      expect(readFiles()).toEqual([fourth]);
    });
  });
});

it.each([
  ['with', storeKey],
  ['without', undefined],
])('writes no plaintext key to the database %s a store key', (_name, key) => {
  writeFileSync(path, first, { mode: 0o600 });
  openBackup(key).save([first]);
  const values = ['signing_key', 'key_fingerprint'].flatMap((table) => database.all(`SELECT * FROM ${table}`).flat());
  expect(values).toContain(path);
  expect(
    values.filter((value) => value instanceof Uint8Array && Buffer.from(value).includes(Buffer.from(first))),
  ).toEqual([]);
  expect(new SigningKeyTable(database).list()[0].sealed !== null).toBe(key !== undefined);
});
