/**
 * Copies the node's signing keys to `router.db`, so that a backup contains the key of the latest renewal, and restores
 * them if the key files are outdated (docs/design/adr/0226-a-backup-contains-the-signing-key.md).
 *
 * The files are outdated only if the database has seen all of them before. A key that it has never seen may be newer
 * than the backup, so it is never overwritten.
 */
import { createHash } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type AtRest } from '@secagg/crypto';
import { openIdentityKey, sealedIdentityLength, sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { getErrorMessage } from '@secagg/host/faults';
import { nextIdentityFile, replaceKeyFile, writeNextIdentity } from '@secagg/host/identity-file';
import { readLimitedFile } from '@secagg/host/limited-read';
import { Database } from '@secagg/journal/sqlite';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type Config } from '../config';
import { type KeyList } from '../secrets/key-files';
import { routerMigrations } from '../store/router/router-migrations';
import { SigningKeyTable } from '../store/router/signing-keys';

type KeySettings = Pick<Config, 'id' | 'identityKeyFile'>;

export class KeyBackup {
  constructor(
    private readonly table: SigningKeyTable,
    private readonly config: KeySettings,
    private readonly storeKey: AtRest | undefined,
    private readonly warn: (problem: string) => void,
  ) {}

  /** Stores the keys durably under the current store key. Without a store key, only their paths are stored. */
  save(keys: KeyList): void {
    const { storeKey, config } = this;
    const paths = listKeyPaths(config);
    const sealedFiles = readKeyFiles(config).filter((content) => content.length === sealedIdentityLength);
    this.table.replace(
      keys.map((key, i) => ({ file: paths[i], sealed: storeKey ? sealIdentityKey(storeKey, key, config.id) : null })),
      [...keys.map((key) => identityPublicKey(key)), ...sealedFiles.map(digest)],
    );
  }

  /**
   * Returns the keys that the node must use. If those in the files are outdated, this replaces the files.
   * @param isSealed whether the key files are encrypted
   * @param certified the node's public key in the roster that the database has, if any
   */
  reconcile(inFiles: KeyList, isSealed: boolean, certified: Uint8Array | undefined): KeyList {
    const stored = this.openKeys();
    if (!stored) {
      this.warn(
        'the signing key in router.db is sealed under another store key, so the node uses its key files; if the ' +
          'status reports key_mismatch, restore the backup again with the store key that the node had at that time',
      );
      return inFiles;
    }
    const isKnown = inFiles.every((key) => this.table.hasFingerprint(identityPublicKey(key)));
    const losesNoKey = inFiles.every((key) => stored.some((other) => sameBytes(key, other)));
    // The stored keys are not later ones if the node was last started with a wrong key file.
    const isCertified = certified !== undefined && stored.some((key) => sameBytes(identityPublicKey(key), certified));
    if (!isKnown || !(losesNoKey || isCertified) || endsWith(stored, inFiles)) return inFiles;
    try {
      this.writeFiles(stored, isSealed);
    } catch (error) {
      this.warn(
        `${this.config.identityKeyFile} is outdated and cannot be replaced (${getErrorMessage(error)}), so the node ` +
          'uses the signing key in router.db',
      );
    }
    return stored;
  }

  /** Replaces key files that the node had before a change of the store key. Leaves any other files unchanged. */
  replaceEarlierFiles(): void {
    const { storeKey, config } = this;
    const stored = this.openKeys();
    if (!storeKey || !stored?.length) return;
    const files = readKeyFiles(config);
    const isKnown = files.every((content) => this.table.hasFingerprint(digest(content)));
    const isReadable = unlessRefused(() => files.map((content) => openIdentityKey(storeKey, content, config.id)));
    if (isKnown && !isReadable) this.writeFiles(stored, true);
  }

  /** Returns undefined if the keys are sealed under another store key. */
  private openKeys(): KeyList | undefined {
    const { storeKey, config } = this;
    if (!storeKey) return [];
    const blobs = this.table.list().flatMap(({ sealed }) => (sealed ? [sealed] : []));
    return unlessRefused(() => blobs.map((blob) => openIdentityKey(storeKey, blob, config.id)));
  }

  /** If this is interrupted, the files contain only known keys, so the next start repeats it. */
  private writeFiles([current, next]: KeyList, isSealed: boolean): void {
    const { storeKey } = this;
    const { id, identityKeyFile: path } = this.config;
    const encode = (key: Uint8Array): Uint8Array => (isSealed && storeKey ? sealIdentityKey(storeKey, key, id) : key);
    rmSync(nextIdentityFile(path), { force: true });
    replaceKeyFile(path, encode(current));
    if (next) writeNextIdentity(path, encode(next));
    this.warn(`${path} was outdated, so the node has restored its signing key from router.db`);
  }
}

/**
 * Repairs key files that were saved before a change of the store key, which therefore cannot decrypt them. This opens
 * the database briefly, because the node needs its key before it opens its stores.
 */
export function repairKeyFiles(config: Config, storeKey: AtRest, warn: (problem: string) => void): void {
  const path = join(config.dataDir, 'router.db');
  if (!existsSync(path)) return;
  using database = Database.open(path, routerMigrations, { readable: true, groupAccess: config.groupAccess });
  new KeyBackup(new SigningKeyTable(database), config, storeKey, warn).replaceEarlierFiles();
}

const listKeyPaths = ({ identityKeyFile: path }: KeySettings): string[] => [path, nextIdentityFile(path)];

const readKeyFiles = (config: KeySettings): Uint8Array[] =>
  listKeyPaths(config)
    .filter((path) => existsSync(path))
    .map((path) => readLimitedFile(path));

const digest = (content: Uint8Array): Uint8Array => createHash('sha256').update(content).digest();

/** The files end the stored list if they are identical, or if the next key has since replaced the old one. */
const endsWith = (stored: KeyList, inFiles: KeyList): boolean =>
  inFiles.length <= stored.length &&
  inFiles.every((key, i) => sameBytes(key, stored[stored.length - inFiles.length + i]));
