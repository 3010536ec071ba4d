/** Detects that the default fleet directory, such as that of a trial, hides a local node of another fleet. */
import { dirname, relative } from 'node:path';
import { shellQuote } from '@secagg/host';
import { handOverMessage } from '@secagg/schema';
import { listNodeDirectories } from '../../node/local-node';
import { readLocalSetUp } from '../../node/node-directory';
import { isConfigured, type SetUp } from '../../service-set-up';
import { type FleetDirectory, readAuthorityKey } from './fleet-directory';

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
  const nodes = listNodes();
  for (const node of nodes) {
    const file = node?.authorityKeyFile;
    if (node?.cluster === undefined || file === undefined) continue;
    const key = tryRead(() => readAuthorityKey(file));
    if (!key || hasAuthority(directory, key)) continue;
    // A node's directory contains no fleet, so every lookup continues with the node.
    const path = shellQuote(relative(process.cwd(), dirname(file)) || '.');
    return (
      `this command used the fleet ${directory.record().fleet} in the directory ${directory.path}, but the node ` +
      `${node.id} belongs to another fleet; to select the node, set SECAGG_FLEET_DIR=${path}` +
      (nodes.length > 1 ? ` and SECAGG_ID=${node.id}` : '')
    );
  }
  return undefined;
}

/** Lists the candidates of `findLocalNode`, with undefined for an invalid configuration. */
function listNodes(): (SetUp | undefined)[] {
  const configured = readLocalSetUp();
  if (isConfigured(configured)) return [configured];
  return listNodeDirectories().map((path) => tryRead(() => readLocalSetUp(path)));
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
