/** Adapts advice to a machine on which systemd runs the services. */
import { existsSync, realpathSync } from 'node:fs';
import { type Remedy } from '@secagg/conditions';
import { PREFIX } from '../installer/layout';
import { getWorkerContext } from './target';

/** Maps the commands that run a service in a terminal to those that install and start it. */
const SERVICE_COMMANDS: Readonly<Record<string, readonly string[] | undefined>> = {
  'join URL @FILE --start': ['service', 'install', 'node', 'URL', '@FILE'],
  'fleet maintain': ['service', 'install', 'maintainer'],
};

/** Returns the unit of the installed service on which the command works, however it was selected. */
export const getInstalledUnit = (): string | undefined => getWorkerContext()?.unit;

/** Returns true if `secagg service install` would accept this package and this machine. */
export const canInstallServices = (): boolean =>
  existsSync('/run/systemd/system') &&
  existsSync(PREFIX) &&
  realpathSync(process.argv[1]).startsWith(`${realpathSync(PREFIX)}/`);

export function adaptRemedy(remedy: Remedy): Remedy {
  const command = getInstalledUnit() && remedy.command && SERVICE_COMMANDS[remedy.command.join(' ')];
  return command ? { ...remedy, command } : remedy;
}
