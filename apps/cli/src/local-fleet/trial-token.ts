/**
 * Gives the nodes of a local fleet one token, so that one loop can report to all of them. Each node has a copy, and is
 * thus set up like any other node.
 */
import { join } from 'node:path';
import { isWritten, readBytes, replaceSecret } from '../base/files';
import { type FleetDirectory } from '../fleet-directory/fleet-directory';
import { readNodeSettings, writeNodeSettings } from '../node/node-directory';
import { createToken, TOKEN_FILE } from '../node/node-token';

/**
 * Call this before a node joins or starts. It retains a token that the user has set up.
 * @returns true if the node has had no token until now
 */
export function shareTrialToken(fleet: FleetDirectory, id: string): boolean {
  createToken(fleet.path);
  const directory = fleet.at('nodes', id);
  const copy = join(directory, TOKEN_FILE);
  const settings = readNodeSettings(directory);
  const isOpen = settings !== undefined && settings.token === undefined && settings.tokenFile === undefined;
  if (isOpen || !isWritten(copy)) replaceSecret(copy, readBytes(fleet.at(TOKEN_FILE)));
  if (isOpen) writeNodeSettings(directory, { ...settings, tokenFile: TOKEN_FILE });
  return isOpen;
}
