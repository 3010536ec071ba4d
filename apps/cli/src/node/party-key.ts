/** Loads a party's identity.key, which is sealed under store.key. Creates either file if it is missing. */
import { join } from 'node:path';
import { generateIdentityKey } from '@secagg/crypto';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { readIdentityFile, readStoreKey, systemRandom } from '@secagg/host/identity-file';
import { type PartyId } from '@secagg/schema';
import { isWritten, writeSecret } from '../base/files';

export async function partyKey(directory: string, id: PartyId): Promise<Uint8Array> {
  const [identityFile, storeKeyFile] = ['identity.key', 'store.key'].map((name) => join(directory, name));
  if (!isWritten(storeKeyFile)) writeSecret(storeKeyFile, systemRandom(32));
  const { sealing } = readStoreKey('store.key', storeKeyFile);
  if (!isWritten(identityFile))
    writeSecret(identityFile, sealIdentityKey(sealing, generateIdentityKey(systemRandom).secretKey, id));
  return readIdentityFile('identity.key', identityFile, id, sealing, false).secretKey;
}
