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
import { catchUp, published, publishDirectory, withMergeWarnings } from './publish';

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

/** Returns the new public key in hexadecimal. */
function replaceKey(directory: FleetDirectory): string {
  const { roster } = directory.documents();
  // If the roster is not signed by the current key, the previous hand-over was interrupted and is resumed.
  const isComplete = isSignedBy(rosterMessage, directory.record().fleet, roster, directory.publicKey());
  if (isComplete || directory.isHandingOver()) directory.handOver();
  signAll(directory);
  return hex(directory.publicKey());
}

/**
 * The caller must hold the directory's lock.
 * @param out a file that receives the documents instead of the coordinator
 */
export async function handOver(directory: FleetDirectory, coordinator?: string, out?: string) {
  if (out === undefined) {
    const url = coordinatorUrl(coordinator, directory);
    const done = await withMergeWarnings(async (warn) => {
      await catchUp(directory, url, warn);
      return { authority: replaceKey(directory), ...(await publishDirectory(directory, [url])) };
    });
    return published(done);
  }
  const authority = replaceKey(directory);
  writeSigned(out, directory, directory.document('freshness-key'));
  return { authority, file: out, next: `secagg fleet publish --signed ${shellQuote(out)}` };
}
