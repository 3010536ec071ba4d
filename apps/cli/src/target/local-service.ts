/** Finds the node or the coordinator that the variables configure, or that was set up in the working directory. */
import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, lstatSync, readdirSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { ConfigError, type Environment } from '@secagg/host/settings/read-settings';
import { formatWithVariable } from '@secagg/host/shell-quote';
import { getExecutable } from '../base/own-command';
import {
  getConfigPath,
  isNodeRunning,
  isStandalone,
  locatePendingJoin,
  NEW_NODE_SETTINGS,
  readLocalSetUp,
  readNodeSettings,
  STANDALONE_DIRECTORY,
} from '../node/node-directory';
import { UsageError } from '../base/output';
import { getServiceUrl, isConfigured, isNode, type SetUp } from '../node/local-set-up';

export interface Surroundings {
  readonly directory: string;
  readonly variables: Environment;
}

/** Another user's file could direct this user's token files to any host, so it must be chosen explicitly. */
export function isOwnFile(path: string): boolean {
  try {
    // Another user can create a link to any file.
    return [lstatSync(path), statSync(path)].every(({ uid }) => uid === (process.getuid?.() ?? uid));
  } catch {
    return false;
  }
}

const isOwnNode = (directory: string): boolean => isOwnFile(getConfigPath(directory));

/** Lists the paths in a directory, or nothing if it cannot be read. */
export function listEntries(directory: string): string[] {
  try {
    return readdirSync(directory)
      .sort()
      .map((name) => join(directory, name));
  } catch {
    return [];
  }
}

/** Lists the user's node in a directory, or else those directly below it. */
export const listOwnNodes = (parent: string): string[] =>
  isOwnNode(parent) ? [parent] : listEntries(parent).filter(isOwnNode);

export const readChosenId = (variables: Environment): string | undefined => variables.SECAGG_ID?.trim();

/** Restricts the nodes to SECAGG_ID, if that is set. */
export function listNodeDirectories({ directory, variables }: Surroundings): string[] {
  const id = readChosenId(variables);
  return listOwnNodes(directory).filter((path) => !id || readNodeSettings(path)?.id === id);
}

/** The images set SECAGG_DATA_DIR, and a joining node also has a URL. Those two alone do not describe a service. */
export const hasOnlyDataDirectory = ({ dataDir, coordinatorUrl: _url, ...others }: SetUp): boolean =>
  dataDir !== undefined && !isConfigured(others) && !isNode(others);

/** Finds the node that stores its data in SECAGG_DATA_DIR, if the environment names nothing else. */
function findDirectoryByData({ directory, variables }: Surroundings, setUp: SetUp): string | undefined {
  const { dataDir } = setUp;
  if (dataDir === undefined || !hasOnlyDataDirectory(setUp)) return undefined;
  const parents = basename(dataDir) === NEW_NODE_SETTINGS.dataDir ? [dirname(dataDir)] : [];
  const nearest = [...parents, join(directory, STANDALONE_DIRECTORY), directory].find(isOwnNode);
  if (nearest) return nearest;
  const inside = listNodeDirectories({ directory: dataDir, variables });
  return inside.length === 1 ? inside[0] : undefined;
}

/**
 * Reads the settings of the service that the variables configure, or else those of the node of `secagg start`.
 * @throws ConfigError if a setting is invalid
 */
export function readConfiguredService(surroundings: Surroundings): SetUp {
  const { directory, variables } = surroundings;
  const setUp = readLocalSetUp(undefined, variables);
  const joined = findDirectoryByData(surroundings, setUp);
  if (joined) return readLocalSetUp(joined, variables);
  const standalone = join(directory, STANDALONE_DIRECTORY);
  return !isConfigured(setUp) && existsSync(getConfigPath(standalone)) ? readLocalSetUp(standalone, variables) : setUp;
}

/**
 * Returns the node that the variables configure, or that `secagg start` or `secagg join` set up in the directory.
 * @throws UsageError if several nodes have joined there
 */
export function findLocalNode(surroundings: Surroundings): SetUp | undefined {
  const setUp = readConfiguredService(surroundings);
  if (isConfigured(setUp) && !hasOnlyDataDirectory(setUp)) return isNode(setUp) ? setUp : undefined;
  const found = listNodeDirectories(surroundings);
  if (found.length > 1)
    throw new UsageError(
      `this directory has several nodes (${found.map((path) => basename(path)).join(', ')}); run the command in one of them, or set SECAGG_ID`,
    );
  const joined = found.length === 1 ? readLocalSetUp(found[0], surroundings.variables) : undefined;
  return joined && isNode(joined) ? joined : undefined;
}

/** Lists the user's nodes in the selected fleet directory, and in those directly below the working directory. */
const listTrialNodes = (directory: string, fleet: string): string[] =>
  [...new Set([resolve(fleet), ...listEntries(directory)])]
    .filter((path) => isOwnFile(join(path, 'fleet.json')))
    .flatMap((path) => listOwnNodes(join(path, 'nodes')));

/**
 * Returns the user's node that listens at exactly this URL. Another spelling does not count, because another user can
 * listen on the other addresses of a name such as localhost.
 * @param fleet the selected fleet directory, which has nodes if it belongs to `fleet up --local`
 */
export function findNodeAt(surroundings: Surroundings, url: string, fleet: string): SetUp | undefined {
  const { directory, variables } = surroundings;
  const configured = readIfValid(() => readLocalSetUp(undefined, variables));
  const inVolume = configured && findDirectoryByData(surroundings, configured);
  const directories = inVolume ? [inVolume] : listOwnNodes(directory);
  const nodes = [
    configured,
    ...directories.map((path) => readIfValid(() => readLocalSetUp(path, variables))),
    // A trial's nodes ignore the variables.
    ...listTrialNodes(directory, fleet).map((path) => readIfValid(() => readLocalSetUp(path, {}))),
  ];
  const matching = nodes.filter((node) => node && isNode(node) && getServiceUrl(node) === url.replace(/\/$/, ''));
  // Several nodes can have the default port, but only one of them runs.
  return matching.length > 1 ? matching.find((node) => node && isNodeRunning(node)) : matching.at(0);
}

/** An invalid configuration must not stop a command that has the URL of another service. */
function readIfValid(read: () => SetUp): SetUp | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof ConfigError) return undefined;
    throw error;
  }
}

export interface NodeLocation {
  readonly dir?: string;
  readonly port?: number;
}

/**
 * Chooses the directory of a node that joins. Without `--dir`, it continues with the node that `secagg start` set up in
 * the working directory, unless that node is another router or its gateway expects it on another port.
 */
export function chooseDirectory(id: string, { dir, port }: NodeLocation): string {
  if (dir !== undefined) return resolve(dir);
  const settings = existsSync(id) ? undefined : readNodeSettings(STANDALONE_DIRECTORY);
  const isSamePort = port === undefined || port === Number(settings?.port ?? NEW_NODE_SETTINGS.port);
  return resolve((isStandalone(settings) && isSamePort) || settings?.id === id ? STANDALONE_DIRECTORY : id);
}

/**
 * Returns the advice for a command that has found no node.
 * @param others the commands besides `secagg join` that create a suitable directory
 */
export function adviseOnMissingNode({ directory: cwd, variables }: Surroundings, ...others: readonly string[]): string {
  if (existsSync(locatePendingJoin(cwd)) && !existsSync(getConfigPath(cwd)))
    return 'wait until the node in this directory has joined its fleet; journalctl -u secagg-join shows why it has not';
  const dataDir = variables.SECAGG_CONFIG ? undefined : variables.SECAGG_DATA_DIR;
  const nearData = dataDir ? [dirname(dataDir), dataDir, ...listEntries(dataDir)] : [];
  const nodes = [cwd, ...listEntries(cwd), ...nearData].filter((path) => existsSync(getConfigPath(path)));
  if (dataDir && nodes.length === 0)
    return `wait until the node of SECAGG_DATA_DIR (${dataDir}) has joined its fleet; its log shows why it has not`;
  const foreign = nodes.find((path) => !isOwnNode(path));
  if (foreign === undefined)
    return `run the command in the directory where you ran ${['secagg join', ...others].join(' or ')}`;
  const config = getConfigPath(foreign);
  const advice = `run the command as ${describeOwner(config)}, who owns the node in ${foreign}`;
  if (!isReadable(config)) return advice;
  const example = formatWithVariable('SECAGG_CONFIG', config, `${getExecutable()} status`);
  return `${advice}; if you trust that user's configuration, you can also select it, as in: ${example}`;
}

/** Node.js cannot look up the name of another user. */
function describeOwner(path: string): string {
  const { uid } = statSync(path);
  const { status, stdout } = spawnSync('id', ['-nu', String(uid)], { encoding: 'utf8' });
  return status === 0 ? `the user ${stdout.trim()}` : `the user with the id ${uid}`;
}

function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}
