/**
 * Lists what a roster would undo if it replaced the published one. This check is for rosters that cannot be merged:
 * either the directory has no key, or a former key signed the published roster. It changes nothing.
 */
import { existsSync } from 'node:fs';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type Certificate } from '@secagg/schema';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { readRevocations, type Revocation } from '../../fleet-directory/revocation-history';
import { followsRevocation } from '../../fleet-directory/revocations';

interface Comparison {
  readonly next: FleetView;
  readonly published: FleetView;
  /** The party that has each serial number on the next roster. */
  readonly holders: ReadonlyMap<number, string>;
  readonly revocations: ReadonlyMap<string, Revocation>;
  /** The earlier serial numbers that this directory has replaced for each party. Undefined without the key. */
  readonly renewed: ReadonlyMap<string, readonly number[]> | undefined;
  readonly nowMs: number;
}

/** Returns one phrase for each kind of loss, such as `drop perth`. Each completes "the roster would". */
export function listLosses(directory: FleetDirectory, next: FleetView, published: FleetView): string[] {
  // The history of a copy without the key lacks what the authority has revoked and admitted since.
  const history = existsSync(directory.at('authority.key')) ? readRevocations(directory.path) : undefined;
  const comparison: Comparison = {
    next,
    published,
    holders: new Map([...next.certificates.values()].map(({ serial, id }) => [serial, id])),
    revocations: history?.revoked ?? new Map(),
    renewed: history?.renewed,
    nowMs: directory.now(),
  };
  const select = (isLost: (comparison: Comparison, theirs: Certificate) => boolean): string[] =>
    [...published.certificates.values()].filter((theirs) => isLost(comparison, theirs)).map(({ id }) => id);
  const losses: [string, readonly (string | number)[]][] = [
    ['drop', select(isDropped)],
    ['readmit', select(isReadmitted)],
    ['restore an earlier key of', select(isKeyReverted)],
    ['no longer revoke the serial numbers', [...published.revoked].filter((serial) => !next.revoked.has(serial))],
  ];
  return losses.flatMap(([effect, subjects]) => (subjects.length > 0 ? `${effect} ${subjects.join(', ')}` : []));
}

function isDropped(comparison: Comparison, theirs: Certificate): boolean {
  const { next, published, revocations, nowMs } = comparison;
  if (published.revoked.has(theirs.serial) || nowMs > theirs.not_after_ms) return false;
  if (findAdmitted(next, theirs) || isRevokedNext(comparison, theirs)) return false;
  const revocation = revocations.get(theirs.id);
  if (revocation) return followsRevocation(theirs, published, revocation, undefined, nowMs);
  const revoked = next.certificates.get(theirs.id);
  return !revoked || revoked.not_before_ms < theirs.not_before_ms;
}

function isReadmitted(comparison: Comparison, theirs: Certificate): boolean {
  const ours = findAdmitted(comparison.next, theirs);
  if (!ours || !comparison.published.revoked.has(theirs.serial)) return false;
  return !isRevokedNext(comparison, theirs) || ours.not_before_ms < theirs.not_before_ms;
}

function isKeyReverted(comparison: Comparison, theirs: Certificate): boolean {
  const ours = findAdmitted(comparison.next, theirs);
  if (!ours || comparison.published.revoked.has(theirs.serial) || isRevokedNext(comparison, theirs)) return false;
  if (sameBytes(ours.public_key, theirs.public_key)) return false;
  // A renewal gives an old key a later date, so the directory must also have known the certificate that it replaces.
  const { renewed } = comparison;
  const isUnknown = renewed !== undefined && !renewed.get(theirs.id)?.includes(theirs.serial);
  return isUnknown || ours.not_before_ms < theirs.not_before_ms;
}

function findAdmitted({ certificates, revoked }: FleetView, { id }: Certificate): Certificate | undefined {
  const certificate = certificates.get(id);
  return certificate && !revoked.has(certificate.serial) ? certificate : undefined;
}

/** A restored directory reuses serial numbers, so it may have revoked this number for another party. */
function isRevokedNext({ next, holders, revocations }: Comparison, { id, serial }: Certificate): boolean {
  if (!next.revoked.has(serial) || (holders.get(serial) ?? id) !== id) return false;
  if (revocations.get(id)?.serials.includes(serial)) return true;
  return ![...revocations.values()].some(({ serials }) => serials.includes(serial));
}
