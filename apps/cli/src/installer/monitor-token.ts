/** Provides the token that the units name, with which a remote Prometheus reads results. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { isWritten, readBytes } from '../base/files';
import { generateToken } from '../node/node-token';
import { inspectDirectory } from './accounts';
import { MONITOR_TOKEN, ROLES } from '../system/layout';
import { type Plan } from './plan';
import { findAccount } from '../system/machine';

const { user: USER } = ROLES.node;

export const locateNodeToken = (directory: string): string => join(directory, 'monitor.key');

/**
 * Retains an existing token, or else adopts the one that `join` has created. Returns the token.
 * @param offered a token from the operator's files
 */
export function planMonitorToken(plan: Plan, offered?: Uint8Array): Uint8Array {
  const { machine } = plan;
  const file = machine.at(MONITOR_TOKEN);
  plan.paths.monitor_token = MONITOR_TOKEN;
  if (isWritten(file)) {
    planAccess(plan);
    return readBytes(file);
  }
  const ofNode = inspectDirectory(machine, ROLES.node, (directory) =>
    isWritten(locateNodeToken(directory)) ? readBytes(locateNodeToken(directory)) : undefined,
  );
  const token = offered ?? ofNode ?? generateToken();
  plan.write(MONITOR_TOKEN, token, 0o600, USER);
  return token;
}

/** A token that root has created by hand may have the wrong owner or mode. Access through a group is deliberate. */
function planAccess(plan: Plan): void {
  const { uid, gid, mode } = statSync(plan.machine.at(MONITOR_TOKEN));
  const account = findAccount(plan.machine, USER);
  if ((uid === account?.uid || gid === account?.gid) && (mode & 0o007) === 0) return;
  plan.run('chmod', '600', MONITOR_TOKEN);
  plan.run('chown', `${USER}:${USER}`, MONITOR_TOKEN);
}
