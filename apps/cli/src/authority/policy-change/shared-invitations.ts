/**
 * Warns about the shared invitation file if `fleet upgrade` sets `--owners`.
 *
 * With one owner, all preapproved invitations are in one file. With several owners, each node has its own file. An
 * owner who had the shared file could join under another node's name, and so gain a second committee seat.
 */
import { type Owners } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { isWritten } from '../../base/files';
import { INVITATION_FILE, locateOwnInvitation, readInvitationFile } from '../../invitation-format/invitation-file';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { listOpenInvitations } from '../membership/invitations';

/** @param owners the new value of `--owners`, which the directory has not recorded yet */
export function warnAboutSharedInvitations(directory: FleetDirectory, owners: Owners): string[] {
  if (owners === 'one') {
    const hadSeveralOwners = directory.record().owners === 'several';
    if (!hadSeveralOwners) return [];
    return [`later invitations of every cluster share ${INVITATION_FILE}; never give that file to another owner`];
  }
  const names = listSharedInvitees(directory);
  if (names.length === 0) return [];
  return [
    `any holder of ${directory.at(INVITATION_FILE)} can still use its open invitations; replace them with ` +
      `secagg routers invite ${names.join(' ')} --preapprove`,
  ];
}

/** Lists the nodes that have an open invitation in the shared file, and no file of their own that replaces it. */
function listSharedInvitees(directory: FleetDirectory): string[] {
  const path = directory.at(INVITATION_FILE);
  if (!isWritten(path)) return [];
  const sharedInvitations = readInvitationFile(path);
  return listOpenInvitations(directory.record(), directory.now())
    .filter(({ id, state }) => state === 'preapproved' && sharedInvitations.has(id))
    .map(({ id }) => id)
    .filter((id) => !isWritten(locateOwnInvitation(directory.path, id)));
}
