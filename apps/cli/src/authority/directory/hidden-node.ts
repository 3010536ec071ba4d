/** Detects that the default fleet directory, such as that of a trial, hides a local node of another fleet. */
import { dirname, relative } from 'node:path';
import { shellQuote } from '@secagg/host';
import { handOverMessage } from '@secagg/schema';
import { getConfigPath, hasOnlyDataDirectory, listNodeDirectories, readLocalSetUp } from '../../node/node-directory';
import { isConfigured, readServiceSetUp, type SetUp } from '../../service-set-up';
import { type FleetDirectory, readAuthorityKey } from './fleet-directory';

interface LocalNode {
  /** Undefined if the configuration is invalid. */
  readonly node: SetUp | undefined;
  /** The variable that selects this node among several. */
  readonly selection?: string | undefined;
}

/** A process runs one command at a time, so the lookups need no reference to their command. */
let chosen: FleetDirectory | undefined;

/** Records that the command used the fleet directory for a value that a local node could also supply. */
export function recordFleetChoice(directory: FleetDirectory): void {
  chosen = directory;
}

/** Returns a warning if the recorded choice hid a node of another fleet, and clears the record. */
export function takeHiddenNodeWarning(): string | undefined {
  const directory = chosen;
  chosen = undefined;
  // A user who sets the variable has made the choice.
  if (!directory || process.env.SECAGG_FLEET_DIR) return undefined;
  return tryRead(() => describeHiddenNode(directory));
}

function describeHiddenNode(directory: FleetDirectory): string | undefined {
  for (const { node, selection } of listNodes()) {
    const file = node?.authorityKeyFile;
    if (node?.cluster === undefined || file === undefined) continue;
    const key = tryRead(() => readAuthorityKey(file));
    if (!key || hasAuthority(directory, key)) continue;
    // A node's directory contains no fleet, so every lookup continues with the node.
    const path = shellQuote(relative(process.cwd(), dirname(file)) || '.');
    return (
      `this command used the fleet ${directory.record().fleet} in the directory ${directory.path}, but the node ` +
      `${node.id} belongs to another fleet; to select the node, set SECAGG_FLEET_DIR=${path}` +
      (selection ? ` and ${selection}` : '')
    );
  }
  return undefined;
}

/** Lists the candidates of `findLocalNode`. */
function listNodes(): LocalNode[] {
  const configured = readLocalSetUp();
  const defaultsToStandalone = configured.standalone && !isConfigured(readServiceSetUp(process.env));
  if (isConfigured(configured) && !hasOnlyDataDirectory(configured) && !defaultsToStandalone)
    return [{ node: configured }];
  const paths = listNodeDirectories();
  return paths.map((path) => {
    const node = tryRead(() => readLocalSetUp(path));
    // The node of `secagg start` has precedence over SECAGG_ID.
    if (defaultsToStandalone)
      return { node, selection: `SECAGG_CONFIG=${shellQuote(relative(process.cwd(), getConfigPath(path)))}` };
    return { node, selection: paths.length > 1 ? `SECAGG_ID=${node?.id}` : undefined };
  });
}

/** Compares keys, because two fleets can have the same name and URL. A node's key can precede a hand-over. */
function hasAuthority(directory: FleetDirectory, key: Uint8Array): boolean {
  const former = directory.handOvers().map(({ body }) => handOverMessage.decode(body).previous);
  return [readAuthorityKey(directory.at('authority.pub')), ...former].some((known) => Buffer.compare(known, key) === 0);
}

/** A damaged file that the command did not need must not change its outcome. */
function tryRead<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
