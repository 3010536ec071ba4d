/** The `fleet show` command, which lists the documents that the authority has signed and their validity periods. */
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
import { DAY_MS } from '../authority/signing/documents';
import { command } from '../command';
import { type FleetDirectory } from '../authority/directory/fleet-directory';
import { fleetDir, WITH_OR_WITHOUT_KEY } from '../authority/directory/fleet-lookup';
import { CommandResult } from '../output';
import { describePairs } from '../authority/policy/owners/describe';

/** Documents that expire within this time are flagged. */
const SOON_MS = 14 * DAY_MS;

export const fleetShowCommand = () =>
  command('show', 'list the policy, roster, certificates and freshness statement with their validity periods')
    .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
    .action(({ dir: directory }) => {
      const shown = fleetOverview(directory, Date.now());
      return new CommandResult(shown, formatOverview(shown).join('\n'));
    });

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
  const [policySigned, rosterSigned] = [directory.document('policy'), directory.document('roster')];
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

type Overview = ReturnType<typeof fleetOverview>;

const STATE_LABELS: Readonly<Record<State, string>> = {
  valid: 'valid',
  ends_soon: 'expires soon',
  ended: 'EXPIRED',
  not_yet_valid: 'not valid yet',
  revoked: 'revoked',
  not_on_roster: 'not on the roster; run secagg fleet roster',
};

const line = (what: string, about: string, { not_before, not_after, state }: Dated): string =>
  `${what.padEnd(12)} ${about.padEnd(32)} ${not_before} to ${not_after}  ${STATE_LABELS[state]}`;

export const formatCertificate = (certificate: Overview['certificates'][number]): string =>
  line('certificate', `${certificate.serial} ${certificate.id} (${certificate.roles.join(', ')})`, certificate);

function formatOverview(shown: Overview): string[] {
  const { policy, roster, freshness, freshness_key: key } = shown;
  return [
    `fleet ${shown.fleet}, authority ${shown.authority}`,
    policy ? line('policy', `version ${policy.version}`, policy) : 'policy       not signed yet',
    ...shown.clusters.map(
      ({ id, cluster, members, unsafe_no_noise: noiseless }) =>
        `cluster      ${id ?? cluster}: ${typeof members === 'string' ? members : members.join(', ')}${noiseless ? '; rounds without noise are allowed' : ''}`,
    ),
    ...shown.clusters.flatMap(({ id, cluster, pairs }) =>
      pairs ? `pairs        ${id ?? cluster}: ${describePairs(pairs)}` : [],
    ),
    ...(shown.sampled_rounds ? ['sampling     the policy allows sampled rounds'] : []),
    roster ? line('roster', `version ${roster.version}`, roster) : 'roster       not signed yet',
    ...shown.certificates.map(formatCertificate),
    freshness ? line('statement', `by ${freshness.signed_by}`, freshness) : 'statement    not signed yet',
    ...(key ? [line('online key', `serial ${key.serial}`, key)] : []),
  ];
}
