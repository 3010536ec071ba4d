/** Finds the node that a command means if it has no URL. */
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { UsageError } from '../output';
import { isConfigured, isNode, type SetUp } from '../service-set-up';
import { isOwnNode, readLocalSetUp, readNodeSettings } from './node-directory';

export const WHERE_TO_RUN = 'run the command in the directory where you ran secagg join';

/**
 * Returns the node that the environment configures, or that `secagg start` or `secagg join` set up here.
 * @throws UsageError if several nodes have joined here
 */
export function findLocalNode(): SetUp | undefined {
  const setUp = readLocalSetUp();
  if (isConfigured(setUp)) return isNode(setUp) ? setUp : undefined;
  const found = listNodeDirectories();
  if (found.length > 1)
    throw new UsageError(
      `this directory has several nodes (${found.map((path) => basename(path)).join(', ')}); run the command in one of them, or set SECAGG_ID`,
    );
  const joined = found.length === 1 ? readLocalSetUp(found[0]) : undefined;
  return joined && isNode(joined) ? joined : undefined;
}

/** Lists the nodes in the working directory or directly below it, restricted to SECAGG_ID if that is set. */
export function listNodeDirectories(): string[] {
  const cwd = process.cwd();
  const directories = isOwnNode(cwd) ? [cwd] : listEntries(cwd).filter(isOwnNode);
  const id = process.env.SECAGG_ID?.trim();
  return id ? directories.filter((directory) => readNodeSettings(directory)?.id === id) : directories;
}

function listEntries(directory: string): string[] {
  try {
    return readdirSync(directory)
      .sort()
      .map((name) => join(directory, name));
  } catch {
    return [];
  }
}
