/** Publishes documents that were signed earlier, possibly on another machine. */
import { existsSync } from 'node:fs';
import { parseServiceUrl } from '@secagg/client';
import { signNextRoster } from '../signing/documents';
import { importSigned } from '../directory/offline-transfer';
import { type FleetDirectory } from '../directory/fleet-directory';
import { addWarnings, CommandError } from '../../output';
import { published, publishDirectory, withMergeWarnings } from './publish';
import { type Warn } from './merge-parties';
import { listDropped, fetchPublishedFleet, mergePublished } from './published-fleet';
import { fetchRemainingSteps } from './remaining-steps';
import { checkColluders } from '../policy/colluders';

/** Ensures that the roster does not drop a party that was admitted from another copy of the fleet directory. */
async function keepAdmitted(directory: FleetDirectory, url: string, warn: Warn): Promise<void> {
  const found = await fetchPublishedFleet(directory, url);
  const dropped = found ? listDropped(directory, found, directory.now()) : [];
  if (!found || dropped.length === 0) return;
  if (!existsSync(directory.at('authority.key')))
    throw new CommandError(
      `${dropped.join(', ')}: on the published roster, but missing from this one and not revoked; add ` +
        'their certificates to parties/ and sign the roster again, or revoke them',
    );
  mergePublished(directory, found, warn);
  signNextRoster(directory);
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
    if (token === undefined) await Promise.all(wanted.map((url) => keepAdmitted(directory, url, warn)));
    return publishDirectory(directory, wanted, token);
  });
  const isAccepted = (url: string): boolean => done.published[parseServiceUrl(url).shown] === 'taken';
  const coordinators = token === undefined ? wanted.filter(isAccepted) : [];
  const steps = await Promise.all(coordinators.map((url) => fetchRemainingSteps(directory, url)));
  return published(addWarnings(done, steps.flat()));
}
