/** Issues invitations, and records them in the fleet directory so that it can later recognise its own. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { systemRandom } from '@secagg/host/identity-file';
import { invite } from '@secagg/protocol/internal/core/fleet/enrolment';
import { hex, type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type ClusterHash, type Invitation, type PartyId } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { invitationMessage, type InvitationToken } from '@secagg/schema/internal/messages/fleet';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { ignoreSecretsInGit } from '../../base/files';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { type FleetRecord, type InvitationRecord } from '../../fleet-directory/fleet-record';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { UsageError } from '../../base/output';
import { completeRevocations } from '../../fleet-directory/revocations';
import { describePredecessors } from '../../fleet-directory/spending-history';
import {
  INVITATION_FILE,
  updateInvitationFile,
  getInvitedId,
  INVITATION_DIRECTORY,
  locateOwnInvitation,
} from '../../invitation-format/invitation-file';

export const DEFAULT_INVITATION_HOURS = 72;

export type Invitee = Pick<Invitation, 'id' | 'roles'>;

interface InvitationOptions {
  readonly cluster: ClusterHash;
  readonly hours?: number;
  readonly organisation?: string;
  /** Adds the invitations to the invitation file, and lets the maintainer approve them. */
  readonly preapprove?: true;
  /** A read-only directory cannot record the invitations, so it later treats them as foreign. */
  readonly isReadOnly?: boolean;
}

export function parsePartyName(name: string): PartyId {
  const { success, data: id } = partyId.safeParse(name);
  if (!success) throw new UsageError(`${name} is not a valid party name; use 1 to 64 characters from a-z 0-9 . _ -`);
  return id;
}

const hashInvitation = (invitation: Invitation): string =>
  createHash('sha256').update(invitationMessage.encode(invitation)).digest('hex');

/** The caller must hold the directory's lock. */
export function issueInvitations(
  directory: FleetDirectory,
  operator: Identity,
  invitees: readonly Invitee[],
  options: InvitationOptions,
): { expires: string; invited: (Invitee & { token: InvitationToken })[] } {
  const { fleet } = directory.policy();
  const { cluster, hours = DEFAULT_INVITATION_HOURS, organisation = fleet, preapprove } = options;
  const name = clusterName(cluster, directory);
  const issuedAtMs = directory.now();
  const notAfterMs = issuedAtMs + Math.round(hours * HOUR_MS);
  const terms = { fleet, authorityKey: directory.publicKey(), organisation, cluster, issuedAtMs, notAfterMs };
  const replaceable = new Set(listReplaceable(directory));
  const replaced = invitees.flatMap(({ id }) => (replaceable.has(id) ? id : []));
  const predecessors = describePredecessors(directory.path, directory.policy(), replaced, directory.now());
  const invited = invitees.map((invitee) => ({
    ...invitee,
    token: {
      ...invite(operator, { ...terms, ...invitee }, systemRandom),
      ...(name !== cluster && { cluster_name: name }),
      ...(predecessors.has(invitee.id) && { predecessor: predecessors.get(invitee.id) }),
    },
  }));
  const tokens = invited.map(({ token }) => token);
  // A new invitation would hide that an earlier release has cancelled all of the party's others.
  if (!options.isReadOnly && directory.findRecord()) completeRevocations(directory);
  if (preapprove) {
    writeInvitations(directory, tokens);
    directory.cancelInvitations(invitees.map(({ id }) => id));
  }
  if (!options.isReadOnly) recordInvitations(directory, tokens, preapprove ? 'preapproved' : 'issued');
  return { expires: new Date(notAfterMs).toISOString(), invited };
}

/** Only the authority knows every policy, and a node that is not revoked could still spend under later terms. */
function listReplaceable(directory: FleetDirectory): string[] {
  if (!existsSync(directory.at('authority.key'))) return [];
  const revoked = new Set(directory.findRecord()?.revoked_serials);
  return directory.onRoster().flatMap(({ id, serial }) => (revoked.has(serial) ? id : []));
}

const hasSeveralOwners = (directory: FleetDirectory): boolean => directory.findRecord()?.owners === 'several';

/** Returns the path of a node's preapproved invitation, or without a name, the path that contains all of them. */
export const locateInvitations = (directory: FleetDirectory, id?: string): string =>
  createInvitationLocator(directory)(id);

/** Returns a function like {@link locateInvitations}, which does not read the fleet's record again for each name. */
export function createInvitationLocator(directory: FleetDirectory): (id?: string) => string {
  if (!hasSeveralOwners(directory)) return () => directory.at(INVITATION_FILE);
  return (id) => (id === undefined ? directory.at(INVITATION_DIRECTORY) : locateOwnInvitation(directory.path, id));
}

function writeInvitations(directory: FleetDirectory, tokens: readonly InvitationToken[]): void {
  const isSplit = hasSeveralOwners(directory);
  ignoreSecretsInGit(directory.path, [isSplit ? `${INVITATION_DIRECTORY}/` : INVITATION_FILE]);
  if (!isSplit) return updateInvitationFile(directory.at(INVITATION_FILE), tokens);
  for (const token of tokens) updateInvitationFile(locateOwnInvitation(directory.path, getInvitedId(token)), [token]);
}

function recordInvitations(
  directory: FleetDirectory,
  tokens: readonly InvitationToken[],
  state: InvitationRecord['state'],
): void {
  const record = directory.findRecord();
  // An operator can also invite from a copy that has only the signed documents.
  if (!record) return;
  const invitations = { ...record.invitations };
  for (const token of tokens) {
    const invitation = invitationMessage.decode(token.invitation.body);
    const { id, roles, not_after_ms, public_key: key } = invitation;
    invitations[hex(key)] = { id, roles: [...roles], not_after_ms, sha256: hashInvitation(invitation), state };
  }
  directory.writeRecord({ ...record, invitations });
}

/**
 * Returns undefined unless this directory issued exactly this invitation. The public key alone is not enough, because
 * an attacker with the operator's key could sign other terms for it.
 */
export function getInvitationState(
  record: Pick<FleetRecord, 'invitations'>,
  invitation: Invitation,
): InvitationRecord['state'] | undefined {
  const recorded = record.invitations?.[hex(invitation.public_key)];
  return recorded?.sha256 === hashInvitation(invitation) ? recorded.state : undefined;
}

/** Lists the invitations that can still lead to a certificate. */
export const listOpenInvitations = (record: FleetRecord | undefined, nowMs = Date.now()): InvitationRecord[] =>
  Object.entries(record?.invitations ?? {})
    .filter(([key]) => record?.used_invitations?.[key] === undefined)
    .map(([, invitation]) => invitation)
    .filter(({ state, not_after_ms: endMs }) => state !== 'cancelled' && nowMs <= endMs);
