/** The commands with which a member's owner opts in to shared comparisons, or out of them. */
import { parseWatchKeys } from '@secagg/schema/internal';
import { command } from '../command';
import { modelList } from '../compare/options';
import {
  getConfigPath,
  type NodeSettings,
  readLocalSetUp,
  readNodeSettings,
  STANDALONE_DIRECTORY,
  writeNodeSettings,
} from '../node/node-directory';
import { withFileLock } from '../files';
import { CommandError } from '../output';
import { parseText } from '../parse';
import { withCoordinator } from '../services';
import { describeSharing } from '../joining/describe-sharing';
import { addSharingOptions, planOptIn } from '../joining/opt-in';

const directoryOption = ['--dir <directory>', "the node's directory", parseText, STANDALONE_DIRECTORY] as const;
const RESTART = 'restart the router-node; until then, it uses its previous settings';

export const watchCommand = () =>
  addSharingOptions(
    command('watch', 'let your node compare models for its fleet, at your cost')
      .argument('<models...>', 'the watched models that may receive your prompts')
      .option(...directoryOption),
  ).action(async (models, { dir: directory, ...options }) => {
    requireSettings(directory);
    const { coordinatorUrl: url, cluster } = readLocalSetUp(directory);
    if (url === undefined || cluster === undefined)
      throw new CommandError(`the node in ${directory} is not in a fleet; run secagg join with --watch`);
    const fleet = parseWatchKeys(
      (await withCoordinator(url, { node: directory }, (client) => client.catalogue(cluster)))?.keys ?? [],
    );
    const warnings = await withFileLock(directory, () => {
      const optIn = planOptIn(directory, { ...options, watch: modelList(models.join()) }, fleet);
      writeNodeSettings(directory, { ...requireSettings(directory), ...optIn?.save() });
      return optIn?.warnings ?? [];
    });
    return {
      config: getConfigPath(directory),
      ...(await describeSharing(directory, fleet)),
      next: RESTART,
      ...(warnings.length > 0 && { warnings }),
    };
  });

export const unwatchCommand = () =>
  command('unwatch', "stop your node's comparisons for its fleet")
    .option(...directoryOption)
    .action(async ({ dir: directory }) => {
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
    });

function requireSettings(directory: string): NodeSettings {
  const settings = readNodeSettings(directory);
  if (!settings)
    throw new CommandError(`${getConfigPath(directory)} does not exist; pass the node's directory with --dir`);
  return settings;
}
