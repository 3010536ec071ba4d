/**
 * Moves a coordinator of 0.19.0 or earlier away from the node's user and monitor token. See ADR 333. Each step follows
 * from the present owners and tokens, so a repetition completes an interrupted move.
 */
import { rmSync } from 'node:fs';
import { CommandError } from '../../base/output';
import { BACKUP_SERVICE, FORMER_USER, ROLES, SETTINGS_DIRECTORY } from '../../system/layout';
import { isStarted } from '../../system/systemd';
import { type Settings } from '../coordinator/party-files';
import { type Plan } from '../plan';
import { isInstalled } from '../units';
import { checkDatabaseUser } from './database-user';
import { findTransfer, planTransfer } from './file-transfer';
import { readInstallation } from './installation';
import { isTokenShared, planTokenSetting, planTokenSplit } from './shared-token';

const ROLE = ROLES.coordinator;
/** Distinguishes a coordinator that an interrupted move has stopped from one that the operator has stopped. */
const RESTART_MARKER = `${SETTINGS_DIRECTORY}/restart-coordinator`;

/**
 * The plan must already have the coordinator's user and its new units. Otherwise, a restart or the backup's timer could
 * run as the former user again, and systemd would return the directories to that user.
 * @param given the coordinator's settings, if the command names that role
 * @returns true if the move stops a running coordinator, which the caller must restart before {@link planCompletion}
 */
export function planSeparation(plan: Plan, start: boolean, given?: Settings): boolean {
  const { machine } = plan;
  const installation = readInstallation(plan, given);
  const transfer = findTransfer(plan, installation, given !== undefined);
  const isShared = isTokenShared(plan, installation);
  const isPending = transfer !== undefined || isShared;
  const isRunning = isStarted(machine, ROLE.service);
  if (isPending && isRunning && !start)
    throw new CommandError(
      `nothing has changed, because the coordinator must restart to become the user ${ROLE.user}; omit --no-start, or stop it first`,
    );
  if (transfer) checkDatabaseUser(plan, installation);
  if (isPending && isRunning) plan.write(RESTART_MARKER, '', 0o600);
  const running = [ROLE.service, BACKUP_SERVICE].filter((unit) => isPending && isStarted(machine, unit));
  if (running.length > 0) plan.run('systemctl', 'stop', ...running);
  if (transfer) planTransfer(plan, transfer, installation.user);
  if (isShared) planTokenSplit(plan, installation);
  planTokenSetting(plan, installation);
  return (isPending && isRunning) || plan.exists(RESTART_MARKER);
}

export const planCompletion = (plan: Plan): void =>
  plan.add([`delete ${RESTART_MARKER}`], () => rmSync(plan.machine.at(RESTART_MARKER), { force: true }));

/**
 * Checks a command that does not move the coordinator. Without its unit, the coordinator has been removed, or another
 * supervisor runs it as the former user.
 * @throws CommandError if an installed coordinator shares its user or its token with the node
 */
export function checkSeparation(plan: Plan): void {
  const installation = readInstallation(plan);
  if (!findTransfer(plan, installation, false) && !isTokenShared(plan, installation)) return;
  const problem = `the node's user ${FORMER_USER} can read the files or the monitor token of this machine's coordinator`;
  if (isInstalled(plan, ROLE.service))
    throw new CommandError(`${problem}; run secagg service install without a role, and repeat this command`);
  plan.warnings.push(`${problem}; run secagg service install coordinator --no-start, or move its files away`);
}
