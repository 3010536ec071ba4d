/** Changes to apply when a local fleet's authority signs new documents. */
import { type Certificate, type FleetPolicy, type PartyId } from '@secagg/schema';
import { type HandOver } from '@secagg/schema/internal/messages/fleet';
import { type Authority, issueCertificate, signPolicy, signRoster } from '../../src/core/fleet/authority';
import { type FleetDocuments } from '../../src/core/fleet/fleet-view';
import { updateFleet } from '../../src/core/fleet/update-fleet';
import { type LocalFleet } from '../../src/local/local-fleet';
import { now } from './scenario';

export interface Changes {
  /** Certificate fields to override, by party. */
  readonly certificates?: Readonly<
    Record<string, Partial<Pick<Certificate, 'serial' | 'public_key' | 'not_before_ms' | 'not_after_ms'>>>
  >;
  readonly revoke?: readonly string[];
  /** Serial numbers of certificates that were revoked earlier. */
  readonly revokedSerials?: readonly number[];
  readonly policy?: (policy: FleetPolicy) => Partial<FleetPolicy>;
  /** The signing authority, if it is not the fleet's first one. `handOvers` must lead to it. */
  readonly authority?: Authority;
  readonly handOvers?: readonly HandOver[];
}

/** Signs the next version of the roster and policy with these changes. */
export function nextDocuments(fleet: LocalFleet, changes: Changes): FleetDocuments {
  const { view } = fleet.coordinator.state;
  const { authority = fleet.authority, handOvers = view.roster.hand_overs ?? [] } = changes;
  const certificates = [...view.certificates.values()].map((held) => {
    const { serial, id, roles, public_key, organisation, not_before_ms, not_after_ms } = {
      ...held,
      ...changes.certificates?.[held.id],
    };
    return issueCertificate(authority, {
      id,
      roles,
      publicKey: public_key,
      organisation,
      serial,
      notBeforeMs: not_before_ms,
      notAfterMs: not_after_ms,
    });
  });
  const revokedSerials = [
    ...(changes.revokedSerials ?? []),
    ...(changes.revoke ?? []).map((id) => view.certificates.get(id as PartyId)?.serial as number),
  ];
  const roster = signRoster(authority, {
    version: view.roster.version + 1,
    issuedAtMs: now,
    notAfterMs: view.roster.not_after_ms,
    certificates,
    revokedSerials,
    handOvers,
  });
  const { v: _v, fleet: _fleet, ...terms } = view.policy;
  const policy = changes.policy
    ? signPolicy(authority, { ...terms, version: terms.version + 1, ...changes.policy(view.policy) })
    : view.documents.policy;
  return { policy, roster };
}

/** Delivers the documents to the coordinator, the members and the routers. */
export function distribute(fleet: LocalFleet, documents: FleetDocuments, nowMs = now): void {
  fleet.coordinator.commit({ events: updateFleet(fleet.coordinator.state.view, documents, nowMs), reply: undefined });
  for (const party of [...fleet.members, ...fleet.routers])
    party.commit({ events: updateFleet(party.state.view, documents, nowMs), reply: undefined });
}
