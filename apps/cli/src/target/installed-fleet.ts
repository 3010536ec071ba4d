/** Protects the maintainer's fleet from a change that was meant for a trial, and reports a change that misses it. */
import { closeSync, constants, openSync, readSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { shellQuote } from '@secagg/host/shell-quote';
import { decodeAuthorityKey } from '@secagg/protocol/internal/auditor/authority-key';
import { type FleetDocuments, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { SecaggError } from '@secagg/schema';
import { isReadDenied } from '@secagg/schema/internal/messages/read-proof';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type FleetDirectory } from '../fleet-directory/fleet-directory';
import { hasAuthority } from '../fleet-directory/fleet-lookup';
import { verifyUnderFormerKey } from '../authority/publishing/former-roster';
import { getExecutable } from '../base/own-command';
import { getLocalMachine } from '../system/local-machine';
import { CommandError } from '../base/output';
import { withCoordinator } from '../requests/clients';
import { tryRead } from './hidden-node';
import { listEntries } from './local-service';
import { type Maintainer } from './selection';
import { type Target } from './target';

const MAX_KEY_FILE_BYTES = 1024;

/** The maintainer's user controls its directory, so root inspects that directory only with the user's rights. */
const inspect = <Value>({ account }: Maintainer, read: () => Value): Value | undefined =>
  tryRead(() => getLocalMachine().actAs(account, read));

function isInstalledFleet({ fleet, installed }: Target, maintainer: Maintainer): boolean {
  const actual = installed ? undefined : inspect(maintainer, () => realpathSync(maintainer.fleet));
  return installed !== undefined || (actual !== undefined && actual === tryRead(() => realpathSync(fleet.path)));
}

/**
 * Checks a URL from the command line before the command changes the installed fleet.
 * @throws CommandError if the coordinator serves another fleet, or if it is neither confirmed nor the recorded one
 */
export async function confirmCoordinator(target: Target, url: string | undefined): Promise<void> {
  const { maintainer } = target.selection;
  if (url === undefined || !maintainer || !isInstalledFleet(target, maintainer)) return;
  const directory = target.fleet;
  const { fleet: name, coordinator: recorded } = directory.record();
  const { shown } = parseServiceUrl(url);
  const advice = 'to change another fleet, pass its directory with --dir';
  let served: FleetDocuments;
  try {
    served = await withCoordinator(url, { directory }, (client) => client.fleet());
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    // A private fleet's coordinator rejects this fleet's keys instead of showing its documents.
    if (isReadDenied(error))
      throw new CommandError(
        `nothing was changed, because ${shown} does not accept the keys of the installed fleet ${name}; ${advice} (${error.message})`,
      );
    if (recorded !== undefined && parseServiceUrl(recorded).shown === shown) return;
    throw new CommandError(
      `nothing was changed, because ${shown} is not the recorded coordinator of the installed fleet ${name}, and did ` +
        `not confirm that it serves that fleet (${error.code}: ${error.message}); ${advice}, or if the coordinator has ` +
        'moved, first run secagg fleet coordinator URL',
    );
  }
  if (unlessRefused(() => verifyFleet(directory.publicKey(), served))) return;
  if (verifyUnderFormerKey(directory.handOvers(), served)) return;
  throw new CommandError(`nothing was changed, because ${shown} does not serve the installed fleet ${name}; ${advice}`);
}

/** A pipe or a device in place of the file must neither block this process nor exhaust its memory. */
function readUntrustedKey(path: string): Uint8Array {
  const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const content = new Uint8Array(MAX_KEY_FILE_BYTES);
    return decodeAuthorityKey(content.subarray(0, readSync(file, content)));
  } finally {
    closeSync(file);
  }
}

/** A copy from before a hand-over has only the fleet's first key in common with the original. */
const isCopy = (directory: FleetDirectory, maintainer: Maintainer): boolean =>
  ['authority.pub', 'authority-1.pub']
    .flatMap((name) => inspect(maintainer, () => readUntrustedKey(join(maintainer.fleet, name))) ?? [])
    .some((key) => hasAuthority(directory, key));

/** Commands replace a file instead of editing it, so every change also changes this text. */
const readVersion = ({ path }: FleetDirectory): string =>
  listEntries(path)
    .filter((file) => /\.(json|cbor)$/.test(file))
    .map((file) => `${file} ${tryRead(() => statSync(file, { bigint: true }).ctimeNs)}`)
    .join();

/** Call this before the command. Returns a function that warns if the command has changed a copy of the installed fleet. */
export function watchCopy(target: Target): () => string[] {
  const { maintainer } = target.selection;
  if (!maintainer) return () => [];
  const { fleet } = target;
  const before = readVersion(fleet);
  return () => {
    if (readVersion(fleet) === before || isInstalledFleet(target, maintainer)) return [];
    if (!tryRead(() => isCopy(fleet, maintainer))) return [];
    const command = [getExecutable(maintainer.needsSudo), ...maintainer.repetition.map(shellQuote)].join(' ');
    const problem = `${fleet.path} is a copy of the installed fleet, so ${maintainer.unit} will not see this change`;
    const preparation = maintainer.omitsPassword ? "add the URL's user name and password to this command, and " : '';
    return [`${problem}; to repeat it there, ${preparation}run: ${command}`];
  };
}
