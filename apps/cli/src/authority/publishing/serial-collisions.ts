/** Resolves serial numbers that two copies of the fleet directory have used for different parties. */
import { type FleetView, signDocument } from '@secagg/protocol';
import { type Certificate, certificateMessage } from '@secagg/schema';
import { type FleetDirectory, normaliseSerials } from '../directory/fleet-directory';
import { addRevoked, updateRevocations } from '../directory/revocation-history';

/** Advances the directory's counter beyond every serial number that the published roster lists or revokes. */
export function skipPublishedSerials(directory: FleetDirectory, { certificates, revoked }: FleetView): void {
  const record = directory.record();
  const serials = [...certificates.values()].map(({ serial }) => serial);
  const highestSerial = Math.max(0, ...serials, ...revoked);
  directory.writeRecord({ ...record, next_serial: Math.max(record.next_serial, highestSerial + 1) });
}

/** Reissues each local certificate whose serial number another copy of the directory has used for something else. */
export function reissueTakenSerials(directory: FleetDirectory, published: FleetView): void {
  const holders = new Map([...published.certificates.values()].map(({ serial, id }) => [serial, id]));
  const localRoster = new Map(directory.onRoster().map(({ serial, id }) => [serial, id]));
  const revoked = new Set(directory.record().revoked_serials);
  const isTaken = ({ serial, id }: Certificate): boolean => {
    if (holders.has(serial)) return holders.get(serial) !== id;
    // The other copy can have revoked this certificate only if it knows the party, or a roster has listed it.
    return published.revoked.has(serial) && !published.certificates.has(id) && localRoster.get(serial) !== id;
  };
  for (const { certificate } of directory.certificates()) {
    if (!isTaken(certificate)) continue;
    if (revoked.has(certificate.serial)) moveRevoked(directory, certificate);
    else reissue(directory, certificate, directory.reserveSerial());
  }
}

/** Changes only the serial number. A new date would make the certificate look like a later admission. */
export function reissue(directory: FleetDirectory, certificate: Certificate, serial: number): void {
  const { fleet, publicKey, secretKey } = directory.authority();
  const signed = signDocument(certificateMessage, fleet, { ...certificate, serial }, secretKey);
  directory.writeParty(certificate.id, signed, publicKey);
}

/** Reissues a revoked certificate. It stays revoked, even if the command is interrupted. */
function moveRevoked(directory: FleetDirectory, certificate: Certificate): void {
  const to = directory.reserveSerial();
  const record = directory.record();
  directory.writeRecord({
    ...record,
    revoked_serials: normaliseSerials([...record.revoked_serials, to]),
    moved_serial: { from: certificate.serial, to },
  });
  updateRevocations(directory.path, (history) => addRevoked(history, { ...certificate, serial: to }, 0));
  reissue(directory, certificate, to);
  completeSerialMove(directory);
}

export function completeSerialMove(directory: FleetDirectory): void {
  const { moved_serial: moved, ...record } = directory.record();
  if (!moved) return;
  const isIssued = directory.certificates().some(({ certificate }) => certificate.serial === moved.to);
  const revoked = record.revoked_serials.filter((serial) => !isIssued || serial !== moved.from);
  directory.writeRecord({ ...record, revoked_serials: revoked });
}
