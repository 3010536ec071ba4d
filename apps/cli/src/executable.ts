import { getInstalledCommand } from '@secagg/host';
import { getWorkerContext } from './installed/target';

/**
 * Returns the command with which the user runs the CLI, because only a global installation puts it on the PATH. It is
 * valid only in the current shell, so text for a file or for another machine must use plain `secagg`.
 */
export function getExecutable(): string {
  if (getWorkerContext()?.usesSudo) return 'sudo secagg';
  return process.env.npm_lifecycle_event === 'secagg' ? 'npm run --silent secagg --' : getInstalledCommand();
}
