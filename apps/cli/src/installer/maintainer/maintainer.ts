/** Plans `secagg service install maintainer`. */
import { existsSync, lstatSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { checkAuthority } from '../../fleet-directory/authority-key';
import { FleetDirectory } from '../../fleet-directory/fleet-directory';
import { coordinatorUrl } from '../../fleet-directory/fleet-lookup';
import { readPassRecord, RUNTIME_DIRECTORY } from '../../authority/maintainer/pass-record';
import { INVITATION_DIRECTORY, INVITATION_FILE } from '../../invitation-format/invitation-file';
import { CommandError, UsageError } from '../../base/output';
import { createOwnerError, inspectDirectory } from '../accounts';
import { COORDINATOR_SETTINGS, ROLES } from '../../system/layout';
import { type Plan } from '../plan';
import { type CommonRequest, planPreparation } from '../preparation';
import { locateProxyFile, planProxy } from '../proxy-variables';
import { getAccount } from '../../system/machine';
import { isStarted, readUnitVariables } from '../../system/systemd';
import { planStart } from '../units';
import { checkSource, FLEET_PATH, planMove, planSourceRemoval } from './fleet-move';

const ROLE = ROLES.maintainer;
const REPORTED = [
  ['invitations', INVITATION_FILE],
  ['invitations', INVITATION_DIRECTORY],
  ['coordinator_files', 'parties/coordinator'],
] as const;

export interface MaintainerRequest extends CommonRequest {
  /** The fleet directory to move into place. */
  readonly source?: string;
}

export function planMaintainer(plan: Plan, request: MaintainerRequest): void {
  const { machine } = plan;
  planPreparation(plan, ROLE, request);
  planProxy(plan, ROLE, readUnitVariables(machine, ROLE.service, locateProxyFile(ROLE)));
  if (!request.start && request.source === undefined) return;
  planFleet(plan, request.source);
  if (plan.exists(COORDINATOR_SETTINGS))
    plan.warnings.push('this machine also has a coordinator, so an attacker who controls it can admit nodes');
  if (request.start) {
    planStart(plan, ROLE.service, 'log');
    plan.add([], () => reportFailedPass(plan));
  }
  plan.next = { purpose: 'check the fleet when its coordinator runs', command: 'secagg status' };
}

/** The maintainer keeps running if it cannot use the coordinator, for example without the right certificate authority. */
function reportFailedPass({ machine, warnings }: Plan): void {
  // The service owns the directory, so root must not follow a link in it.
  const cause = machine.actAs(getAccount(machine, ROLE.user), () =>
    readPassRecord(machine.at(RUNTIME_DIRECTORY)),
  )?.error;
  if (cause) warnings.push(`the maintainer is retrying, which is expected only until the coordinator runs: ${cause}`);
}

function planFleet(plan: Plan, source: string | undefined): void {
  const { machine } = plan;
  const target = machine.at(FLEET_PATH);
  if (inspectDirectory(machine, ROLE, () => existsSync(target) && readdirSync(target).length > 0)) {
    if (source !== undefined) planSourceRemoval(plan, source);
    inspectDirectory(machine, ROLE, (home) => {
      checkOwner(target, statSync(home).uid);
      inspectFleet(plan, target);
    });
    return;
  }
  if (source === undefined)
    throw new UsageError(
      `${FLEET_PATH} has no fleet; pass the directory that secagg fleet init has created, or --no-start`,
    );
  checkSource(machine, source);
  inspectFleet(plan, source);
  // systemd would restart a failing maintainer on the restored directory, before the revocations are repeated.
  if (isStarted(machine, ROLE.service)) plan.run('systemctl', 'stop', ROLE.service);
  planMove(plan, source);
}

/** Checks what the maintainer needs at its start, and reports the paths that the operator needs next. */
function inspectFleet(plan: Plan, path: string): void {
  const fleet = new FleetDirectory(path);
  checkAuthority(fleet);
  fleet.documents();
  coordinatorUrl(undefined, fleet);
  if (!fleet.isInitialised()) throw new CommandError(`${path} is incomplete; repeat secagg fleet init`);
  plan.paths.fleet = FLEET_PATH;
  for (const [label, name] of REPORTED) if (existsSync(fleet.at(name))) plan.paths[label] = `${FLEET_PATH}/${name}`;
}

/** After `cp -r` as root, the service could not use the files. */
function checkOwner(path: string, uid: number): void {
  // A running maintainer replaces its files.
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (!stats) return;
  // `fleet init` as root leaves some public files to root. The service only reads or replaces those.
  const isPublicFile = !stats.isDirectory() && (stats.mode & 0o004) !== 0 && !path.endsWith('/.lock');
  if (stats.uid !== uid && !isPublicFile) throw createOwnerError(ROLE, path);
  if (stats.isDirectory()) for (const name of readdirSync(path)) checkOwner(join(path, name), uid);
}
