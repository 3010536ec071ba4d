/** The `identity` commands. A party that generates its own key never has to reveal it, even to the authority. */
import { existsSync } from 'node:fs';
import {
  type AtRest,
  generateIdentityKey,
  identityPublicKey,
  openIdentityKey,
  sealedIdentityLength,
  sealIdentityKey,
  wipe,
} from '@secagg/crypto';
import {
  nextIdentityFile,
  previousStoreKeyFile,
  readKeyFile,
  readStoreKey,
  replaceKeyFile,
  systemRandom,
  wipeStoreKey,
  writeNextIdentity,
} from '@secagg/host';
import { hex, sameBytes } from '@secagg/protocol';
import { type PartyId, partyId } from '@secagg/schema';
import { command, group } from '../command';
import { readSecret, writeSecret } from '../files';
import { CommandError, UsageError } from '../output';

const STORE_KEY_OPTION = '--store-key <file>';
const idOption = ['--id <id>', 'id of the party that owns the key; requires --store-key'] as const;

interface Sealing {
  readonly id: string;
  readonly storeKey: string;
}

export const identityCommand = () =>
  group(
    'identity',
    "manage a party's signing key",
    command('create', 'generate a private key and print the public key to give to the fleet authority')
      .argument('<file>', 'key file to create (mode 0600)')
      .option(STORE_KEY_OPTION, "encrypt the key with the service's store key in this file")
      .option(...idOption)
      .action((file, options) => create(file, options, (key) => writeSecret(file, key))),
    command('next', 'generate the next key; the party switches to it once the roster lists it')
      .argument('<file>', 'current private key file; the next key is written to FILE.next')
      .option(STORE_KEY_OPTION, 'encrypt the next key with this store key; use it if the current key is sealed')
      .option(...idOption)
      .action((file, options) => {
        const next = nextIdentityFile(file);
        if (!existsSync(file)) throw new CommandError(`${file} is missing`);
        if (existsSync(next)) throw new CommandError(`${next} already exists`);
        return create(next, options, (key) => writeNextIdentity(file, key));
      }),
    command('seal', 'encrypt a private key that is unencrypted, or sealed under the previous store key')
      .argument('<file>')
      .requiredOption('--id <id>', 'id of the party that owns the key')
      .requiredOption(STORE_KEY_OPTION, "the service's store key (32 bytes, mode 0600)")
      .action((file, options) => {
        const next = nextIdentityFile(file);
        if (existsSync(next)) sealFile(next, options);
        return { file, public_key: hex(sealFile(file, options)), sealed: true };
      }),
    command('change-store-key', 'rotate a store key; the service re-encrypts its secrets at its next start')
      .argument('<file>', 'store key file; the old key is kept as FILE.previous until you delete it')
      .action((file) => {
        const previous = previousStoreKeyFile(file);
        const present = readStoreKey('<file>', file);
        // If both files contain the same key, an earlier rotation was interrupted and can be resumed.
        if (present.previous && !sameBytes(present.bytes, present.previous.bytes))
          throw new CommandError(
            `${previous} already exists; start the service that uses ${file}, and delete the previous key when ` +
              'its log tells you to',
          );
        replaceKeyFile(previous, present.bytes, file);
        replaceKeyFile(file, systemRandom(32));
        wipeStoreKey(present);
        return { file, previous };
      }),
    command('show', 'print the public key of a private key')
      .argument('<file>')
      .option(STORE_KEY_OPTION, 'store key, if the private key is sealed')
      .option('--id <id>', 'id of the owner, if the private key is sealed')
      .action((file, options) => {
        const sealing = parseSealingOptions(options);
        const secretKey = sealing ? open(file, sealing) : readSecret(file);
        const shown = { public_key: hex(identityPublicKey(secretKey)), sealed: sealing !== undefined };
        wipe(secretKey);
        return shown;
      }),
  );

function create(file: string, options: Partial<Sealing>, write: (key: Uint8Array) => void): object {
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

/** Seals a key file in place and returns its public key. */
function sealFile(file: string, options: Sealing): Uint8Array {
  const isSealed = readKeyFile('<file>', file).length === sealedIdentityLength;
  const secretKey = isSealed ? open(file, options) : readSecret(file);
  replaceKeyFile(file, seal(secretKey, options));
  const publicKey = identityPublicKey(secretKey);
  wipe(secretKey);
  return publicKey;
}

const seal = (secretKey: Uint8Array, sealing: Sealing): Uint8Array =>
  withStoreKey(sealing, (key, id) => sealIdentityKey(key, secretKey, id));

function open(file: string, sealing: Sealing): Uint8Array {
  const sealed = readKeyFile('<file>', file);
  if (sealed.length !== sealedIdentityLength) throw new CommandError(`${file} is not sealed`);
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
