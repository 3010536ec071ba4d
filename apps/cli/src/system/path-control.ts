/** Decides whether a service's user can influence where a path leads. Root must not open such a path. */
import { lstatSync, readlinkSync, realpathSync, type Stats } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { type Account, type Machine } from './machine';

/** Linux rejects a path with more links. */
const MAX_LINKS = 40;

/** The user of a service, and the directory that it owns. */
export interface Owner {
  readonly directory: string;
  readonly account: Account;
}

export interface Control<Service> {
  readonly service: Service;
  /** The first entry that the service's user controls. */
  readonly entry: string;
  /** The same path, without the links that precede the service's part, which its user may be unable to follow. */
  readonly path: string;
}

/**
 * Resolves a path as the kernel would, and stops at the first entry that a service's user controls: the service's
 * directory, or a directory or link that the user owns and can reach. Nothing beyond that entry is inspected.
 * @param isConfiguration also counts a file that the user owns, because its content names other paths
 */
export function findControl<Service extends Owner>(
  services: readonly Service[],
  path: string,
  isConfiguration = false,
): Control<Service> | undefined {
  const unprivileged = services.filter(({ account }) => account.uid !== 0);
  const names = split(isAbsolute(path) ? path : `${process.cwd()}/${path}`);
  let [directory, links] = ['/', 0];
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    const entry = join(directory, name);
    const stats = inspect(entry);
    const isOwnedBy = ({ account }: Service): boolean =>
      stats?.uid === account.uid && (isConfiguration || !stats.isFile()) && isReachable(directory, account);
    const service =
      unprivileged.find((known) => known.directory === entry || resolveDirectory(known) === entry) ??
      unprivileged.find(isOwnedBy);
    if (service) return { service, entry, path: [entry, ...names].join('/') };
    if (stats?.isSymbolicLink()) {
      if (++links > MAX_LINKS) return undefined;
      const target = readlinkSync(entry);
      names.unshift(...split(target));
      if (isAbsolute(target)) directory = '/';
    } else directory = entry;
  }
  return undefined;
}

/** Returns the absolute path at which a command's user finds a path that needs no copy. */
export const locate = (services: readonly Owner[], path: string): string =>
  findControl(services, path, true)?.path ?? resolve(path);

/** Runs synchronous file operations with the rights of the user who controls the path. */
export function withRightsOf<Result>(
  host: Pick<Machine, 'actAs'>,
  services: readonly Owner[],
  path: string,
  act: (path: string) => Result,
): Result {
  const control = findControl(services, path);
  return control ? host.actAs(control.service.account, () => act(control.path)) : act(path);
}

const split = (path: string): string[] => path.split('/').filter((name) => name !== '' && name !== '.');

function inspect(path: string): Stats | undefined {
  try {
    return lstatSync(path);
  } catch {
    return undefined;
  }
}

/** The operator may have linked the directory to another disk. */
function resolveDirectory({ directory }: Owner): string {
  try {
    return realpathSync(directory);
  } catch {
    return directory;
  }
}

/** A copy in a private directory, such as /root, retains its owner, although that user can no longer change it. */
function isReachable(directory: string, account: Account): boolean {
  const { mode = 0, gid } = inspect(directory) ?? {};
  const isSearchable = (mode & (gid === account.gid ? 0o011 : 0o001)) !== 0;
  return isSearchable && (directory === '/' || isReachable(dirname(directory), account));
}
