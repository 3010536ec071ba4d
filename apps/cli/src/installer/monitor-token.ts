/** Provides the tokens that the units name, with which Prometheus reads the metrics. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { isWritten, readBytes } from '../base/files';
import { generateToken } from '../node/node-token';
import { findUnitUser, inspectDirectory } from './accounts';
import { MONITOR_TOKENS, type Role } from '../system/layout';
import { type Plan } from './plan';
import { findId } from '../system/machine';

/** The maintainer has no metrics. */
type MonitoredRole = Role<keyof typeof MONITOR_TOKENS>;

export const locateNodeToken = (directory: string): string => join(directory, 'monitor.key');

const readToken = (file: string): Uint8Array | undefined => (isWritten(file) ? readBytes(file) : undefined);

export const readMonitorToken = ({ machine }: Plan, { name }: MonitoredRole): Uint8Array | undefined =>
  readToken(machine.at(MONITOR_TOKENS[name]));

/** Retains an existing token. Otherwise, a node adopts the one that `join` has created. Returns the token. */
export function planMonitorToken(plan: Plan, role: MonitoredRole): Uint8Array {
  const planned = plan.monitorTokens.get(role.name);
  if (planned) return planned;
  const existing = readMonitorToken(plan, role);
  if (!existing) return planNewToken(plan, role, role.name === 'node' ? findJoinedToken(plan, role) : undefined);
  reportToken(plan, role);
  planAccess(plan, role);
  return existing;
}

const findJoinedToken = ({ machine }: Plan, role: Role): Uint8Array | undefined =>
  inspectDirectory(machine, role, (directory) => readToken(locateNodeToken(directory)));

/** Replaces any existing token. Returns the token. */
export function planNewToken(plan: Plan, role: MonitoredRole, token: Uint8Array = generateToken()): Uint8Array {
  const [path, user] = [MONITOR_TOKENS[role.name], findUnitUser(plan.machine, role)];
  plan.write(path, token, 0o600, role.user);
  if (user !== role.user) plan.run('chown', user, path);
  plan.monitorTokens.set(role.name, token);
  reportToken(plan, role);
  return token;
}

function reportToken(plan: Plan, { name }: MonitoredRole): void {
  plan.paths[name === 'node' ? 'monitor_token' : 'coordinator_monitor_token'] = MONITOR_TOKENS[name];
}

/** A token that root has created by hand may have the wrong owner or mode. Access through a group is deliberate. */
function planAccess(plan: Plan, role: MonitoredRole): void {
  const { machine } = plan;
  const [path, user] = [MONITOR_TOKENS[role.name], findUnitUser(machine, role)];
  const { uid, gid, mode } = statSync(machine.at(path));
  const isReadable = uid === findId(machine, 'passwd', user) || gid === findId(machine, 'group', role.user);
  if (isReadable && (mode & 0o007) === 0) return;
  plan.run('chmod', '600', path);
  plan.run('chown', `${user}:${role.user}`, path);
}
