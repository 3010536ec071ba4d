/** Keeps a new node's monitor port from showing results that only the fleet's members may read. */
import { join } from 'node:path';
import { type FleetView } from '@secagg/protocol/internal';
import { isWritten, writeSecret } from '../base/files';
import { type NodeSettings } from '../node/node-directory';
import { generateToken } from '../node/node-token';
import { type NodeChanges } from '../base/configuration-types';

/** The extension makes Git ignore the file. */
const TOKEN_FILE = 'monitor.key';

export const chooseMonitorToken = ({ policy }: FleetView, settings: NodeSettings | undefined): NodeChanges =>
  policy.readers === 'members' && settings?.monitorTokenFile === undefined ? { monitorTokenFile: TOKEN_FILE } : {};

/** Generates the token, unless it exists or the owner has chosen another file. */
export function createMonitorToken(directory: string, { monitorTokenFile }: NodeSettings): void {
  const path = join(directory, TOKEN_FILE);
  if (monitorTokenFile === TOKEN_FILE && !isWritten(path)) writeSecret(path, generateToken());
}
