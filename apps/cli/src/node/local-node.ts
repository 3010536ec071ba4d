/** Finds the node that a command means if it has no URL. */
import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { formatWithVariable } from '@secagg/host';
import { getExecutable } from '../executable';
import { UsageError } from '../output';
import { isConfigured, isNode, type SetUp } from '../service-set-up';
import {
  getConfigPath,
  hasOnlyDataDirectory,
  isOwnNode,
  listEntries,
  listNodeDirectories,
  locatePendingJoin,
  readLocalSetUp,
} from './node-directory';

/**
 * Returns the advice for a command that has found no node.
 * @param others the commands besides `secagg join` that create a suitable directory
 */
export function adviseOnMissingNode(...others: readonly string[]): string {
  const cwd = process.cwd();
  if (existsSync(locatePendingJoin(cwd)) && !existsSync(getConfigPath(cwd)))
    return 'wait until the node in this directory has joined its fleet; journalctl -u secagg-join shows why it has not';
  const dataDir = process.env.SECAGG_CONFIG ? undefined : process.env.SECAGG_DATA_DIR;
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

/**
 * Returns the node that the environment configures, or that `secagg start` or `secagg join` set up here.
 * @throws UsageError if several nodes have joined here
 */
export function findLocalNode(): SetUp | undefined {
  const setUp = readLocalSetUp();
  if (isConfigured(setUp) && !hasOnlyDataDirectory(setUp)) return isNode(setUp) ? setUp : undefined;
  const found = listNodeDirectories();
  if (found.length > 1)
    throw new UsageError(
      `this directory has several nodes (${found.map((path) => basename(path)).join(', ')}); run the command in one of them, or set SECAGG_ID`,
    );
  const joined = found.length === 1 ? readLocalSetUp(found[0]) : undefined;
  return joined && isNode(joined) ? joined : undefined;
}
