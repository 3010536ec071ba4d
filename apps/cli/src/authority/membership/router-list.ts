/** Lists the routers that are invited, waiting for approval or certified. */
import { describeContact, describeExpiredInvitee, listExpiredInvitees, listInvited } from './contacts';
import { classifyRequests } from './approve';
import { describeRequest, fetchRequests, formatProblem, warnAboutForeign } from './approval-steps';
import { coordinatorUrl } from '../directory/fleet-lookup';
import { addWarnings, CommandResult } from '../../output';
import { withCoordinator } from '../../services';
import { fleetOverview, formatCertificate } from './overview';
import { type FleetDirectory } from '../directory/fleet-directory';

export async function listRouters(directory: FleetDirectory, coordinator?: string): Promise<CommandResult> {
  const url = coordinatorUrl(coordinator, directory);
  const found = classifyRequests(directory, await fetchRequests(directory, url));
  const overview = await withCoordinator(url, { directory }, (client) => client.overview());
  const contacts = new Map(overview.contacts?.map((contact) => [contact.party, contact]));
  const [invited, expired] = [listInvited, listExpiredInvitees].map((list) =>
    list(directory.findRecord(), overview).filter((name) => !found.waiting.some(({ id }) => id === name)),
  );
  const { certificates } = fleetOverview(directory, directory.now());
  const routers = certificates.filter(({ roles }) => roles.includes('router') || roles.includes('committee'));
  const waiting = found.waiting.map((each) => ({
    ...describeRequest(each),
    kind: each.invitation ? 'join' : 'renew',
  }));
  const warnings = [...warnAboutForeign(directory, found.waiting), ...expired.map(describeExpiredInvitee)];
  const lines = [
    ...waiting.map(({ id, kind, invited_by, roles, public_key }) => {
      const why = kind === 'renew' ? 'requests a renewal' : `invited by ${invited_by} as ${roles?.join(' and ')}`;
      return `waiting      ${id}: ${why}, key ${public_key}`;
    }),
    ...found.refused.map((each) => `rejected     ${formatProblem(each)}`),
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
    refused: found.refused,
    routers,
    invited,
    ...(expired.length > 0 && { expired }),
    contacts: overview.contacts,
  };
  return new CommandResult(addWarnings(json, warnings), lines.join('\n'));
}
