/** Finds the local keys with which a command signs its reads (docs/reference/fleet.md, "Who can read"). */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readIdentityFile, readStoreKey, takeStoreKey, wipeStoreKey } from '@secagg/host/identity-file';
import { settingName } from '@secagg/host/settings/setting';
import { type ReaderKeys } from '@secagg/protocol/internal/core/fleet/signed-read';
import { type PartyId } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { handOverMessage, invitationMessage, type InvitationToken } from '@secagg/schema/internal/messages/fleet';
import { readLocalSetUp } from '../node/node-directory';
import { describeFailure } from '../base/failure';
import { type FleetDirectory, readAuthorityKey, readCertificate } from '../fleet-directory/fleet-directory';
import { findOperatorDirectory } from '../fleet-directory/fleet-lookup';
import { type SetUp } from '../node/local-set-up';
import { cliSettings } from '../base/cli-settings';

/** Where to look for keys. */
export interface KeySource {
  /** If the directory has no key, its local service supplies one. */
  readonly directory?: FleetDirectory;
  /** An operator's name or party directory. */
  readonly operator?: string | undefined;
  /** A node's directory, which replaces the other sources. */
  readonly node?: string;
  /** The invitation with which that node is joining. */
  readonly invitation?: InvitationToken;
}

/** The caller must wipe the keys. An unusable key is not an error yet, because an open fleet needs none. */
export function findReaderKeys(source: KeySource): { keys: ReaderKeys | undefined; problems: string[] } {
  const problems: string[] = [];
  const attempt = <T>(read: () => T): T | undefined => {
    try {
      return read();
    } catch (error) {
      problems.push(describeFailure(error).message);
      return undefined;
    }
  };
  const { node, invitation: token } = source;
  if (node !== undefined && token) {
    const { authority: authorityKey, invitation, secret } = token;
    const party = invitationMessage.decode(invitation.body).id;
    const own = attempt(() => readJoinedKeys(node, party)) ?? [];
    return { keys: { authorityKey, party, invitation, secretKeys: [new Uint8Array(secret), ...own] }, problems };
  }
  if (node !== undefined) return { keys: attempt(() => readServiceKeys(readLocalSetUp(node))), problems };
  const { directory } = source;
  const authority = directory && attempt(() => readAuthority(directory));
  const operator = directory && attempt(() => readOperator(directory, source.operator));
  if (!authority) return { keys: operator ?? attempt(() => readServiceKeys(directory?.findService?.())), problems };
  // The operator's key still works if the coordinator knows an earlier or later key of the authority.
  const secretKeys = [...authority.secretKeys, ...(operator?.secretKeys ?? [])];
  return { keys: { ...authority, ...operator, secretKeys }, problems };
}

function readAuthority(directory: FleetDirectory): ReaderKeys | undefined {
  if (!existsSync(directory.at('authority.key'))) return undefined;
  const { publicKey, secretKey } = directory.authority();
  const [first] = directory.handOvers();
  return { authorityKey: first ? handOverMessage.decode(first.body).previous : publicKey, secretKeys: [secretKey] };
}

function readOperator(directory: FleetDirectory, given: string | undefined): ReaderKeys | undefined {
  const name = given ?? findLocalOperator(directory);
  if (name === undefined) return undefined;
  const own = findOperatorDirectory(name, directory);
  const { id: party } = readCertificate(join(own, 'certificate.cbor')).certificate;
  const authorityKey = readAuthorityKey(join(own, 'authority.pub'));
  return {
    authorityKey,
    party,
    secretKeys: readSecretKeys(join(own, 'identity.key'), party, cliSettings(process.env)),
  };
}

/** All operators may read the same data, so the first one with a key is enough. */
function findLocalOperator(directory: FleetDirectory): string | undefined {
  const revoked = directory.findRecord()?.revoked_serials ?? [];
  return directory
    .onRoster()
    .filter(({ roles, serial }) => roles.includes('operator') && !revoked.includes(serial))
    .map(({ id }) => directory.at('parties', id))
    .find((own) => existsSync(join(own, 'identity.key')));
}

function readServiceKeys(setUp: SetUp | undefined): ReaderKeys | undefined {
  if (!setUp) return undefined;
  const { id: party = partyId.parse('coordinator'), identityKeyFile, authorityKeyFile } = setUp;
  if (identityKeyFile === undefined || authorityKeyFile === undefined) return undefined;
  const authorityKey = readAuthorityKey(authorityKeyFile);
  return { authorityKey, party, secretKeys: readSecretKeys(identityKeyFile, party, setUp) };
}

/** Reads the keys that an earlier `join` wrote, because an invitation gives no access once the node is admitted. */
function readJoinedKeys(node: string, party: PartyId): ReaderKeys['secretKeys'] {
  const file = join(node, 'identity.key');
  if (!existsSync(file)) return [];
  const storeKey = readStoreKey('store.key', join(node, 'store.key'));
  try {
    const { secretKey, nextKey } = readIdentityFile('identity.key', file, party, storeKey.sealing);
    return [secretKey, nextKey];
  } finally {
    wipeStoreKey(storeKey);
  }
}

/** Reads a party's identity key, and its next key if there is one. The caller must wipe them. */
export function readSecretKeys(
  file: string,
  party: PartyId,
  { storeKeyFile, groupAccess }: Pick<SetUp, 'storeKeyFile' | 'groupAccess'>,
): ReaderKeys['secretKeys'] {
  // Pass a copy, because the command may need SECAGG_STORE_KEY again.
  const storeKey = takeStoreKey(
    { ...process.env },
    settingName('storeKeyFile'),
    storeKeyFile,
    groupAccess,
    () => undefined,
  );
  try {
    const { secretKey, nextKey } = readIdentityFile('identity.key', file, party, storeKey?.sealing, groupAccess);
    return [secretKey, nextKey];
  } finally {
    wipeStoreKey(storeKey);
  }
}
