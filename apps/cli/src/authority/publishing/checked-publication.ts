/** Publishes documents that were signed earlier, possibly on another machine. */
import { existsSync } from 'node:fs';
import { parseServiceUrl } from '@secagg/client';
import { type FleetView } from '@secagg/protocol';
import { signNextRoster } from '../signing/documents';
import { importSigned } from '../directory/offline-transfer';
import { type FleetDirectory } from '../directory/fleet-directory';
import { addWarnings, CommandError } from '../../output';
import { published, publishDirectory, withMergeWarnings } from './publish';
import { type Warn } from './merge-parties';
import {
  fetchPublishedFleet,
  hidesReplacement,
  listDropped,
  listUnrevokedSerials,
  mergePublished,
} from './published-fleet';
import { fetchRemainingSteps } from './remaining-steps';
import { checkColluders } from '../policy/colluders';

/**
 * Ensures that the roster drops no party and no revocation that another copy of the fleet directory has published.
 * @throws CommandError if it does, and the directory cannot sign another roster
 */
export function retainPublished(directory: FleetDirectory, found: FleetView, warn: Warn): void {
  const dropped = listDropped(directory, found, directory.now());
  const unrevoked = listUnrevokedSerials(directory, found);
  if (existsSync(directory.at('authority.key'))) {
    if (dropped.length === 0 && unrevoked.length === 0 && !hidesReplacement(directory, found)) return;
    mergePublished(directory, found, warn);
    signNextRoster(directory);
  } else if (dropped.length > 0) {
    throw new CommandError(
      `${dropped.join(', ')}: on the published roster, but missing from this one and not revoked; add ` +
        'their certificates to parties/ and sign the roster again, or revoke them',
    );
  } else if (unrevoked.length > 0) {
    throw new CommandError(
      `the published roster revokes serial numbers that this one does not (${unrevoked.join(', ')}); copy fleet.json ` +
        'and revocation-history.json from the directory that revoked them to the one with authority.key, and sign ' +
        'the roster again',
    );
  }
}

async function checkAgainst(url: string, directory: FleetDirectory, warn: Warn): Promise<void> {
  const found = await fetchPublishedFleet(directory, url);
  if (found) retainPublished(directory, found, warn);
}

/**
 * The caller must hold the directory's lock.
 * @param signed a file of documents to import first
 */
export async function checkAndPublish(
  directory: FleetDirectory,
  wanted: readonly string[],
  signed?: string,
  token?: string,
) {
  if (signed !== undefined) importSigned(signed, directory);
  checkColluders(directory.policy());
  const done = await withMergeWarnings(async (warn) => {
    // A token implies that the target is a node, which follows the coordinator's documents, so no check is
    // needed.
    if (token === undefined) await Promise.all(wanted.map((url) => checkAgainst(url, directory, warn)));
    return publishDirectory(directory, wanted, token);
  });
  const isAccepted = (url: string): boolean => done.published[parseServiceUrl(url).shown] === 'taken';
  const coordinators = token === undefined ? wanted.filter(isAccepted) : [];
  const steps = await Promise.all(coordinators.map((url) => fetchRemainingSteps(directory, url)));
  return published(addWarnings(done, steps.flat()));
}
