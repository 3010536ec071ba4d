/** The steps that every role needs, and that work without a fleet. */
import { accessSync, constants, existsSync, lstatSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { dirname } from 'node:path';
import { planDirectory, planUser } from './accounts';
import { EXECUTABLE, LINK, listUnits, type Role, SETTINGS_DIRECTORY, SYSTEM_LINK } from '../system/layout';
import { type Plan } from './plan';
import { CA_FILE, planPrivateCa } from './private-ca';
import { checkAccess } from './requirements';
import { makePublicDirectory } from '../system/system-files';
import { readUnitVariables } from '../system/systemd';
import { planUnits } from './units';

export interface CommonRequest {
  /** If false, no service is started, restarted or enabled. */
  readonly start: boolean;
  /** The certificates of a private authority, in the PEM format. */
  readonly ca?: string;
}

/** @param planMigration adds the steps that need the new units, and must precede a change of the directory's owner */
export function planPreparation(plan: Plan, role: Role, { ca }: CommonRequest, planMigration?: () => void): void {
  const { machine } = plan;
  checkAccess(machine, role);
  planUser(plan, role);
  planLink(plan);
  if (!plan.exists(SETTINGS_DIRECTORY))
    plan.add([`create ${SETTINGS_DIRECTORY} (mode 0755)`], () => makePublicDirectory(machine.at(SETTINGS_DIRECTORY)));
  const { NODE_EXTRA_CA_CERTS: trustedFile } = readUnitVariables(machine, role.service);
  if (ca !== undefined) planPrivateCa(plan, ca, trustedFile);
  else if (machine.variables.NODE_EXTRA_CA_CERTS && !trustedFile && !plan.exists(CA_FILE))
    plan.warnings.push(
      "the service does not inherit this shell's NODE_EXTRA_CA_CERTS; if it needs that file, pass --ca",
    );
  planUnits(plan, listUnits(role));
  planMigration?.();
  planDirectory(plan, role);
}

/** Puts the command on the `PATH`. */
export function planLink(plan: Plan): void {
  for (const path of [LINK, SYSTEM_LINK]) {
    const [link, target] = [path, EXECUTABLE].map((name) => plan.machine.at(name));
    if (existsSync(link) && realpathSync(link) === realpathSync(target)) continue;
    if (existsSync(link) && !lstatSync(link).isSymbolicLink())
      plan.warnings.push(`${path} is not a link, so it stays; make sure that it runs ${EXECUTABLE}`);
    else if (isReadOnly(dirname(link)))
      plan.warnings.push(`cannot link ${path} on a read-only file system; if secagg is not found, run ${EXECUTABLE}`);
    else
      plan.add([`link ${path} to ${EXECUTABLE}`], () => {
        makePublicDirectory(dirname(link));
        rmSync(link, { force: true });
        symlinkSync(target, link);
      });
  }
}

function isReadOnly(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EROFS';
  }
}
