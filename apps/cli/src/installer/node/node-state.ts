/** Reads what the node's directory already has, and selects the invitation that fits it. */
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { basename, join } from 'node:path';
import { sameDocument } from '@secagg/protocol/internal/core/wire/documents';
import { invitationMessage, type InvitationToken } from '@secagg/schema/internal/messages/fleet';
import { readAuthorityKey } from '../../fleet-directory/fleet-directory';
import { getInvitedId, INVITATION_FILE, readInvitationFile } from '../../invitation-format/invitation-file';
import { parseAnyInvitation } from '../../invitation-format/short-invitation';
import { listInvitees, readMemberId, readUsedInvitation } from '../../joining/join-source';
import { type PendingJoin, readPendingJoin } from '../../joining/pending-join';
import { type NodeSettings, readNodeSettings } from '../../node/node-directory';
import { CommandError } from '../../base/output';
import { inspectDirectory } from '../accounts';
import { ROLES } from '../../system/layout';
import { type Machine } from '../../system/machine';

export interface NodeState {
  /** The node's name, if it has joined a fleet. */
  readonly id?: string;
  readonly settings?: NodeSettings;
  readonly authority?: Uint8Array;
  readonly usedInvitation?: InvitationToken['invitation'];
  readonly pending?: PendingJoin;
}

export const REPLACE_NODE = `to replace that node, run secagg service remove node, and move ${ROLES.node.directory} away`;

export const readNodeState = (machine: Machine): NodeState =>
  inspectDirectory(machine, ROLES.node, (directory) => {
    const id = readMemberId(directory);
    const authorityFile = join(directory, 'authority.pub');
    return {
      id,
      settings: readNodeSettings(directory),
      authority: existsSync(authorityFile) ? readAuthorityKey(authorityFile) : undefined,
      usedInvitation: readUsedInvitation(directory),
      pending: id === undefined ? readPendingJoin(directory) : undefined,
    };
  });

export const isUsed = ({ usedInvitation }: NodeState, { invitation }: InvitationToken): boolean =>
  usedInvitation !== undefined && sameDocument(usedInvitation, invitation);

/** @param id the name of the node that has joined, or else the value of SECAGG_ID */
export function selectInvitation(file: string, id: string | undefined): InvitationToken {
  if (!existsSync(file)) throw new CommandError(`the invitation file ${file} does not exist`);
  const tokens = readInvitationFile(file);
  if (tokens.size === 0) throw new CommandError(`${file} contains no invitation`);
  // A shared file can also have a single line, for another node.
  if (tokens.size === 1 && !basename(file).startsWith(basename(INVITATION_FILE, '.txt')))
    return [...tokens.values()][0];
  const host = hostname().toLowerCase();
  const token = id ? tokens.get(id) : (tokens.get(host) ?? tokens.get(host.split('.')[0]));
  if (token) return token;
  throw new CommandError(
    `${file} has no invitation for ${id || host}${listInvitees(tokens)}; pass this node's own file, or set SECAGG_ID to the name of a new node`,
  );
}

/**
 * Rejects a command for a second node, whose options would otherwise apply to the first.
 * @param chosen the value of SECAGG_ID in the operator's shell
 */
export function checkChosenName({ id, pending }: NodeState, chosen: string | undefined): void {
  const installed = id ?? (pending && getInvitedId(parseAnyInvitation(pending.invitation)));
  if (chosen?.trim() && installed !== undefined && chosen.trim() !== installed)
    throw new CommandError(
      `SECAGG_ID is ${chosen.trim()}, but this machine has the node ${installed}, and the service runs only one; to ` +
        `change ${installed}, unset SECAGG_ID; ${REPLACE_NODE}`,
    );
}

/**
 * Makes the checks that need no coordinator.
 * @param chosen the value of SECAGG_ID in the operator's shell
 */
export function checkInvitation(state: NodeState, token: InvitationToken, chosen: string | undefined): void {
  const id = getInvitedId(token);
  if (state.id !== undefined && state.id !== id)
    throw new CommandError(`the invitation is for ${id}, but this machine has the node ${state.id}; ${REPLACE_NODE}`);
  if (chosen?.trim() && chosen.trim() !== id)
    throw new CommandError(
      `the invitation is for ${id}, but SECAGG_ID is ${chosen.trim()}; pass that node's file, or unset SECAGG_ID`,
    );
  const { not_after_ms: expiresAtMs } = invitationMessage.decode(token.invitation.body);
  if (!isUsed(state, token) && expiresAtMs < Date.now())
    throw new CommandError(
      `the invitation expired at ${new Date(expiresAtMs).toISOString()}; ask the fleet's operator to run secagg routers invite ${id} --preapprove`,
    );
}
