/** Enables or disables shared comparisons in a member's configuration. */
import { parseWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { parseNameArguments } from '../../base/parse';
import {
  getConfigPath,
  type NodeSettings,
  readLocalSetUp,
  readNodeSettings,
  writeNodeSettings,
} from '../../node/node-directory';
import { withFileLock } from '../../base/files';
import { CommandError } from '../../base/output';
import { withCoordinator } from '../../requests/clients';
import { describeSharing } from './describe-sharing';
import { planOptIn } from './opt-in';

export interface WatchChange {
  readonly config: string;
  readonly comparisons?: string | readonly string[];
  readonly litellm?: readonly string[];
  /** Absent if nothing was changed. */
  readonly next?: string;
  readonly warnings?: readonly string[];
}

const RESTART = 'restart the router-node; until then, it uses its previous settings';

function requireSettings(directory: string): NodeSettings {
  const settings = readNodeSettings(directory);
  if (!settings)
    throw new CommandError(`${getConfigPath(directory)} does not exist; pass the node's directory with --dir`);
  return settings;
}

export async function startWatching(
  directory: string,
  models: readonly string[],
  options: Parameters<typeof planOptIn>[1],
): Promise<WatchChange> {
  requireSettings(directory);
  const { coordinatorUrl: url, cluster } = readLocalSetUp(directory);
  if (url === undefined || cluster === undefined)
    throw new CommandError(`the node in ${directory} is not in a fleet; run secagg join with --watch`);
  const fleet = parseWatchKeys(
    (await withCoordinator(url, { node: directory }, (client) => client.catalogue(cluster)))?.keys ?? [],
  );
  const warnings = await withFileLock(directory, () => {
    const optIn = planOptIn(directory, { ...options, watch: parseNameArguments(models) }, fleet);
    writeNodeSettings(directory, { ...requireSettings(directory), ...optIn?.save() });
    return optIn?.warnings ?? [];
  });
  return {
    config: getConfigPath(directory),
    ...(await describeSharing(directory, fleet)),
    next: RESTART,
    ...(warnings.length > 0 && { warnings }),
  };
}

export async function stopWatching(directory: string): Promise<WatchChange> {
  if (requireSettings(directory).shareModels === undefined)
    return {
      config: getConfigPath(directory),
      comparisons: "not enabled in this file; check SECAGG_SHARE_MODELS in the node's environment",
    };
  await withFileLock(directory, () => {
    const { shareModels: _models, compareTraffic, ...settings } = requireSettings(directory);
    writeNodeSettings(directory, settings.compareCandidates ? { ...settings, compareTraffic } : settings);
  });
  return { config: getConfigPath(directory), comparisons: 'off', next: RESTART };
}
