/** Resolves serial numbers that two copies of the fleet directory have used for different parties. */
import { BACKDATED_MS } from '@secagg/protocol/internal/core/fleet/enrolment';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Certificate } from '@secagg/schema';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { normaliseSerials } from '../../fleet-directory/own-record';
import {
  addRevoked,
  readRevocations,
  type RevocationHistory,
  updateRevocations,
} from '../../fleet-directory/revocation-history';

/** Advances the directory's counter beyond every serial number that the published roster lists or revokes. */
export function skipPublishedSerials(directory: FleetDirectory, { certificates, revoked }: FleetView): void {
  const record = directory.record();
  const serials = [...certificates.values()].map(({ serial }) => serial);
  const highestSerial = Math.max(0, ...serials, ...revoked);
  directory.writeRecord({ ...record, next_serial: Math.max(record.next_serial, highestSerial + 1) });
}

/** Returns true if a roster that omits the certificate's party must mean something else by its serial number. */
export function isUnknownTo(published: FleetView, certificate: Certificate, { revoked }: RevocationHistory): boolean {
  const { id, serial, not_before_ms: fromMs } = certificate;
  if (published.certificates.has(id)) return false;
  if (fromMs + BACKDATED_MS > published.roster.issued_at_ms) return true;
  return [...revoked].some(([name, { serials }]) => name !== id && serials.includes(serial));
}

/** Reissues each local certificate whose serial number another copy of the directory has used for something else. */
export function reissueTakenSerials(directory: FleetDirectory, published: FleetView): void {
  const holders = new Map([...published.certificates.values()].map(({ serial, id }) => [serial, id]));
  const localRoster = new Map(directory.onRoster().map(({ serial, id }) => [serial, id]));
  const revoked = new Set(directory.record().revoked_serials);
  const history = readRevocations(directory.path);
  const isTaken = (certificate: Certificate): boolean => {
    const { serial, id } = certificate;
    if (holders.has(serial)) return holders.get(serial) !== id;
    if (!published.revoked.has(serial) || published.certificates.has(id)) return false;
    // A roster omits a revoked party if its directory was removed. An earlier roster must then have listed the party.
    return localRoster.get(serial) !== id || (!revoked.has(serial) && isUnknownTo(published, certificate, history));
  };
  const taken = directory.certificates().flatMap(({ certificate }) => (isTaken(certificate) ? certificate : []));
  directory.reissue(taken.filter(({ serial }) => !revoked.has(serial)));
  for (const certificate of taken) if (revoked.has(certificate.serial)) moveRevoked(directory, certificate);
}

/** Reissues a revoked certificate. It stays revoked, even if the command is interrupted. */
function moveRevoked(directory: FleetDirectory, certificate: Certificate): void {
  const to = directory.reserveSerials(1);
  const record = directory.record();
  directory.writeRecord({
    ...record,
    revoked_serials: normaliseSerials([...record.revoked_serials, to]),
    moved_serial: { from: certificate.serial, to },
  });
  updateRevocations(directory.path, (history) => addRevoked(history, { ...certificate, serial: to }, 0));
  directory.reissue([certificate], to);
  completeSerialMove(directory);
}

export function completeSerialMove(directory: FleetDirectory): void {
  const { moved_serial: moved, ...record } = directory.record();
  if (!moved) return;
  const isIssued = directory.certificates().some(({ certificate }) => certificate.serial === moved.to);
  const revoked = record.revoked_serials.filter((serial) => !isIssued || serial !== moved.from);
  directory.writeRecord({ ...record, revoked_serials: revoked });
}
