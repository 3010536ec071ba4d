/** Checks that the machine can run the units. */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { CommandError } from '../base/output';
import { EXECUTABLE, isHiddenFromServices, PREFIX, type Role, SETTINGS_DIRECTORY } from '../system/layout';
import { findAccount, type Machine, NOBODY, SYSTEM_PATH, toOneLine } from '../system/machine';
import { readUnitVariables } from '../system/systemd';

const INSTALL_PACKAGE = `npm install --global --ignore-scripts --prefix ${PREFIX} ./secagg-VERSION.tgz`;

export function checkSystem(machine: Machine, isDryRun: boolean): void {
  // sd_booted(3) uses the same test.
  if (!existsSync(machine.at('/run/systemd/system')))
    throw new CommandError(
      'this machine does not run systemd, which the services need; let another supervisor run secagg coordinator, ' +
        'secagg fleet maintain or secagg join --start, or use a recipe for containers (docs/reference/deploy.md)',
    );
  if (!machine.isRoot && !isDryRun)
    throw new CommandError('only root can change services; repeat the command in a root shell (sudo -i)');
}

/** The units start the package in /opt/secagg, so they must come from that package. */
export function checkLocation(machine: Machine): void {
  const executable = machine.at(EXECUTABLE);
  if (!existsSync(executable))
    throw new CommandError(`the services need ${EXECUTABLE}; run ${INSTALL_PACKAGE}, and then use that command`);
  if (realpathSync(executable) !== realpathSync(machine.script))
    throw new CommandError(`this is not the package that the services use; repeat the command with ${EXECUTABLE}`);
  if (isHidden(machine, executable))
    throw new CommandError(
      `${EXECUTABLE} leads to ${realpathSync(executable)}, which the services cannot see; run ${INSTALL_PACKAGE}`,
    );
}

/** Returns true if `secagg service install` would accept this package and this machine. */
export const canInstallServices = (): boolean =>
  existsSync('/run/systemd/system') &&
  existsSync(PREFIX) &&
  realpathSync(process.argv[1]).startsWith(`${realpathSync(PREFIX)}/`);

const isHidden = (machine: Machine, file: string): boolean =>
  isHiddenFromServices(realpathSync(file).replace(machine.at('/'), '/'));

/** Checks that the service's user can read the package, and run it with the Node.js that systemd will find. */
export function checkAccess(machine: Machine, { user, service }: Pick<Role, 'user' | 'service'>): void {
  const account = findAccount(machine, user) ?? NOBODY;
  for (const directory of ['/opt', SETTINGS_DIRECTORY])
    if (
      existsSync(machine.at(directory)) &&
      machine.run(['test', '-x', machine.at(directory)], { account }).status !== 0
    )
      throw new CommandError(`the user ${user} cannot enter ${directory}; run chmod a+x ${directory}`);
  const findUnreadable = ['find', machine.at(`${PREFIX}/`), '!', '-type', 'l', '!', '-readable', '-print', '-quit'];
  const { status, stdout } = machine.run(findUnreadable, { account });
  if (status !== 0 || stdout !== '')
    throw new CommandError(
      `the user ${user} cannot read ${stdout.trim() || PREFIX}, which happens if npm runs with a umask such as 027; ` +
        `run chmod -R a+rX ${PREFIX}`,
    );
  const { PATH = SYSTEM_PATH } = readUnitVariables(machine, service);
  const nodes = PATH.split(':').map((directory) => machine.at(join(directory, 'node')));
  if (!nodes.some((node) => statSync(node, { throwIfNoEntry: false })?.isFile() && !isHidden(machine, node)))
    throw new CommandError(
      `the services find no Node.js in ${PATH}; install it system-wide, because they cannot see one in a home directory, such as nvm's`,
    );
  const trial = machine.run([EXECUTABLE, '--version'], { account, variables: { PATH } });
  if (trial.status !== 0)
    throw new CommandError(
      `the user ${user} cannot run ${EXECUTABLE} with the system-wide Node.js: ${toOneLine(trial.stderr)}`,
    );
}
