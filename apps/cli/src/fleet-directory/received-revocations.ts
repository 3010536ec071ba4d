/** Applies the revocations that have arrived in another copy's fleet.json or revocation-history.json. */
import { existsSync } from 'node:fs';
import { BACKDATED_MS } from '@secagg/protocol/internal/core/fleet/enrolment';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type Certificate } from '@secagg/schema';
import { type FleetDirectory } from './fleet-directory';
import { normaliseSerials } from './own-record';
import {
  addRevoked,
  listReceived,
  readRevocations,
  type Revocation,
  type RevocationHistory,
  updateRevocations,
} from './revocation-history';

interface Covered {
  readonly certificate: Certificate;
  readonly witness: number | undefined;
  readonly latestMs: number;
}

/**
 * Revokes the local certificates that the other copy's revocations cover, and reissues those that only have the number
 * of another party. Nothing is written if no file has been received.
 * @param parties each party's certificate in this directory
 */
export function applyReceived(directory: FleetDirectory, parties: ReadonlyMap<string, Certificate>): void {
  const own = new Set(directory.ownRecord().revoked_serials);
  const signed = new Set(directory.listSignedRevocations());
  const serials = new Set(directory.record().revoked_serials.filter((held) => !own.has(held) && !signed.has(held)));
  const revocations = listReceived(directory.path, signed);
  if (serials.size === 0 && revocations.size === 0) return;
  const history = readRevocations(directory.path);
  const named = new Set([...history.revoked.values()].flatMap((revocation) => revocation.serials));
  const canSign = existsSync(directory.at('authority.key'));
  const covered: Covered[] = [];
  const colliding: Certificate[] = [];
  for (const certificate of parties.values()) {
    const { id, serial } = certificate;
    if (own.has(serial) || signed.has(serial)) continue;
    const recorded = history.revoked.get(id);
    // A replacement can have the number that the other copy gave to a renewal of the revoked key.
    const isForKey = recorded?.keys.includes(hex(certificate.public_key)) === true;
    const isForParty = (held: number): boolean =>
      serials.has(held) && (!named.has(held) || (isForKey && recorded.serials.includes(held)));
    const revocation = revocations.get(id);
    const renewedFrom = history.renewed.get(id) ?? [];
    const witness = revocation ? revocation.witness : [serial, ...renewedFrom].find(isForParty);
    // fleet.json has no dates, so it shows only that the revocation followed the certificate with that number.
    const latestMs = witness === serial ? certificate.not_before_ms + BACKDATED_MS : 0;
    const isCovered = revocation ? !isReadmission(certificate, revocation, signed) : witness !== undefined;
    if (isCovered) covered.push({ certificate, witness, latestMs });
    else if (serials.has(serial) && canSign) colliding.push(certificate);
  }
  directory.reissue(colliding);
  // One write stores the numbers with their dates, so an interruption neither loses a revocation nor dates it as new.
  const added = [...serials, ...covered.map(({ certificate }) => certificate.serial)];
  const before = directory.ownRecord();
  const issued = { ...before, revoked_serials: normaliseSerials([...before.revoked_serials, ...added]) };
  updateRevocations(directory.path, (next) => covered.forEach((entry) => addCovered(next, entry)), issued);
  directory.revoke(added);
}

/** Applies the first two conditions of docs/design/adr/0252-revocations-by-name.md to this directory's own roster. */
const isReadmission = (
  { not_before_ms: fromMs }: Certificate,
  { latest_ms: latestMs, witness, origin }: Revocation,
  signed: ReadonlySet<number>,
): boolean =>
  fromMs + BACKDATED_MS > latestMs && witness !== undefined && signed.has(witness) && signed.has(origin ?? witness);

/**
 * Records a covered certificate. It must not receive today's date or become the witness, because the other copy may
 * already have replaced the party, without knowing this certificate.
 */
function addCovered(history: RevocationHistory, { certificate, witness, latestMs }: Covered): void {
  addRevoked(history, certificate, latestMs);
  history.revoked.set(certificate.id, { ...(history.revoked.get(certificate.id) as Revocation), witness });
}
