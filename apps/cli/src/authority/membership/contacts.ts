/** Shows the operator which nodes are running, and which have yet to join. */
import { type Overview } from '@secagg/client';
import { describeDecline } from '@secagg/conditions/declines';
import { listOpenInvitations } from './invitations';
import { type FleetRecord } from '../../fleet-directory/fleet-record';

type Contact = NonNullable<Overview['contacts']>[number];

const MAX_CONTACTS_SHOWN = 20;

export const formatMinute = (time: string): string => `${time.slice(0, 16).replace('T', ' ')} UTC`;

export function describeContact({ in_contact: isConnected, last_seen: lastSeen, declines }: Contact): string {
  const state = isConnected === null ? 'not connected yet' : isConnected ? 'connected' : 'missing';
  const decline = declines === undefined ? '' : `; declines rounds, because ${describeDecline(declines)}`;
  return `${state}, ${lastSeen === null ? 'no known contact' : `last contact ${formatMinute(lastSeen)}`}${decline}`;
}

const rank = ({ in_contact: isConnected, declines }: Contact): number => (isConnected ? (declines ? 1 : 2) : 0);

/** Lists the missing nodes first, and then those that decline rounds. */
export function formatContacts({ contacts = [] }: Overview): string[] {
  const shown = [...contacts].sort((a, b) => rank(a) - rank(b)).slice(0, MAX_CONTACTS_SHOWN);
  const width = Math.max(...shown.map(({ party }) => party.length));
  const omitted = contacts.length - shown.length;
  return [
    ...shown.map((contact) => `node       ${contact.party.padEnd(width)}  ${describeContact(contact)}`),
    ...(omitted > 0 ? [`           and ${omitted} more; run secagg routers list`] : []),
  ];
}

/** Returns the nodes whose invitations all expired unused. With periods, the minimum of a round may still count them. */
export function listExpiredInvitees(record: FleetRecord | undefined, overview: Overview): string[] {
  if (record?.fleet !== overview.fleet || !overview.contacts) return [];
  // Every invitation was still valid at time 0.
  const unused = new Set(listOpenInvitations(record, 0).map(({ id }) => id));
  for (const { id } of listOpenInvitations(record)) unused.delete(id);
  for (const { party } of overview.contacts) unused.delete(party);
  return [...unused].sort();
}

export const describeExpiredInvitee = (id: string): string =>
  `${id} did not join before its invitation expired; run secagg routers invite ${id} --preapprove, or secagg routers ` +
  `revoke ${id} so that no round's minimum counts it`;

/** Returns the invited nodes that have not been admitted. Only the fleet directory knows them. */
export function listInvited(record: FleetRecord | undefined, { fleet, contacts }: Overview): string[] {
  if (record?.fleet !== fleet || !contacts) return [];
  const invited = new Set(listOpenInvitations(record).map(({ id }) => id));
  for (const { party } of contacts) invited.delete(party);
  return [...invited].sort();
}
