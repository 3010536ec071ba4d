/** Determines which node `secagg join` is for, and finds its invitation and its directory. */
import { existsSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { readLimitedFile, readLimitedInput } from '@secagg/host/limited-read';
import { expandHome } from '@secagg/host/settings/text-value';
import { sameDocument } from '@secagg/protocol/internal/core/wire/documents';
import { enrolmentRequestMessage, type InvitationToken } from '@secagg/schema/internal/messages/fleet';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { formatShortList } from '@secagg/schema/internal/short-list';
import { INVITATION_FROM_NODE } from '../base/executables';
import { CommandError, UsageError } from '../base/output';
import { readSecretVariables } from '../base/secret-variables';
import {
  getInvitedId,
  INVITATION_FILE,
  parseInvitations,
  readInvitationFile,
} from '../invitation-format/invitation-file';
import { isStandalone, readNodeSettings } from '../node/node-directory';
import { parseAnyInvitation } from '../invitation-format/short-invitation';
import { chooseDirectory, type NodeLocation } from '../target/local-service';

const MAX_NAMES_SHOWN = 10;

interface Location extends NodeLocation {
  /** The name that SECAGG_ID selects. */
  readonly id?: string;
}

/**
 * `joined` is the directory of a node that has already joined. Such a node needs no invitation. `isStored` marks
 * an invitation that is still there at every restart.
 */
export type JoinSource = { readonly isStored?: true } & (
  | { readonly token: InvitationToken; readonly joined?: string }
  | { readonly token?: undefined; readonly joined: string }
);

/** @param argument an invitation, `-` for standard input, or `@FILE` */
export async function findJoinSource(
  argument: string,
  location: Location,
  warn: (text: string) => void,
): Promise<JoinSource> {
  if (argument === '@') throw new UsageError('@ must be followed by the path of an invitation file');
  if (argument === INVITATION_FROM_NODE) return { ...findInVariable(location, warn), isStored: true };
  if (argument.startsWith('@')) return { ...findInFile(expandHome(argument.slice(1)), location, warn), isStored: true };
  const token = argument === '-' ? await readStandardInput() : parseAnyInvitation(argument);
  const directory = chooseDirectory(getInvitedId(token), location);
  return { token, ...(readMemberId(directory) && hasUsed(directory, token) && { joined: directory }) };
}

async function readStandardInput(): Promise<InvitationToken> {
  const tokens = [...parseInvitations(await readLimitedInput(), 'standard input').values()];
  if (tokens.length === 1) return tokens[0];
  throw new CommandError(
    `expected one invitation on standard input, got ${tokens.length}; pass a shared file as @FILE`,
  );
}

/** A member starts with any value of the variable, and uses only an invitation for its own name. */
function findInVariable({ dir = '.' }: Location, warn: (text: string) => void): JoinSource {
  const directory = resolve(dir);
  const text = readSecretVariables().SECAGG_INVITATION;
  const id = readMemberId(directory);
  if (id !== undefined && text === undefined) return { joined: directory };
  try {
    const tokens = [...parseInvitations(Buffer.from(text ?? ''), 'SECAGG_INVITATION').values()];
    if (tokens.length !== 1)
      throw new CommandError(`expected one invitation in SECAGG_INVITATION, got ${tokens.length}`);
    const [token] = tokens;
    if (id === undefined) return { token };
    if (getInvitedId(token) !== id) throw new CommandError(`it is for ${getInvitedId(token)}`);
    return { token, joined: directory };
  } catch (error) {
    if (id === undefined || !(error instanceof CommandError)) throw error;
    warn(`ignoring SECAGG_INVITATION, because ${id} has already joined: ${error.message}`);
    return { joined: directory };
  }
}

function findInFile(file: string, location: Location, warn: (text: string) => void): JoinSource {
  const names = listPossibleNames(location, file);
  for (const joined of names.map((name) => chooseDirectory(name, location))) {
    const id = readMemberId(joined);
    if (id === undefined) continue;
    try {
      const token = existsSync(file) ? readInvitationFile(file).get(id) : undefined;
      return token ? { token, joined } : { joined };
    } catch (error) {
      warn(`ignoring the invitation file, because ${id} has already joined: ${(error as Error).message}`);
      return { joined };
    }
  }
  const tokens = readInvitationFile(file);
  const token = names.map((name) => tokens.get(name)).find((found) => found !== undefined);
  if (token) return { token };
  // A browser or a mail program may have renamed a node's own file. A shared file can also have a single line.
  if (tokens.size === 1 && !location.id && !basename(file).startsWith(basename(INVITATION_FILE, '.txt'))) {
    const [[id, only]] = tokens;
    const directory = chooseDirectory(id, location);
    return { token: only, ...(readMemberId(directory) === id && { joined: directory }) };
  }
  throw new CommandError(
    `${file} has ${names.map((name) => `no invitation for ${name}`).join(' and ')}${listInvitees(tokens)}; set ` +
      "SECAGG_ID to this node's name, or ask the fleet's operator to run secagg routers invite NAME --preapprove",
  );
}

export function listInvitees(tokens: ReadonlyMap<string, InvitationToken>): string {
  if (tokens.size === 0) return '';
  return `, only for ${formatShortList([...tokens.keys()], MAX_NAMES_SHOWN)}`;
}

function isOwnInvitation(file: string, name: string, location: Location): boolean {
  try {
    // Reading a pipe here would consume it.
    if (!statSync(file).isFile()) return false;
    const tokens = readInvitationFile(file);
    return tokens.size === 1 && tokens.has(name);
  } catch {
    // A node that has joined needs no file. For a new node, the caller reports the error.
    return readMemberId(chooseDirectory(name, location)) === name;
  }
}

function listPossibleNames(location: Location, file: string): string[] {
  const { dir, id } = location;
  if (id) return [id];
  // With several owners, each node receives the file NAME.txt.
  const own = basename(file, '.txt');
  if (isOwnInvitation(file, own, location)) return [own];
  const host = hostname().toLowerCase();
  return [...new Set([...(dir === undefined ? [] : [basename(resolve(dir))]), host, host.split('.')[0]])];
}

/** Returns the name of the node in a directory, if it has joined a fleet. */
export function readMemberId(directory: string): string | undefined {
  const settings = readNodeSettings(directory);
  return typeof settings?.id === 'string' && !isStandalone(settings) ? settings.id : undefined;
}

/** Returns the invitation with which the node's stored certificate request was made. */
export function readUsedInvitation(directory: string): InvitationToken['invitation'] | undefined {
  const path = join(directory, 'enrolment.cbor');
  if (!existsSync(path)) return undefined;
  return unlessRefused(() => enrolmentRequestMessage.decode(new Uint8Array(readLimitedFile(path))))?.invitation;
}

/** Returns true if the node's stored certificate request was made with this invitation. */
export function hasUsed(directory: string, { invitation }: InvitationToken): boolean {
  const used = readUsedInvitation(directory);
  return used !== undefined && sameDocument(used, invitation);
}
