/** Summarises a fleet's documents and certificates. */
import { storedFreshness } from '@secagg/protocol/internal/core/fleet/freshness';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type FleetPolicy, type FreshnessProof, type Roster, type Signed } from '@secagg/schema';
import { certificateMessage, policyMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessKeyMessage, freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { type FleetRecord } from '../../fleet-directory/fleet-record';

/** Documents that expire within this time are flagged. */
const SOON_MS = 14 * DAY_MS;

type State = 'valid' | 'ends_soon' | 'ended' | 'not_yet_valid' | 'revoked' | 'not_on_roster';

interface Validity {
  readonly not_before: string;
  readonly not_after: string;
  readonly state: State;
}

function getTimeState(fromMs: number, untilMs: number, nowMs: number): State {
  if (nowMs < fromMs) return 'not_yet_valid';
  if (nowMs > untilMs) return 'ended';
  return untilMs - nowMs < SOON_MS ? 'ends_soon' : 'valid';
}

const describeValidity = (fromMs: number, untilMs: number, nowMs: number): Validity => ({
  not_before: new Date(fromMs).toISOString(),
  not_after: new Date(untilMs).toISOString(),
  state: getTimeState(fromMs, untilMs, nowMs),
});

/** A policy or a roster is valid from the time it was issued. */
const describeDocument = (document: FleetPolicy | Roster, nowMs: number) => ({
  version: document.version,
  ...describeValidity(document.issued_at_ms, document.not_after_ms, nowMs),
});

function describeClusters(policy: FleetPolicy, record: FleetRecord) {
  const idsByHash = new Map(Object.entries(record.clusters).map(([id, { hash }]) => [hash, id]));
  return policy.clusters.map(({ cluster, members, unsafe_no_noise, layout }) => ({
    id: idsByHash.get(cluster) ?? null,
    cluster,
    members: members.length === 0 ? 'every router of the roster' : members,
    unsafe_no_noise,
    ...(layout?.pairs && { pairs: layout.pairs }),
  }));
}

function describeCertificates(
  directory: FleetDirectory,
  roster: Roster | undefined,
  revoked: ReadonlySet<number>,
  nowMs: number,
) {
  const listed = new Set(roster?.certificates.map(({ body }) => certificateMessage.decode(body).serial));
  return directory.listKnownCertificates().map((certificate) => {
    const { id, serial, roles, organisation } = certificate;
    const validity = describeValidity(certificate.not_before_ms, certificate.not_after_ms, nowMs);
    let { state } = validity;
    if (revoked.has(serial)) state = 'revoked';
    else if (!listed.has(serial)) state = 'not_on_roster';
    return { id, serial, roles, organisation, ...validity, state };
  });
}

function describeFreshness(proof: FreshnessProof, nowMs: number): Validity & { signed_by: string } {
  const { statement, key } = storedFreshness(freshnessProofMessage.encode(proof));
  const validity = describeValidity(statement.issued_at_ms, statement.not_after_ms, nowMs);
  // Freshness statements are short-lived and renewed regularly, so they are never flagged as expiring soon.
  const state = validity.state === 'ends_soon' ? 'valid' : validity.state;
  return { signed_by: key ? `online key ${key.serial}` : 'authority', ...validity, state };
}

function describeOnlineKey(signed: Signed, revoked: ReadonlySet<number>, nowMs: number): Validity & { serial: number } {
  const { serial, not_before_ms: fromMs, not_after_ms: untilMs } = freshnessKeyMessage.decode(signed.body);
  const validity = describeValidity(fromMs, untilMs, nowMs);
  return { serial, ...validity, state: revoked.has(serial) ? 'revoked' : validity.state };
}

export function fleetOverview(directory: FleetDirectory, nowMs: number) {
  const record = directory.record();
  const signedPolicy = directory.document('policy');
  const signedRoster = directory.document('roster');
  const policy = signedPolicy && policyMessage.decode(signedPolicy.body);
  const roster = signedRoster && rosterMessage.decode(signedRoster.body);
  const proof = directory.freshness();
  const onlineKey = directory.document('freshness-key');
  const revoked = new Set([...record.revoked_serials, ...(roster?.revoked_serials ?? [])]);
  return {
    fleet: record.fleet,
    authority: hex(directory.publicKey()),
    policy: policy ? describeDocument(policy, nowMs) : null,
    clusters: policy ? describeClusters(policy, record) : [],
    roster: roster ? describeDocument(roster, nowMs) : null,
    certificates: describeCertificates(directory, roster, revoked, nowMs),
    freshness: proof ? describeFreshness(proof, nowMs) : null,
    freshness_key: onlineKey ? describeOnlineKey(onlineKey, revoked, nowMs) : null,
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

export const line = (what: string, about: string, { not_before, not_after, state }: Validity): string =>
  `${what.padEnd(12)} ${about.padEnd(32)} ${not_before} to ${not_after}  ${STATE_LABELS[state]}`;

export const formatCertificate = (certificate: Overview['certificates'][number]): string =>
  line('certificate', `${certificate.serial} ${certificate.id} (${certificate.roles.join(', ')})`, certificate);
