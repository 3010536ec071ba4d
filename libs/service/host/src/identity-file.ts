/** A party's signing key, as loaded from its identity file. */
import { existsSync, statSync } from 'node:fs';
import { randomFillSync } from 'node:crypto';
import {
  atRest,
  type AtRest,
  openIdentityKey,
  sealedIdentityLength,
  sealIdentityKey,
} from '@secagg/crypto/internal/at-rest';
import { wipe } from '@secagg/crypto/internal/wipe';
import { type PartyId } from '@secagg/schema';
import { decodeHexKey } from '@secagg/schema/internal/key-text';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { findOwnerToCopy, renameDurably, writeAtomically } from './disk';
import { exitCodes, HostFault } from './faults';
import { fileFault, parseKey, readKeyFile } from './key-file';
import { readLimitedFile } from './limited-read';
import { drawNonce } from './nonces';
import { settingName } from './settings/setting';

export interface IdentityFile {
  /** Ed25519 seed. */
  readonly secretKey: Uint8Array;
  /** False if the key is stored unencrypted. */
  readonly sealed: boolean;
  /** The next signing key, read from the `.next` file during a key rotation. */
  readonly nextKey?: Uint8Array;
}

export const nextIdentityFile = (path: string): string => `${path}.next`;

/** A key in text form has the same length as a sealed key if it has enough white space. */
export const isSealedKey = (content: Uint8Array): boolean =>
  content.length === sealedIdentityLength && !decodeHexKey(content);

/**
 * Reads a party's signing key. The file is either sealed under the store key (`secagg identity seal`) or holds the
 * unencrypted key as 32 raw bytes or 64 hexadecimal digits.
 * @param id the key's owner; a sealed key can only be decrypted with the matching id
 * @throws HostFault naming the setting and the file
 */
export function readIdentityFile(
  setting: string,
  path: string,
  id: PartyId,
  storeKey: AtRest | undefined,
  groupAccess = false,
): IdentityFile {
  const read = (file: string): IdentityFile => {
    const content = readKeyFile(setting, file, groupAccess);
    if (!isSealedKey(content))
      return {
        secretKey: parseKey(setting, file, content, ', or a key sealed by `secagg identity seal`'),
        sealed: false,
      };
    if (!storeKey) throw fileFault(setting, file, 'is sealed, but no store key is configured');
    const secretKey = tryOpenIdentity(storeKey, content, id);
    if (secretKey) return { secretKey, sealed: true };
    throw fileFault(setting, file, `is sealed under another store key, or for a party other than ${id}`);
  };
  const next = nextIdentityFile(path);
  return { ...read(path), ...(existsSync(next) ? { nextKey: read(next).secretKey } : {}) };
}

/** Writes the next signing key to the `.next` file. File system errors are propagated. */
export const writeNextIdentity = (path: string, content: Uint8Array): void =>
  replaceKeyFile(nextIdentityFile(path), content, path);

/**
 * Replaces a file atomically and durably: after a crash, it holds either the old or the new content. File system errors
 * are propagated.
 * @param like the file whose owner and mode to copy, so that a service can read a file written by root
 */
export function replaceKeyFile(path: string, content: Uint8Array, like = path): void {
  writeAtomically(path, content, { mode: statSync(like).mode & 0o777, owner: findOwnerToCopy(like) });
}

/** Replaces the current signing key with the next key. The old key is lost. */
export function promoteNextIdentity(path: string): void {
  // The rename must be durable before a new `.next` file is, or a power loss could leave that file next to the old key.
  renameDurably(nextIdentityFile(path), path);
}

const tryOpenIdentity = (storeKey: AtRest, content: Uint8Array, id: PartyId): Uint8Array | undefined =>
  unlessRefused(() => openIdentityKey(storeKey, content, id));

/** The id of a node that `secagg start` set up. The node takes the id in its invitation when it joins a fleet. */
export const STANDALONE_ID = 'standalone';

export interface KeyFiles {
  readonly id: PartyId;
  readonly identityKeyFile: string;
  readonly storeKeyFile?: string | undefined;
}

/** Reads a service's signing key and its store key (see {@link takeStoreKey}). */
export function readOwnKeys(
  { id, identityKeyFile, storeKeyFile, groupAccess }: KeyFiles & { readonly groupAccess: boolean },
  environment: Record<string, string | undefined>,
  warn: (problem: string) => void,
): { readonly identity: IdentityFile; readonly storeKey: StoreKey | undefined } {
  const storeKey = takeStoreKey(environment, settingName('storeKeyFile'), storeKeyFile, groupAccess, warn);
  const setting = settingName('identityKeyFile');
  return { identity: readIdentityFile(setting, identityKeyFile, id, storeKey?.sealing, groupAccess), storeKey };
}

/**
 * Completes a store key rotation by resealing the identity files. A service calls this at startup, after it has
 * resealed its databases.
 * @param notify receives instructions for the operator about the previous key
 */
export function endStoreKeyChange(
  storeKey: StoreKey | undefined,
  { id, identityKeyFile, storeKeyFile }: KeyFiles,
  notify: (text: string) => void,
): void {
  if (!storeKey?.previous || storeKeyFile === undefined) return;
  const previous = previousStoreKeyFile(storeKeyFile);
  try {
    for (const file of [identityKeyFile, nextIdentityFile(identityKeyFile)].filter((each) => existsSync(each))) {
      const seed = tryOpenIdentity(storeKey.previous.sealing, new Uint8Array(readLimitedFile(file)), id);
      if (seed) replaceKeyFile(file, sealIdentityKey(storeKey.sealing, seed, id));
      wipe(seed);
    }
    notify(
      `${id} no longer needs the previous store key: delete ${previous}. Save a copy of the new ${storeKeyFile} and ` +
        `of ${identityKeyFile}, because later backups need them`,
    );
  } catch (error) {
    const reason = (error as NodeJS.ErrnoException).code ?? 'unknown error';
    notify(
      `${identityKeyFile} is sealed under the previous store key and cannot be replaced (${reason}): run ` +
        `\`secagg identity seal\` on the original file, then delete ${previous}`,
    );
  } finally {
    // Everything sealed under the previous key has been decrypted by now.
    wipe(storeKey.previous.bytes);
  }
}

// The store key encrypts secrets on disk. It is read from a file or the environment and is never written anywhere.

/** The environment variable that can supply the store key, in hexadecimal, instead of a file. */
export const STORE_KEY_VARIABLE = 'SECAGG_STORE_KEY';

type Environment = Record<string, string | undefined>;

export interface StoreKey {
  readonly bytes: Uint8Array;
  /** Encrypts with this key, and decrypts with either this key or the previous key. */
  readonly sealing: AtRest;
  /** The previous key, read from the `.previous` file. Data sealed under it is resealed at startup. */
  readonly previous?: { readonly bytes: Uint8Array; readonly sealing: AtRest };
}

export const previousStoreKeyFile = (path: string): string => `${path}.previous`;

export const systemRandom = (length: number): Uint8Array => randomFillSync(new Uint8Array(length));

/** @param previous the previous store key, during a rotation */
export function createStoreKey(bytes: Uint8Array, previous?: Uint8Array): StoreKey {
  const sealing = atRest(bytes, drawNonce);
  if (!previous) return { bytes, sealing };
  const before = { bytes: previous, sealing: atRest(previous, systemRandom) };
  const open: AtRest['open'] = (blob, context) => {
    try {
      return sealing.open(blob, context);
    } catch {
      return before.sealing.open(blob, context);
    }
  };
  return { bytes, sealing: { seal: sealing.seal, open }, previous: before };
}

export const wipeStoreKey = (storeKey: StoreKey | undefined): void => wipe(storeKey?.bytes, storeKey?.previous?.bytes);

/**
 * Reads the store key from a file with mode 0600 or 0400 (32 raw bytes or 64 hexadecimal digits) or from the
 * environment, and deletes the environment variable. Returns undefined if neither is set.
 * @param file the path configured in `setting`
 * @param warn called if the key came from the environment. The initial environment stays visible to root and the same
 * user in /proc/<pid>/environ, and the process cannot remove it.
 * @throws HostFault if both are set or the key is invalid
 */
export function takeStoreKey(
  environment: Environment,
  setting: string,
  file: string | undefined,
  groupAccess: boolean,
  warn: (problem: string) => void,
): StoreKey | undefined {
  const text = environment[STORE_KEY_VARIABLE];
  // Hide the key from child processes and diagnostic reports.
  delete environment[STORE_KEY_VARIABLE];
  if (text === undefined || text === '')
    return file === undefined ? undefined : readStoreKey(setting, file, groupAccess);
  if (file !== undefined)
    throw new HostFault(exitCodes.config, `${STORE_KEY_VARIABLE} and ${setting} are both set; remove one`);
  const key = decodeHexKey(text);
  if (!key) throw new HostFault(exitCodes.config, `${STORE_KEY_VARIABLE} must hold 64 hexadecimal digits`);
  warn(
    `the store key was passed in ${STORE_KEY_VARIABLE}, where any user who can read this process's ` +
      `environment can see it. Prefer a file: ${setting}`,
  );
  return createStoreKey(key);
}

/**
 * Reads the store key from a file, along with the previous key if a `.previous` file exists.
 * @throws HostFault if a file is unreadable or invalid
 */
export function readStoreKey(setting: string, file: string, groupAccess = false): StoreKey {
  // Read the current key first, because `secagg identity change-store-key` writes the `.previous` file before it
  // replaces the current key.
  const bytes = readKeyBytes(setting, file, groupAccess);
  const previous = previousStoreKeyFile(file);
  return createStoreKey(bytes, existsSync(previous) ? readKeyBytes(setting, previous, groupAccess) : undefined);
}

const readKeyBytes = (setting: string, file: string, groupAccess: boolean): Uint8Array =>
  parseKey(setting, file, readKeyFile(setting, file, groupAccess));
