/**
 * Rotates the authority's key, and signs every document with the new key.
 *
 * The roster carries every hand-over, so a party can catch up however long it was offline. Replacing `authority.pub`
 * manually would stop each party that does so too early or too late.
 */
import { shellQuote } from '@secagg/host';
import { hex, isSignedBy, signDocument } from '@secagg/protocol';
import { certificateMessage, freshnessKeyMessage, type Message, rosterMessage, type Signed } from '@secagg/schema';
import { changePolicy, signNextRoster } from '../signing/documents';
import { writeSigned } from '../directory/offline-transfer';
import { type FleetDirectory } from '../directory/fleet-directory';
import { coordinatorUrl } from '../directory/fleet-lookup';
import { catchUp, published, publishDirectory } from './publish';

/** Re-signs all documents. The roster is signed last, because it shows that the hand-over is complete. */
function signAll(directory: FleetDirectory): void {
  const authority = directory.authority();
  const again = <T>(message: Message<T>, { body }: Signed): Signed =>
    signDocument(message, authority.fleet, message.decode(body), authority.secretKey);
  for (const { signed, certificate } of directory.certificates())
    directory.writeParty(certificate.id, again(certificateMessage, signed), authority.publicKey);
  const lent = directory.document('freshness-key');
  if (lent) directory.writeDocument('freshness-key', again(freshnessKeyMessage, lent));
  changePolicy(directory, authority, {});
  signNextRoster(directory);
}

/**
 * The caller must hold the directory's lock.
 * @param out a file that receives the documents instead of the coordinator
 */
export async function handOver(directory: FleetDirectory, coordinator?: string, out?: string) {
  const url = out === undefined ? coordinatorUrl(coordinator, directory) : undefined;
  if (url !== undefined) await catchUp(directory, url);
  const { roster } = directory.documents();
  // If the roster is not signed by the current key, the previous hand-over was interrupted and is resumed.
  const isComplete = isSignedBy(rosterMessage, directory.record().fleet, roster, directory.publicKey());
  if (isComplete || directory.isHandingOver()) directory.handOver();
  signAll(directory);
  const authority = hex(directory.publicKey());
  if (url !== undefined) return published({ authority, ...(await publishDirectory(directory, [url])) });
  writeSigned(out as string, directory, directory.document('freshness-key'));
  return { authority, file: out, next: `secagg fleet publish --signed ${shellQuote(out as string)}` };
}
