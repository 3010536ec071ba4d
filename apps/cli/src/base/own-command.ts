import { getInstalledCommand } from '@secagg/host/installed-command';
import { type Environment } from '@secagg/host/settings/read-settings';

/** Root sets this variable for a command that it runs as another user, if the user's next commands need `sudo`. */
export const SUDO_VARIABLE = 'RUN_THROUGH_SUDO';

export const isRunThroughSudo = ({ SUDO_COMMAND: command = '' }: Environment): boolean =>
  /^\S*\/secagg( |$)/.test(command);

/**
 * Returns the command with which the user runs the CLI, because only a global installation puts it on the PATH. It is
 * valid only in the current shell, so text for a file or for another machine must use plain `secagg`.
 */
export function getExecutable(needsSudo = false): string {
  if (needsSudo || process.env[SUDO_VARIABLE]) return 'sudo secagg';
  return process.env.npm_lifecycle_event === 'secagg' ? 'npm run --silent secagg --' : getInstalledCommand();
}
