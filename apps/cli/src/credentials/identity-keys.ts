/** Creates and seals a party's signing keys, and rotates the store key that seals them. */
import { existsSync } from 'node:fs';
import { type AtRest, generateIdentityKey, wipe } from '@secagg/crypto';
import { openIdentityKey, sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import {
  isSealedKey,
  nextIdentityFile,
  previousStoreKeyFile,
  promoteNextIdentity,
  readStoreKey,
  replaceKeyFile,
  systemRandom,
  wipeStoreKey,
  writeNextIdentity,
} from '@secagg/host/identity-file';
import { readKeyFile } from '@secagg/host/key-file';
import { readLimitedFile } from '@secagg/host/limited-read';
import { hex, sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { readSecret, writeSecret, checkFilePath, withFileLock } from '../base/files';
import { CommandError, UsageError } from '../base/output';
import { checkOldKeyUnused } from './key-promotion';
import { type Target } from '../target/target';

interface Sealing {
  readonly id: string;
  readonly storeKey: string;
}

interface CreatedKey {
  readonly file: string;
  readonly public_key: string;
  readonly sealed: boolean;
}

function create(file: string, options: Partial<Sealing>, write: (key: Uint8Array) => void): CreatedKey {
  const { publicKey, secretKey } = generateIdentityKey(systemRandom);
  const sealing = parseSealingOptions(options);
  write(sealing ? seal(secretKey, sealing) : secretKey);
  wipe(secretKey);
  return { file, public_key: hex(publicKey), sealed: sealing !== undefined };
}

function parseSealingOptions({ id, storeKey }: Partial<Sealing>): Sealing | undefined {
  if (id === undefined && storeKey === undefined) return undefined;
  if (id === undefined || storeKey === undefined) throw new UsageError('--store-key and --id must be used together');
  return { id, storeKey };
}

const isSealed = (file: string): boolean => isSealedKey(readKeyFile('private key', file));

/** Seals a key file in place and returns its public key. */
function sealFile(file: string, options: Sealing): Uint8Array {
  const secretKey = isSealed(file) ? open(file, options) : readSecret(file);
  replaceKeyFile(file, seal(secretKey, options));
  const publicKey = identityPublicKey(secretKey);
  wipe(secretKey);
  return publicKey;
}

const seal = (secretKey: Uint8Array, sealing: Sealing): Uint8Array =>
  withStoreKey(sealing, (key, id) => sealIdentityKey(key, secretKey, id));

function open(file: string, sealing: Sealing): Uint8Array {
  const sealed = readKeyFile('private key', file);
  if (!isSealedKey(sealed)) throw new CommandError(`${file} is not sealed`);
  return withStoreKey(sealing, (key, id) => openIdentityKey(key, sealed, id));
}

function withStoreKey<T>({ id, storeKey: file }: Sealing, act: (key: AtRest, id: PartyId) => T): T {
  const party = partyId.safeParse(id);
  if (!party.success) throw new UsageError(`${id} is not a valid party id; use only a-z 0-9 . _ -`);
  const storeKey = readStoreKey('--store-key', file);
  try {
    return act(storeKey.sealing, party.data);
  } finally {
    wipeStoreKey(storeKey);
  }
}

export function createIdentity(file: string, options: Partial<Sealing>) {
  return create(file, options, (key) => writeSecret(file, key));
}

type RotationOptions = Partial<Sealing> & { readonly coordinator?: string; readonly target: Target };

/** Reads a key that may be sealed. */
function readKey(file: string, sealing: Sealing | undefined): Uint8Array {
  if (!isSealed(file)) return readSecret(file);
  if (!sealing) throw new CommandError(`${file} is sealed; pass --store-key and --id`);
  return open(file, sealing);
}

/** Replaces the old key with the one from the previous rotation, in a single rename. */
async function finishRotation(file: string, options: RotationOptions): Promise<void> {
  const next = nextIdentityFile(file);
  const sealing = parseSealingOptions(options);
  const checked = readLimitedFile(next);
  const keys = { secretKey: readKey(file, sealing), nextKey: readKey(next, sealing) };
  try {
    await checkOldKeyUnused(file, keys, options);
    // A running node rotates its own key, and does not acquire the lock.
    if (!existsSync(next) || !checked.equals(readLimitedFile(next)))
      throw new CommandError(`${next} changed while this command was running; repeat the command`);
    promoteNextIdentity(file);
  } finally {
    wipe(keys.secretKey, keys.nextKey, checked);
  }
}

/** Starts a rotation. If this is interrupted at any point, one of the two files still contains the certified key. */
export async function createNextIdentity(file: string, options: RotationOptions) {
  const next = nextIdentityFile(file);
  if (!existsSync(checkFilePath(file))) throw new CommandError(`${file} is missing`);
  return withFileLock(file, async () => {
    const isRepeated = existsSync(next);
    if (isRepeated) await finishRotation(file, options);
    return { ...create(next, options, (key) => writeNextIdentity(file, key)), ...(isRepeated && { promoted: file }) };
  });
}

/** Also seals the next key, if there is one. */
export function sealIdentity(file: string, options: Sealing) {
  const next = nextIdentityFile(file);
  if (existsSync(next)) sealFile(next, options);
  return { file, public_key: hex(sealFile(file, options)), sealed: true };
}

export function rotateStoreKey(file: string) {
  const previous = previousStoreKeyFile(file);
  const present = readStoreKey('store key', file);
  // If both files contain the same key, an earlier rotation was interrupted and can be resumed.
  if (present.previous && !sameBytes(present.bytes, present.previous.bytes))
    throw new CommandError(
      `${previous} already exists; start the service that uses ${file}, and delete the previous key when ` +
        'its log reports that this is safe',
    );
  replaceKeyFile(previous, present.bytes, file);
  replaceKeyFile(file, systemRandom(32));
  wipeStoreKey(present);
  return { file, previous };
}

export function showIdentity(file: string, options: Partial<Sealing>) {
  const sealing = parseSealingOptions(options);
  const secretKey = sealing ? open(file, sealing) : readKey(file, undefined);
  const shown = { public_key: hex(identityPublicKey(secretKey)), sealed: sealing !== undefined };
  wipe(secretKey);
  return shown;
}
