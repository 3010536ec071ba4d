/** Detects that the default fleet directory, such as that of a trial, hides a local node of another fleet. */
import { dirname, join, relative } from 'node:path';
import { shellQuote } from '@secagg/host/shell-quote';
import { FleetDirectory, readAuthorityKey } from '../fleet-directory/fleet-directory';
import { hasAuthority } from '../fleet-directory/fleet-lookup';
import { readLocalSetUp } from '../node/node-directory';
import { isConfigured, type SetUp } from '../node/local-set-up';
import {
  hasOnlyDataDirectory,
  isOwnFile,
  listEntries,
  listNodeDirectories,
  readConfiguredService,
  type Surroundings,
} from './local-service';

/** @param acceptsNode whether the command can work with the node's key. Otherwise it needs the other fleet's directory. */
export function warnAboutHiddenNode(surroundings: Surroundings, fleet: FleetDirectory, acceptsNode: boolean): string[] {
  const { directory } = surroundings;
  const describe = ({ id, cluster, authorityKeyFile: file }: SetUp): string | undefined => {
    if (cluster === undefined || file === undefined) return undefined;
    const key = readAuthorityKey(file);
    if (hasAuthority(fleet, key)) return undefined;
    const other = listEntries(directory).find(
      (path) => isOwnFile(join(path, 'fleet.json')) && tryRead(() => hasAuthority(new FleetDirectory(path), key)),
    );
    const path = other ?? (acceptsNode ? dirname(file) : undefined);
    const option =
      path === undefined ? 'its directory with --dir' : `--dir ${shellQuote(relative(directory, path) || '.')}`;
    return (
      `this command used the fleet ${fleet.record().fleet} in the directory ${fleet.path}, but the node ${id} ` +
      `belongs to another fleet; to select ${other === undefined && acceptsNode ? 'the node' : 'that fleet'}, pass ${option}`
    );
  };
  return (tryRead(() => listNodes(surroundings)) ?? [])
    .flatMap((node) => tryRead(() => describe(node)) ?? [])
    .slice(0, 1);
}

/** Lists the candidates of `findLocalNode`, and the nodes that the one of `secagg start` has precedence over. */
function listNodes(surroundings: Surroundings): SetUp[] {
  const { variables } = surroundings;
  const configured = readConfiguredService(surroundings);
  const defaultsToStandalone = configured.standalone && !isConfigured(readLocalSetUp(undefined, variables));
  if (isConfigured(configured) && !hasOnlyDataDirectory(configured) && !defaultsToStandalone) return [configured];
  return listNodeDirectories(surroundings).flatMap((path) => tryRead(() => readLocalSetUp(path, variables)) ?? []);
}

/** A damaged file that the command did not need must not change its outcome. */
export function tryRead<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
