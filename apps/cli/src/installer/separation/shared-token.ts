/** Gives the coordinator its own monitor token, in place of the file that it has shared with the node. */
import { basename, dirname, join, resolve } from 'node:path';
import { isWritten, jsonText, replaceSecret } from '../../base/files';
import { CommandError } from '../../base/output';
import { generateToken } from '../../node/node-token';
import { MONITOR_TOKENS, ROLES } from '../../system/layout';
import { findControl } from '../../system/path-control';
import { findVariableFile } from '../../system/systemd';
import { changeDirectory, inspectDirectory } from '../accounts';
import { type Settings } from '../coordinator/party-files';
import { locateNodeToken, planNewToken, readMonitorToken } from '../monitor-token';
import { describeWrite, type Plan } from '../plan';
import { type Installation } from './installation';

const VARIABLE = 'SECAGG_MONITOR_TOKEN_FILE';

const namesToken = (file: string, { monitorTokenFile }: Settings, token: string): boolean =>
  typeof monitorTokenFile === 'string' && resolve(dirname(file), monitorTokenFile) === token;

/** Returns true if the node's file has a token that is, or has been, valid for the coordinator. */
export function isTokenShared(plan: Plan, installation: Installation): boolean {
  const { file, settings } = installation.coordinator;
  if (!settings || !installation.isConfigured) return false;
  const ofNode = readMonitorToken(plan, ROLES.node);
  if (!ofNode) return false;
  const own = readMonitorToken(plan, ROLES.coordinator);
  return own ? Buffer.compare(own, ofNode) === 0 : !namesToken(file, settings, MONITOR_TOKENS.coordinator);
}

/** The coordinator must be stopped, because its process could otherwise read the node's new token. */
export function planTokenSplit(plan: Plan, { coordinator, hasNode }: Installation): void {
  const variableFile = findVariableFile(plan.machine, ROLES.coordinator.service, VARIABLE);
  if (variableFile && coordinator.variables[VARIABLE] === MONITOR_TOKENS.node)
    throw new CommandError(
      `nothing has changed, because ${variableFile} gives the coordinator the node's monitor token; delete ${VARIABLE} there, and repeat this command`,
    );
  if (!hasNode) {
    planNewToken(plan, ROLES.coordinator, readMonitorToken(plan, ROLES.node));
    plan.remove(MONITOR_TOKENS.node);
    return;
  }
  // Each service has been able to read the former token, so neither retains it. The last file completes the split.
  const token = generateToken();
  planNodeCopy(plan, token);
  planNewToken(plan, ROLES.node, token);
  planNewToken(plan, ROLES.coordinator);
  plan.warnings.push(
    'the coordinator and the node shared a monitor token, which is no longer valid; give Prometheus ' +
      `${MONITOR_TOKENS.coordinator} for the coordinator, and ${MONITOR_TOKENS.node} for the node`,
  );
}

/** The installer would adopt this copy if the node's token were lost. */
function planNodeCopy(plan: Plan, token: Uint8Array): void {
  const { machine } = plan;
  const role = ROLES.node;
  if (!inspectDirectory(machine, role, (directory) => isWritten(locateNodeToken(directory)))) return;
  plan.add([describeWrite(locateNodeToken(role.directory), 0o600, role.user)], () =>
    changeDirectory(machine, role, (directory) => replaceSecret(locateNodeToken(directory), token)),
  );
}

export const withOwnToken = (file: string, settings: Settings): Settings =>
  namesToken(file, settings, MONITOR_TOKENS.node)
    ? {
        ...settings,
        monitorTokenFile: join(dirname(String(settings.monitorTokenFile)), basename(MONITOR_TOKENS.coordinator)),
      }
    : settings;

/** Root does not edit a file in a directory that a service controls. */
export function planTokenSetting(plan: Plan, { coordinator: { file, settings }, owners }: Installation): void {
  if (!settings || !plan.exists(file) || !namesToken(file, settings, MONITOR_TOKENS.node)) return;
  if (findControl(owners, plan.machine.at(file)))
    plan.warnings.push(`set monitorTokenFile in ${file} to ${MONITOR_TOKENS.coordinator}`);
  else plan.edit(file, jsonText(withOwnToken(file, settings)), 'set monitorTokenFile', 0o600);
}
