/** Creates a service's user and directory, and works there as that user, whose links root must never follow. */
import { existsSync, mkdirSync, statSync } from 'node:fs';
import { CommandError } from '../base/output';
import { FORMER_USER, type Role } from '../system/layout';
import { type Plan } from './plan';
import { type Account, findId, getAccount, type Machine } from '../system/machine';
import { showUnit } from '../system/unit-variables';

export function planUser(plan: Plan, { user }: Role): void {
  const { machine } = plan;
  if (findId(machine, 'group', user) === undefined) plan.run('groupadd', '--system', user);
  if (findId(machine, 'passwd', user) === undefined)
    plan.run('useradd', '--system', '--gid', user, '--home-dir', '/nonexistent', '--shell', '/usr/sbin/nologin', user);
}

export function planDirectory(plan: Plan, role: Role): void {
  const { machine } = plan;
  const { user, directory } = role;
  const uid = findId(machine, 'passwd', user);
  const owner = findOwner(machine, role);
  if (!owner) plan.add([`create ${directory} (mode 0700)`], () => mkdirSync(machine.at(directory), { mode: 0o700 }));
  // systemd does the same at a start. The final slash follows a link to another disk, but no link inside is followed.
  if (!owner || owner.uid !== uid) plan.run('chown', '-R', '-h', `${user}:${user}`, `${directory}/`);
}

/** Returns the user as which the service runs after the installation. The operator may have chosen another one. */
export function findUnitUser(machine: Machine, { service, user }: Role): string {
  const unit = showUnit(machine, service, ['LoadState', 'User']);
  const present = unit?.LoadState?.[0] === 'loaded' ? unit.User?.[0] || 'root' : user;
  return present === FORMER_USER ? user : present;
}

/** Returns undefined if the service's directory does not exist. */
export const findOwner = (machine: Machine, { directory }: Role): Account | undefined =>
  existsSync(machine.at(directory)) ? statSync(machine.at(directory)) : undefined;

export const createOwnerError = ({ user, directory }: Role, path: string): CommandError =>
  new CommandError(`${path} does not belong to the user ${user}; run chown -R ${user}:${user} ${directory}`);

/** Reads the service's directory as its present owner, because the plan has not created the user yet. */
export function inspectDirectory<Result>(machine: Machine, role: Role, read: (directory: string) => Result): Result {
  const owner = findOwner(machine, role);
  const directory = machine.at(role.directory);
  if (owner && !machine.isRoot)
    throw new CommandError(`only root can inspect ${role.directory}; use a root shell (sudo -i)`);
  try {
    return owner ? machine.actAs(owner, () => read(directory)) : read(directory);
  } catch (error) {
    const { code, path } = error as NodeJS.ErrnoException;
    throw code === 'EACCES' && path ? createOwnerError(role, path) : error;
  }
}

export const changeDirectory = (machine: Machine, role: Role, change: (directory: string) => void): void =>
  machine.actAs(getAccount(machine, role.user), () => change(machine.at(role.directory)));
