/** The commands with which a member's owner opts in to shared comparisons, or out of them. */
import { command } from '../command';
import { STANDALONE_DIRECTORY } from '../../node/node-directory';
import { addSharingOptions } from '../../features/sharing/opt-in';
import { startWatching, stopWatching } from '../../features/sharing/watch-settings';
import { FEATURE_FORMS } from './forms';
import { placePath } from '../../base/parameter-roles';
import { type Scope } from '../../target/scope';

const directoryOption = ['--dir <directory>', "the node's directory", placePath, STANDALONE_DIRECTORY] as const;

const NODE_SETTINGS: Scope = { installed: ['node'], sources: [] };

export const watchCommand = () =>
  addSharingOptions(
    command('watch', 'let your node compare models for its fleet, at your cost', FEATURE_FORMS.watch, NODE_SETTINGS)
      .argument('<models...>', 'the watched models that may receive your prompts')
      .option(...directoryOption),
  ).action((models, { dir: directory, ...options }) => startWatching(directory, models, options));

export const unwatchCommand = () =>
  command('unwatch', "stop your node's comparisons for its fleet", FEATURE_FORMS.unwatch, NODE_SETTINGS)
    .option(...directoryOption)
    .action(({ dir: directory }) => stopWatching(directory));
