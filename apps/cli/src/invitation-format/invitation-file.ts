/** A file with one invitation per line, from which every node of a fleet selects its own. */
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { invitationText } from '@secagg/protocol/internal/core/fleet/enrolment';
import { invitationMessage, type InvitationToken } from '@secagg/schema/internal/messages/fleet';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { decodeAsciiBlocks, readBytes, replaceSecret } from '../base/files';
import { CommandError } from '../base/output';
import { parseAnyInvitation } from './short-invitation';

export const INVITATION_FILE = 'invitations.txt';
/** With several owners, this directory has one file for each node instead. */
export const INVITATION_DIRECTORY = 'invitations';
/** These two limits bound the search for the end of a corrupted invitation. A real one has about 600 characters. */
const MAX_INVITATION_LENGTH = 4096;
const MAX_WRAPPED_LINES = 200;
/** Matches the start of an invitation, but not a host or file name with the same prefix. */
const START = /(?<![\w@/.-])secagg[12]-/g;
const CORRUPTED = 'the invitation is corrupted; check that you copied all of it';

export const locateOwnInvitation = (fleetPath: string, id: string): string =>
  join(fleetPath, INVITATION_DIRECTORY, `${id}.txt`);

export const getInvitedId = ({ invitation }: InvitationToken): string => invitationMessage.decode(invitation.body).id;

/**
 * Returns the invitations by name. Blank lines and comments are skipped, and a later line replaces an earlier one for
 * the same name.
 * @throws CommandError with the number of an invalid line, but never its text
 */
export function readInvitationFile(path: string): Map<string, InvitationToken> {
  if (statSync(path).isDirectory())
    throw new CommandError(`${path} is a directory; pass the node's own file in it, NAME.txt`);
  return parseInvitations(readBytes(path), path);
}

/**
 * Parses the content of an invitation file. An invitation may be wrapped over several lines, and surrounded by other
 * text, such as the command that `secagg routers invite` printed.
 * @param source names the input in error messages
 * @throws CommandError with the number of an invalid line, but never its text
 */
export function parseInvitations(bytes: Uint8Array, source: string): Map<string, InvitationToken> {
  const lines = decodeAsciiBlocks(bytes, source).split(/\r\n|[\r\n]/);
  const tokens = new Map<string, InvitationToken>();
  const fail = (index: number, problem: string) => new CommandError(`${source}, line ${index + 1}: ${problem}`);
  let firstOtherLine: number | undefined;
  for (let index = 0; index < lines.length; index++) {
    if (/^\s*(#|$)/.test(lines[index])) continue;
    // A line break can fall inside the prefix.
    const extended = lines[index].trimEnd() + (lines[index + 1] ?? '').trimStart().slice(0, 'secagg2'.length);
    const starts = [...extended.matchAll(START)].map((match) => match.index);
    if (starts.length === 0) {
      if (isDamaged(lines[index])) throw fail(index, CORRUPTED);
      firstOtherLine ??= index;
    }
    const line = index;
    for (const start of starts) {
      const found = readWrapped([lines[line].slice(start), ...lines.slice(line + 1, line + MAX_WRAPPED_LINES)]);
      if (!found) throw fail(line, CORRUPTED);
      tokens.set(getInvitedId(found.token), found.token);
      index = line + found.extraLines;
    }
  }
  if (tokens.size === 0 && firstOtherLine !== undefined)
    throw fail(firstOtherLine, 'found no invitation; it must start with secagg2- or secagg1-');
  return tokens;
}

/** Detects a line that is the start of a prefix, or the rest of an invitation that has lost its prefix. */
const isDamaged = (line: string): boolean =>
  ['secagg1', 'secagg2'].some((prefix) => prefix.startsWith(line.trim())) || /(?<![\w-])[\w-]{200}/.test(line);

/** Joins the words from the start of an invitation until they parse. The encoding is invalid if it is any shorter. */
function readWrapped(lines: readonly string[]): { token: InvitationToken; extraLines: number } | undefined {
  let text = '';
  for (const [extraLines, line] of lines.entries()) {
    for (const [word] of line.matchAll(/[\w-]+/g)) {
      text += word;
      if (text.length > MAX_INVITATION_LENGTH) return undefined;
      const token = unlessRefused(() => parseAnyInvitation(text));
      if (token) return { token, extraLines };
    }
  }
  return undefined;
}

/** Adds the invitations, and removes any earlier ones for the same names. */
export function updateInvitationFile(path: string, added: readonly InvitationToken[]): void {
  const tokens = existsSync(path) ? readInvitationFile(path) : new Map<string, InvitationToken>();
  for (const token of added) tokens.set(getInvitedId(token), token);
  replaceSecret(path, Buffer.from([...tokens.values()].map((token) => `${invitationText(token)}\n`).join('')));
}
