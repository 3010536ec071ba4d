/** Handles a `join` under a name that is already on the roster. */
import { join } from 'node:path';
import { generateIdentityKey } from '@secagg/crypto';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import {
  promoteNextIdentity,
  readIdentityFile,
  readStoreKey,
  systemRandom,
  writeNextIdentity,
} from '@secagg/host/identity-file';
import { predates } from '@secagg/protocol/internal/core/fleet/enrolment';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type Certificate, type Invitation, type PartyId, SecaggError } from '@secagg/schema';
import { invitationMessage } from '@secagg/schema/internal/messages/fleet';
import { partyKey } from '../node/party-key';
import { readUsedInvitation } from './join-source';

const REPEAT_FOR_OWN_NODE =
  "if that node is yours, repeat the command with --dir and the node's directory, or pass the same arguments to " +
  'secagg service install node if it runs as a service';

/** @param remedy the advice for a user who owns the other node */
export const describeTakenName = (id: string, remedy: string): string =>
  `${id} already has a certificate for a different key; ${remedy}; only to replace a lost node, the ` +
  `operator must run secagg routers revoke ${id} and then secagg routers invite ${id} --preapprove`;

export class TakenNameError extends SecaggError {
  constructor(readonly id: string) {
    super('duplicate', describeTakenName(id, REPEAT_FOR_OWN_NODE));
  }
}

function readKeys(directory: string, { id, public_key: publicKey }: Certificate) {
  const file = join(directory, 'identity.key');
  const { sealing } = readStoreKey('store.key', join(directory, 'store.key'));
  const { secretKey, nextKey } = readIdentityFile('identity.key', file, id, sealing);
  const certified = [secretKey, nextKey].find((key) => key && sameBytes(identityPublicKey(key), publicKey));
  return { file, sealing, nextKey, certified };
}

/**
 * Returns the key to request a certificate for. A revoked key may have been stolen, so it is never certified again. The
 * node gets a next key instead, as in a rotation, and retains its data and its ledger.
 */
export async function chooseEnrolmentKey(directory: string, id: PartyId, view: FleetView): Promise<Uint8Array> {
  const current = await partyKey(directory, id);
  const certificate = view.certificates.get(id);
  if (!certificate) return current;
  const { file, sealing, nextKey, certified } = readKeys(directory, certificate);
  if (!certified || !view.revoked.has(certificate.serial)) return certified ?? current;
  if (nextKey === certified) promoteNextIdentity(file);
  else if (nextKey) return nextKey;
  const { secretKey } = generateIdentityKey(systemRandom);
  writeNextIdentity(file, sealIdentityKey(sealing, secretKey, id));
  return secretKey;
}

/** Returns true if a key that the directory lacks was certified after the directory's own invitation was issued. */
export function isSuperseded(directory: string, id: PartyId, view: FleetView): boolean {
  const certificate = view.certificates.get(id);
  const used = readUsedInvitation(directory);
  if (!certificate || !used || !predates(invitationMessage.decode(used.body), certificate)) return false;
  return readKeys(directory, certificate).certified === undefined;
}

/**
 * Rejects an invitation for a name that another key holds, or held until it was revoked. The coordinator would accept
 * the latter, but the authority would never approve it.
 */
export function checkNameIsFree(view: FleetView, invitation: Invitation): void {
  const { id } = invitation;
  const certificate = view.certificates.get(id);
  if (!certificate) return;
  const isRevoked = view.revoked.has(certificate.serial);
  if (!isRevoked && Date.now() <= certificate.not_after_ms) throw new TakenNameError(id);
  if (isRevoked && predates(invitation, certificate))
    throw new SecaggError(
      'duplicate',
      `${id} was revoked after this invitation was issued; the operator must run secagg routers invite ${id} --preapprove`,
    );
}
