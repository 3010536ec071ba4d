/**
 * Configures a node that has not joined a fleet.
 *
 * The setting `standalone` is explicit, so that a forgotten `coordinatorUrl` remains an error.
 */
import { type ComparisonOptions, setUpComparisons } from './compare/node-set-up';
import {
  isNodeRunning,
  NEW_NODE_SETTINGS,
  readLocalSetUp,
  readNodeSettings,
  STANDALONE_PARTY,
  writeNodeSettings,
} from '../node/node-directory';
import { partyKey } from '../node/party-key';
import { ignoreSecretsInGit } from '../base/files';
import { CommandError } from '../base/output';
import { type NodeChanges } from '../base/configuration-types';

export async function setUpStandalone(
  directory: string,
  port: number | undefined,
  comparisons: ComparisonOptions,
): Promise<{ isNew: boolean }> {
  const before = readNodeSettings(directory);
  // Other commands find a running node by the port in its configuration.
  if (before && port !== undefined && port !== Number(before.port) && isNodeRunning(readLocalSetUp(directory)))
    throw new CommandError(
      `the node in ${directory} is already running; stop it to change its port, or pass --dir to set up another node`,
    );
  if (before && Object.keys(comparisons).length > 0 && isNodeRunning(readLocalSetUp(directory)))
    throw new CommandError(`the node in ${directory} is already running; stop it to change its comparisons`);
  const changes = {
    ...setUpComparisons(directory, comparisons, before ?? {}),
    ...(port !== undefined && ({ port } satisfies NodeChanges)),
  };
  if (!before) {
    ignoreSecretsInGit(directory);
    await partyKey(directory, STANDALONE_PARTY);
  }
  const settings = before ?? ({ id: STANDALONE_PARTY, standalone: true, ...NEW_NODE_SETTINGS } satisfies NodeChanges);
  if (!before || Object.keys(changes).length > 0) writeNodeSettings(directory, { ...settings, ...changes });
  return { isNew: !before };
}
