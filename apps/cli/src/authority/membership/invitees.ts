/** Chooses the roles of invited parties and checks their names. */
import { isClusterMember } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type PartyId } from '@secagg/schema';
import { listUnrevoked } from '../signing/documents';
import { type Invitee } from './invitations';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';

/** In a fleet that was created with `--nodes`, a candidate outside the cluster's members serves only on the committee. */
export function assignRoles(
  directory: FleetDirectory,
  ids: readonly PartyId[],
  hash: string,
  given?: Invitee['roles'],
): Invitee[] {
  const { committee, clusters } = directory.policy();
  const hasNamedNodes = directory.findRecord()?.init_options?.['--nodes'] !== undefined;
  const terms = clusters.find((entry) => entry.cluster === hash);
  return ids.map((id): Invitee => {
    if (given) return { id, roles: [...new Set(given)].sort() };
    if (!committee.candidates.includes(id)) return { id, roles: ['router'] };
    const isOutside = hasNamedNodes && terms && !isClusterMember(terms, id);
    return { id, roles: isOutside ? ['committee'] : ['committee', 'router'] };
  });
}

export function warnAboutCertified(directory: FleetDirectory, ids: readonly PartyId[]): string[] {
  const invited = new Set(ids);
  return (directory.findRecord() ? listUnrevoked(directory) : [])
    .filter(({ id, not_after_ms: endMs }) => invited.has(id) && directory.now() <= endMs)
    .map(
      ({ id }) =>
        `${id} already has a certificate; to replace the node, run secagg routers revoke ${id} and then invite it again`,
    );
}
