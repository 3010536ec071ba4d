import { existsSync } from 'node:fs';
import { wipe } from '@secagg/crypto';
import { CommandError } from '../base/output';
import { type FleetDirectory } from './fleet-directory';

/** Throws if the directory cannot sign. Commands check this before they start, because retrying would not help. */
export function checkAuthority(directory: FleetDirectory): void {
  const { fleet } = directory.record();
  if (!existsSync(directory.at('authority.key')))
    throw new CommandError(`${directory.path} has no authority.key; maintain ${fleet} in the directory that has it`);
  wipe(directory.authority().secretKey);
}
