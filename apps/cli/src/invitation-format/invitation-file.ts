/** A file with one invitation per line, from which every node of a fleet selects its own. */
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { invitationText } from '@secagg/protocol';
import { invitationMessage, type InvitationToken, SecaggError } from '@secagg/schema';
import { readText, replaceSecret } from '../files';
import { CommandError } from '../output';
import { parseAnyInvitation } from './short-invitation';

export const INVITATION_FILE = 'invitations.txt';
/** With several owners, this directory has one file for each node instead. */
export const INVITATION_DIRECTORY = 'invitations';
/** Enough for more than 20,000 invitations. */
const MAX_BYTES = 16 * 2 ** 20;

export const locateOwnInvitation = (fleetPath: string, id: string): string =>
  join(fleetPath, INVITATION_DIRECTORY, `${id}.txt`);

export const getInvitedId = ({ invitation }: InvitationToken): string => invitationMessage.decode(invitation.body).id;

/**
 * Returns the invitations by name. Blank lines and comments are skipped, and a later line replaces an earlier one for
 * the same name.
 * @throws CommandError with the number of an invalid line, but never its text
 */
export function readInvitationFile(path: string): Map<string, InvitationToken> {
  const stats = statSync(path);
  if (stats.isDirectory()) throw new CommandError(`${path} is a directory; pass the node's own file in it, NAME.txt`);
  const { size } = stats;
  if (size > MAX_BYTES)
    throw new CommandError(`${path} is too large for an invitation file: ${size} bytes (limit: ${MAX_BYTES})`);
  const tokens = new Map<string, InvitationToken>();
  const lines = readText(path).split(/\r\n|[\r\n]/);
  for (const [index, line] of lines.entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    try {
      const token = parseAnyInvitation(line);
      tokens.set(getInvitedId(token), token);
    } catch (error) {
      throw error instanceof SecaggError ? new CommandError(`${path}, line ${index + 1}: ${error.message}`) : error;
    }
  }
  return tokens;
}

/** Adds the invitations, and removes any earlier ones for the same names. */
export function updateInvitationFile(path: string, added: readonly InvitationToken[]): void {
  const tokens = existsSync(path) ? readInvitationFile(path) : new Map<string, InvitationToken>();
  for (const token of added) tokens.set(getInvitedId(token), token);
  replaceSecret(path, Buffer.from([...tokens.values()].map((token) => `${invitationText(token)}\n`).join('')));
}
