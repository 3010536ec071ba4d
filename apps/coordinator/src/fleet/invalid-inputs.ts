/** Finds the routers that are proven to have sent an invalid input (docs/reference/malicious-routers.md). */
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type FleetView, isClusterMember } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId } from '@secagg/schema';

/**
 * Returns the routers that may join a cluster although evidence shows that they sent an invalid input, in order of id.
 * The evidence can come from any cluster, and stops counting when the router is revoked or has a new key.
 */
export function listInvalidSenders(
  { misbehaviour, view }: Pick<CoordinatorState, 'misbehaviour' | 'view'>,
  cluster: string,
): PartyId[] {
  const policy = view.policy.clusters.find((entry) => entry.cluster === cluster);
  const senders = [...misbehaviour.values()].flatMap(({ proven: { kind, party, publicKey } }) => {
    const certificate = view.certificates.get(party as PartyId);
    if (kind !== 'invalid-input' || !policy || !certificate) return [];
    const isCurrent = sameBytes(certificate.public_key, publicKey) && !view.revoked.has(certificate.serial);
    return isCurrent && isClusterMember(policy, certificate.id) ? [certificate.id] : [];
  });
  return senders.sort();
}

/** Returns whether the cluster's policy quarantines the routers that sent an invalid input. */
export const hasQuarantine = (view: FleetView, cluster: string): boolean =>
  view.policy.clusters.some((policy) => policy.cluster === cluster && policy.quarantine_rounds !== undefined);
