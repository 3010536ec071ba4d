/** Prints and saves the lines that connect a gateway that only contributes. */
import { join } from 'node:path';
import {
  buildGatewayLines,
  type GatewayAccess,
  type GatewayLines,
  listGatewaySteps,
  usesGatewayLines,
} from '@secagg/host/gateway-lines';
import { readLimitedFile } from '@secagg/host/limited-read';
import { detectShell } from '@secagg/host/shell-quote';
import { type ClusterPolicy } from '@secagg/schema';
import { replaceFile } from '../base/files';
import { readEffectiveSettings } from '../node/effective-settings';
import { findTokenFile, locateToken } from '../node/local-set-up';
import { NEW_NODE_SETTINGS, type NodeSettings } from '../node/node-directory';

/** Returns undefined if the fleet needs more than these lines: exact names, or precomputed signals. */
export const listGatewayLines = (
  layout: ClusterPolicy['layout'],
  settings: NodeSettings,
  directory: string = '.',
): GatewayLines | undefined =>
  usesGatewayLines(layout) ? buildGatewayLines(readAccess(directory, settings), getDirectoryComment()) : undefined;

/** `cmd` has no comments at the end of a line. */
const getDirectoryComment = (): string => (detectShell() === 'cmd' ? '' : ' # in the directory of config.yaml');

function readAccess(directory: string, settings: NodeSettings): GatewayAccess {
  const { host = '127.0.0.1', port, allowedHosts, ...token } = readEffectiveSettings(settings, directory);
  // Port 0 selects a random port, which no line can state.
  return {
    host,
    port: port || Number(settings.port ?? NEW_NODE_SETTINGS.port),
    allowedHosts,
    tokenFile: findTokenFile(token),
    tokenPlace: locateToken(token),
  };
}

export const locateGatewayLines = (directory: string): string => join(directory, 'gateway.txt');

/** The file has no comments, because an interactive zsh would pass them as arguments. */
function formatGatewayFile(directory: string, settings: NodeSettings): Buffer {
  const lines = buildGatewayLines(readAccess(directory, settings));
  const blocks = listGatewaySteps(lines).map(({ heading, commands }) =>
    [heading, ...commands.map((line) => `  ${line}`)].join('\n'),
  );
  return Buffer.from(`${[...(lines.notes ?? []), ...blocks].join('\n\n')}\n`);
}

/** Rewrites an existing file if the settings have changed its lines. */
export function updateGatewayLines(directory: string, settings: NodeSettings): void {
  const file = locateGatewayLines(directory);
  const content = formatGatewayFile(directory, settings);
  try {
    if (!content.equals(readLimitedFile(file))) replaceFile(file, content);
  } catch (error) {
    // The file is only documentation, so a member must also start if the file is missing or the disk is full.
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
  }
}

/** Saves and returns the lines, if they apply to the fleet. */
export function recordGatewayLines(
  directory: string,
  layout: ClusterPolicy['layout'],
  settings: NodeSettings,
): GatewayLines | undefined {
  const lines = listGatewayLines(layout, settings, directory);
  if (lines) replaceFile(locateGatewayLines(directory), formatGatewayFile(directory, settings));
  return lines;
}
