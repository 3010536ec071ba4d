/** Summarises a fleet's documents and certificates. */
import { hex, storedFreshness } from '@secagg/protocol';
import { allowsSampledRounds } from '@secagg/protocol/internal';
import {
  type Certificate,
  certificateMessage,
  freshnessKeyMessage,
  freshnessProofMessage,
  policyMessage,
  rosterMessage,
} from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal';
import { type FleetDirectory } from '../directory/fleet-directory';

/** Documents that expire within this time are flagged. */
const SOON_MS = 14 * DAY_MS;

type State = 'valid' | 'ends_soon' | 'ended' | 'not_yet_valid' | 'revoked' | 'not_on_roster';

interface Dated {
  readonly not_before: string;
  readonly not_after: string;
  readonly state: State;
}

export function fleetOverview(directory: FleetDirectory, nowMs: number) {
  const dated = (from: number, until: number): Dated => ({
    not_before: new Date(from).toISOString(),
    not_after: new Date(until).toISOString(),
    state: nowMs < from ? 'not_yet_valid' : nowMs > until ? 'ended' : until - nowMs < SOON_MS ? 'ends_soon' : 'valid',
  });
  /** A document is valid from the time it was issued. */
  const getValidity = (document: { issued_at_ms: number; not_after_ms: number }): Dated =>
    dated(document.issued_at_ms, document.not_after_ms);
  /** Freshness statements are short-lived and renewed regularly, so they are never flagged as expiring soon. */
  const renewed = (found: Dated): Dated => (found.state === 'ends_soon' ? { ...found, state: 'valid' } : found);
  const record = directory.record();
  const policySigned = directory.document('policy');
  const rosterSigned = directory.document('roster');
  const policy = policySigned && policyMessage.decode(policySigned.body);
  const roster = rosterSigned && rosterMessage.decode(rosterSigned.body);
  const proof = directory.freshness();
  const known = proof && storedFreshness(freshnessProofMessage.encode(proof));
  const keySigned = directory.document('freshness-key');
  const key = keySigned && freshnessKeyMessage.decode(keySigned.body);
  const idOf = new Map(Object.entries(record.clusters).map(([id, { hash }]) => [hash, id]));
  const listed = new Set(roster?.certificates.map(({ body }) => certificateMessage.decode(body).serial));
  const revoked = new Set([...record.revoked_serials, ...(roster?.revoked_serials ?? [])]);
  const getState = ({ serial }: Certificate, found: Dated): State =>
    revoked.has(serial) ? 'revoked' : listed.has(serial) ? found.state : 'not_on_roster';
  return {
    fleet: record.fleet,
    authority: hex(directory.publicKey()),
    policy: policy ? { version: policy.version, ...getValidity(policy) } : null,
    clusters: (policy?.clusters ?? []).map(({ cluster, members, unsafe_no_noise, layout }) => ({
      id: idOf.get(cluster) ?? null,
      cluster,
      members: members.length === 0 ? 'every router of the roster' : members,
      unsafe_no_noise,
      ...(layout?.pairs && { pairs: layout.pairs }),
    })),
    ...(policy && allowsSampledRounds({ policy }) && { sampled_rounds: true }),
    roster: roster ? { version: roster.version, ...getValidity(roster) } : null,
    certificates: directory.certificates().map(({ certificate }) => {
      const found = dated(certificate.not_before_ms, certificate.not_after_ms);
      const { id, serial, roles, organisation } = certificate;
      return { id, serial, roles, organisation, ...found, state: getState(certificate, found) };
    }),
    freshness: known
      ? {
          signed_by: known.key ? `online key ${known.key.serial}` : 'authority',
          ...renewed(getValidity(known.statement)),
        }
      : null,
    freshness_key: key
      ? {
          serial: key.serial,
          ...dated(key.not_before_ms, key.not_after_ms),
          ...(revoked.has(key.serial) ? { state: 'revoked' as const } : {}),
        }
      : null,
  };
}

export type Overview = ReturnType<typeof fleetOverview>;

export const STATE_LABELS: Readonly<Record<State, string>> = {
  valid: 'valid',
  ends_soon: 'expires soon',
  ended: 'EXPIRED',
  not_yet_valid: 'not valid yet',
  revoked: 'revoked',
  not_on_roster: 'not on the roster; run secagg fleet roster',
};

export const line = (what: string, about: string, { not_before, not_after, state }: Dated): string =>
  `${what.padEnd(12)} ${about.padEnd(32)} ${not_before} to ${not_after}  ${STATE_LABELS[state]}`;

export const formatCertificate = (certificate: Overview['certificates'][number]): string =>
  line('certificate', `${certificate.serial} ${certificate.id} (${certificate.roles.join(', ')})`, certificate);
