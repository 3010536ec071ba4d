/** Signs operator requests with the key of a party that has the operator role. */
import { join } from 'node:path';
import { wipe } from '@secagg/crypto';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { readIdentityFile, systemRandom, takeStoreKey, wipeStoreKey } from '@secagg/host/identity-file';
import { type Identity, sameBytes, signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type ClusterHash, type Signed } from '@secagg/schema';
import { operatorRequestMessage, type RoundOverrides } from '@secagg/schema/internal/messages/operator';
import { readCertificate } from '../../fleet-directory/fleet-directory';
import { cliSettings } from '../../base/cli-settings';

type Action =
  | { readonly action: 'start-epoch' | 'reload' | 'log-in' }
  | {
      readonly action: 'start-round';
      readonly cluster: ClusterHash;
      readonly overrides?: RoundOverrides;
      readonly force?: true;
    };

/** Signs a single-use request for one action. */
export const signRequest = (directory: string, action: Action): Promise<Signed> =>
  asOperator(directory, ({ id, secretKey }, fleet) => {
    const nonce = systemRandom(16);
    const request = { v: 1 as const, fleet, operator: id, nonce, issued_at_ms: Date.now(), ...action };
    return signDocument(operatorRequestMessage, fleet, request, secretKey);
  });

/**
 * Runs `act` with the operator's identity, and wipes the key afterwards.
 * @param directory the operator's party directory, which contains identity.key and certificate.cbor. A sealed key is
 * decrypted with the store key from SECAGG_STORE_KEY_FILE or SECAGG_STORE_KEY.
 */
export async function asOperator<T>(directory: string, act: (operator: Identity, fleet: string) => T): Promise<T> {
  const { id, fleet, public_key } = readCertificate(join(directory, 'certificate.cbor')).certificate;
  const { storeKeyFile, groupAccess } = cliSettings(process.env);
  // Suppress the warning about keys in the environment, because commands are short-lived and scripts parse their
  // output.
  const storeKey = takeStoreKey(process.env, 'SECAGG_STORE_KEY_FILE', storeKeyFile, groupAccess, () => undefined);
  const keyFile = join(directory, 'identity.key');
  const { secretKey, nextKey } = readIdentityFile('--operator', keyFile, id, storeKey?.sealing, groupAccess);
  // During a key rotation, the certificate determines which key is active.
  const isNext = nextKey && sameBytes(identityPublicKey(nextKey), public_key);
  try {
    return act({ id, secretKey: isNext ? nextKey : secretKey }, fleet);
  } finally {
    wipe(secretKey, nextKey);
    wipeStoreKey(storeKey);
  }
}
