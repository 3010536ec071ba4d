/** Creates callers with various credentials for a coordinator. */
import { generateIdentityKey } from '@secagg/crypto';
import { systemRandom } from '@secagg/host/identity-file';
import { askToEnrol, invite } from '@secagg/protocol/internal/core/fleet/enrolment';
import { type ReaderKeys, signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type EnrolmentRequest } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { request } from 'undici';
import { type CoordinatorFleet } from './fleet';

export const DAY_MS = 86_400_000;

/** Returns the headers for a path and query. */
export type Caller = (target: string) => Record<string, string>;

export const stranger: Caller = () => ({});

export const signWith =
  (keys: ReaderKeys, offsetMs = 0): Caller =>
  (target) => ({ 'secagg-signature': signRead(keys, target, Date.now() + offsetMs) });

export const getKeys = (fleet: CoordinatorFleet, { id, secretKey, nextKey }: Identity): ReaderKeys => ({
  authorityKey: fleet.authority.publicKey,
  party: id,
  secretKeys: [secretKey, nextKey],
});

/** Issues an invitation that lasts ten days. */
export function inviteRouter(
  fleet: CoordinatorFleet,
  name: string,
  { issuedAtMs = Date.now(), operator = fleet.operator } = {},
): { invitee: Caller; pending: Caller; enrolment: EnrolmentRequest } {
  const id = partyId.parse(name);
  const { publicKey: authorityKey } = fleet.authority;
  const terms = { fleet: fleet.view.fleet, authorityKey, id, organisation: 'test', cluster: fleet.cluster, issuedAtMs };
  const token = invite(operator, { ...terms, roles: ['router'], notAfterMs: issuedAtMs + 10 * DAY_MS }, systemRandom);
  const { secretKey } = generateIdentityKey(systemRandom);
  return {
    invitee: signWith({ authorityKey, party: id, secretKeys: [token.secret], invitation: token.invitation }),
    pending: signWith(getKeys(fleet, { id, secretKey })),
    enrolment: askToEnrol(token, secretKey),
  };
}

/** Returns `admitted`, or the code with which the coordinator rejected the caller's credentials. */
export async function checkAccess(origin: string, target: string, caller: Caller, method = 'GET'): Promise<string> {
  const { statusCode, body } = await request(origin + target, { method, headers: caller(target) });
  const text = await body.text();
  return [401, 403].includes(statusCode) || text.includes('"read_denied"')
    ? (JSON.parse(text) as { code: string }).code
    : 'admitted';
}
