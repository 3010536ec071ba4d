/**
 * Gives the coordinator's files to its new user. The former user may have written the settings that name them, so a
 * file moves only if that user already has it, and if the node does not use it.
 */
import { lstatSync, readdirSync, realpathSync, type Stats } from 'node:fs';
import { dirname } from 'node:path';
import { CommandError } from '../../base/output';
import { FORMER_USER, MONITOR_TOKENS, ROLES, SETTINGS_DIRECTORY } from '../../system/layout';
import { findId } from '../../system/machine';
import { findControl } from '../../system/path-control';
import { SHARED_INVITATIONS } from '../node/membership';
import { type Plan } from '../plan';
import { type Installation, listUsedPaths, locateCertificate, readPathSettings } from './installation';

const { user: GROUP } = ROLES.coordinator;
/** shared-token.ts handles these files. */
const TOKENS = Object.values(MONITOR_TOKENS);
/** These also match a directory that the runbook has moved away, such as secagg-coordinator.before-postgres. */
const COORDINATOR_DIRECTORY = /\/secagg-(coordinator|backup)[^/]*$/;
const NODE_DIRECTORY = /\/secagg-(join|router-node)[^/]*$/;

/** No path contains a link. */
export interface Transfer {
  /** The files and directories of the former user or group. */
  readonly owned: readonly string[];
  /** The files that `tar` has restored with the former user's id on another machine. */
  readonly restored: readonly string[];
  /** The public files that the node reads too. */
  readonly shared: readonly string[];
  /** The former user's files in the settings' directory that no service names. */
  readonly unknown: readonly string[];
}

const listDirectory = (plan: Plan, directory: string): string[] =>
  plan.exists(directory) ? readdirSync(plan.machine.at(directory)).map((name) => `${directory}/${name}`) : [];

/** Maps the first entry of each path that a service's user controls, or else its last one, to that entry's status. */
function inspectPaths(plan: Plan, { owners }: Installation, paths: readonly string[]): Map<string, Stats> {
  const { machine } = plan;
  const entries = new Map<string, Stats>();
  for (const path of paths.filter((name) => !TOKENS.includes(name)).map((name) => machine.at(name))) {
    const entry = findControl(owners, path, true)?.entry ?? path;
    try {
      // Root may have linked a service's directory to another disk.
      const stats = lstatSync(entry);
      if (stats.isSymbolicLink() && stats.uid !== 0) continue;
      const real = realpathSync(entry);
      entries.set(real.replace(machine.at('/'), '/'), lstatSync(real));
    } catch (error) {
      if (!['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
  }
  return entries;
}

const listDirectories = (plan: Plan, pattern: RegExp): string[] =>
  ['/var/lib', '/run'].flatMap((parent) => listDirectory(plan, parent)).filter((path) => pattern.test(path));

/** Without a node, every file in the settings' directory is the coordinator's. */
function listCoordinatorPaths(plan: Plan, { coordinator, hasNode }: Installation): string[] {
  const directories = listDirectories(plan, COORDINATOR_DIRECTORY);
  if (!coordinator.settings) return directories;
  const unnamed = hasNode ? [locateCertificate(coordinator)] : listDirectory(plan, SETTINGS_DIRECTORY);
  return [...directories, ...unnamed.filter((path) => path !== coordinator.file), ...listUsedPaths(coordinator)];
}

const listNodePaths = (plan: Plan, { hasNode, readNodes }: Installation): string[] => [
  ...listDirectories(plan, NODE_DIRECTORY),
  ...(hasNode ? [SHARED_INVITATIONS, ...readNodes().flatMap(listUsedPaths)] : []),
];

/**
 * Returns undefined if the coordinator already has all of its files.
 * @param isInstalling whether the operator has asked to run the coordinator with these files, regardless of their owner
 * @throws CommandError if the coordinator and the node use the same private file or directory
 */
export function findTransfer(plan: Plan, installation: Installation, isInstalling: boolean): Transfer | undefined {
  const { coordinator, former } = installation;
  const inspect = (paths: readonly string[]): Map<string, Stats> => inspectPaths(plan, installation, paths);
  const listFormer = (entries: ReadonlyMap<string, Stats>): string[] =>
    [...entries].filter(([, { uid, gid }]) => uid === former?.uid || gid === former?.gid).map(([path]) => path);
  const ofCoordinator = inspect(listCoordinatorPaths(plan, installation));
  const candidates = listFormer(ofCoordinator);
  const restored = isInstalling ? listRestored(plan, installation, ofCoordinator) : [];
  if (candidates.length + restored.length === 0) return undefined;

  const ofNode = inspect(listNodePaths(plan, installation));
  const isUsedByNode = (path: string): boolean =>
    listFormer(ofNode).some((other) => contains(path, other) || contains(other, path));
  const shared = candidates.filter(isUsedByNode);
  const authorityKey = readPathSettings(coordinator).get('SECAGG_AUTHORITY_KEY_FILE');
  for (const path of shared) checkPublic(path, ofCoordinator.get(path), path === authorityKey);
  const others = listFormer(inspect(listDirectory(plan, SETTINGS_DIRECTORY)));
  return {
    owned: candidates.filter((path) => !shared.includes(path)),
    restored,
    shared,
    unknown: others.filter((path) => !ofCoordinator.has(path) && !ofNode.has(path)),
  };
}

const contains = (directory: string, path: string): boolean => `${path}/`.startsWith(`${directory}/`);

function checkPublic(path: string, stats: Stats | undefined, isAuthorityKey: boolean): void {
  if (stats?.isFile() && (isAuthorityKey || (stats.mode & 0o004) !== 0)) return;
  throw new CommandError(
    `nothing has changed, because the coordinator and the node both use ${path}, and now need separate users; give ` +
      'each service its own copy, or give it to root and let everyone read it if it is not secret, and repeat this command',
  );
}

function listRestored(
  { machine }: Plan,
  { coordinator, former, user }: Installation,
  entries: ReadonlyMap<string, Stats>,
): string[] {
  const owner = entries.get(coordinator.file)?.uid ?? 0;
  if ([0, former?.uid, findId(machine, 'passwd', user)].includes(owner)) return [];
  return [...entries]
    .filter(([path, stats]) => dirname(path) === SETTINGS_DIRECTORY && stats.isFile() && stats.uid === owner)
    .map(([path]) => path);
}

/** `chown -R -h` follows no link. It changes a directory after its content, so a repetition finds an unfinished one. */
export function planTransfer(plan: Plan, { owned, restored, shared, unknown }: Transfer, user: string): void {
  for (const path of shared) {
    plan.run('chmod', '644', path);
    plan.run('chown', '-h', 'root:root', path);
  }
  if (restored.length > 0) plan.run('chown', '-h', `${user}:${GROUP}`, ...restored);
  if (owned.length === 0) return;
  plan.run('chown', '-R', '-h', `--from=:${FORMER_USER}`, `:${GROUP}`, ...owned);
  plan.run('chown', '-R', '-h', `--from=${FORMER_USER}`, user, ...owned);
  plan.warnings.push(
    `the coordinator's files now belong to the user ${user} and the group ${GROUP}; change your own scripts and ` +
      `group memberships that reach them as ${FORMER_USER}`,
  );
  if (unknown.length > 0)
    plan.warnings.push(
      `no service names ${unknown.join(', ')}, so the node's user retains access; give root any file that is not the node's`,
    );
}
