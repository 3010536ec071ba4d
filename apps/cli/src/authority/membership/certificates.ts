/** Issues and renews certificates at the operator's request. */
import { formatSuggestion } from '@secagg/host/settings/text-value';
import { type Role } from '@secagg/schema/internal/messages/fleet';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { certify, changePolicy, listUnrevoked, signNextRoster } from '../signing/documents';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { CommandError } from '../../base/output';
import { completeRevocations } from '../../fleet-directory/revocations';

interface IssueOptions {
  readonly roles: Role[];
  readonly days: number;
  readonly publicKey?: Uint8Array;
  readonly organisation?: string;
}

/**
 * Reissues certificates with new serial numbers and later expiry dates, without revoking the old ones. The keys stay
 * the same unless `next` is given.
 */
export function signRenewals(directory: FleetDirectory, names: readonly string[], days: number, next?: Uint8Array) {
  const authority = directory.authority();
  completeRevocations(directory);
  const renewable = listUnrevoked(directory);
  const ids = renewable.map(({ id }) => id);
  const named = new Set(names);
  const [unknown] = named.difference(new Set(ids));
  if (unknown !== undefined)
    throw new CommandError(`${unknown} has no certificate to renew${formatSuggestion(unknown, ids)}`);
  const chosen = renewable.filter(({ id }) => names.length === 0 || named.has(id));
  const subjects = chosen.map(({ id, roles, organisation, public_key }) => ({
    id,
    roles,
    organisation,
    publicKey: next ?? public_key,
    days,
  }));
  certify(directory, authority, subjects);
  const untilMs = directory.now() + days * DAY_MS;
  if (names.length === 0) changePolicy(directory, authority, { not_after_ms: untilMs });
  signNextRoster(directory);
  return { renewed: chosen.map(({ id }) => id), until: new Date(untilMs).toISOString() };
}

export function certifyParty(directory: FleetDirectory, id: string, { roles, days, ...given }: IssueOptions) {
  return directory.withLock(() => {
    if (listUnrevoked(directory).some((certificate) => certificate.id === id))
      throw new CommandError(`${id} already has a certificate; revoke it first: secagg fleet roster --revoke ${id}`);
    const authority = directory.authority();
    completeRevocations(directory);
    const { organisation = authority.fleet } = given;
    const key = given.publicKey ? { publicKey: given.publicKey, secretKey: undefined } : directory.partyKey(id);
    const [{ serial, path }] = certify(directory, authority, [{ ...key, id, roles, organisation, days }]);
    return { id, serial, folder: path };
  });
}
