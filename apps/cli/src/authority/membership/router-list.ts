/** Lists the routers that are invited, waiting for approval or certified. */
import { type Overview as CoordinatorOverview } from '@secagg/client';
import { describeContact, describeExpiredInvitee, listExpiredInvitees, listInvited } from './contacts';
import { type ClassifiedRequests, classifyRequests } from './approve';
import { describeRequest, fetchRequests, formatProblem, warnAboutForeign } from './approval-steps';
import { coordinatorUrl } from '../../fleet-directory/fleet-lookup';
import { addWarnings, CommandResult, type WithWarnings } from '../../base/output';
import { withCoordinator } from '../../requests/clients';
import { fleetOverview, formatCertificate, type Overview } from './overview';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';

export interface RouterList extends WithWarnings {
  readonly waiting: readonly (ReturnType<typeof describeRequest> & { readonly kind: string })[];
  readonly refused: ClassifiedRequests['refused'];
  readonly routers: Overview['certificates'];
  readonly invited: readonly string[];
  readonly expired?: readonly string[];
  readonly contacts: CoordinatorOverview['contacts'];
}

export async function listRouters(directory: FleetDirectory, coordinator?: string): Promise<CommandResult<RouterList>> {
  const url = coordinatorUrl(coordinator, directory);
  const requests = classifyRequests(directory, await fetchRequests(directory, url));
  const overview = await withCoordinator(url, { directory }, (client) => client.overview());
  const contacts = new Map(overview.contacts?.map((contact) => [contact.party, contact]));
  const record = directory.findRecord();
  const waitingIds = new Set<string>(requests.waiting.map(({ id }) => id));
  const hasNoRequest = (name: string): boolean => !waitingIds.has(name);
  const invited = listInvited(record, overview).filter(hasNoRequest);
  const expired = listExpiredInvitees(record, overview).filter(hasNoRequest);
  const { certificates } = fleetOverview(directory, directory.now());
  const routers = certificates.filter(({ roles }) => roles.includes('router') || roles.includes('committee'));
  const waiting = requests.waiting.map((request) => ({
    ...describeRequest(request),
    kind: request.invitation ? 'join' : 'renew',
  }));
  const warnings = [...warnAboutForeign(directory, requests.waiting), ...expired.map(describeExpiredInvitee)];
  const lines = [
    ...waiting.map(({ id, kind, invited_by, roles, public_key }) => {
      const why = kind === 'renew' ? 'requests a renewal' : `invited by ${invited_by} as ${roles?.join(' and ')}`;
      return `waiting      ${id}: ${why}, key ${public_key}`;
    }),
    ...requests.refused.map((request) => `rejected     ${formatProblem(request)}`),
    ...warnings.map((warning) => `warning      ${warning}`),
    ...invited.map((id) => `invited      ${id}: has not joined yet`),
    ...routers.map((router) => {
      const contact = contacts.get(router.id);
      return formatCertificate(router) + (contact ? `; ${describeContact(contact)}` : '');
    }),
    ...(waiting.length > 0 ? ['to admit them, run secagg routers approve <names...>'] : []),
  ];
  const json = {
    waiting,
    refused: requests.refused,
    routers,
    invited,
    ...(expired.length > 0 && { expired }),
    contacts: overview.contacts,
  };
  return new CommandResult(addWarnings(json, warnings), lines.join('\n'));
}
