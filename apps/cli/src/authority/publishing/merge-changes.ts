/**
 * Collects the writes of a merge, because each write of a revocation or a serial number replaces files that grow with
 * the fleet. Their order ensures that an interrupted merge readmits no party.
 */
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Certificate, type PartyId, type Signed } from '@secagg/schema';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { addRevoked, updateRevocations } from '../../fleet-directory/revocation-history';

type Revoked = readonly [certificate: Certificate, latestMs: number];

export class MergeChanges {
  /** The certificates that need a new serial number, before their old one is revoked. */
  readonly reissued: Certificate[] = [];
  /** After an interruption, a local certificate must not be valid on a roster that revokes the published one. */
  readonly revokedLocal: Revoked[] = [];
  readonly revokedPublished: Revoked[] = [];
  /** The serial numbers that are revoked without a change to their party's history. */
  readonly revokedSerials: number[] = [];
  /** The parties whose published certificates are stored, after all revocations. */
  readonly stored: PartyId[] = [];

  apply(directory: FleetDirectory, published: FleetView): void {
    directory.reissue(this.reissued);
    revoke(directory, this.revokedLocal);
    revoke(directory, this.revokedPublished);
    if (this.revokedSerials.length > 0) directory.revoke(this.revokedSerials);
    for (const id of this.stored)
      directory.writeParty(id, published.signedCertificates.get(id) as Signed, published.authorityKey);
  }
}

function revoke(directory: FleetDirectory, revoked: readonly Revoked[]): void {
  if (revoked.length === 0) return;
  updateRevocations(directory.path, (history) => {
    for (const [certificate, latestMs] of revoked) addRevoked(history, certificate, latestMs);
  });
  directory.revoke(revoked.map(([{ serial }]) => serial));
}
