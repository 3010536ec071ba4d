/**
 * Sends the requests that operators and monitoring tools send, to reach their crash points. Responses are not checked.
 */
import { request } from 'undici';
import { askToEnrol, encodeEvidence, invite, issueCertificate, signDocument } from '@secagg/protocol';
import { enrolmentRequestMessage, type PartyId, receiptMessage } from '@secagg/schema';
import { generateIdentityKey } from '@secagg/crypto';
import { type Fixture } from './fixture';
import { random } from '@secagg/sandbox/random';
import { type CrashFleet } from './crash-fleet';

const TIMEOUT_MS = 2000;
const NODE_PATHS = [
  '/healthz',
  '/readyz',
  '/readyz/store',
  '/metrics',
  '/v1/status',
  '/v1/signal',
  '/v1/priors',
  '/v1/history?model=m&task=t',
  '/v1/budget/history',
];

export async function probe(fixture: Fixture): Promise<void> {
  const { fleet, subjects } = fixture;
  const fetchAll = async (name: string, paths: readonly string[]) => {
    for (const path of paths) {
      const url = subjects.get(name)?.url;
      if (url !== undefined) await send(`${url}${path}`);
    }
  };
  const coordinator = async () => {
    const url = subjects.get('coordinator')?.url;
    if (url !== undefined) {
      await accuse(url, fleet);
      await requestCertificate(url, fleet);
      // Send invalid bodies, because this coordinator is never rolled back and there is no signed login.
      for (const path of ['/v1/announcements', '/v1/session/signed'])
        await send(`${url}${path}`, { body: Buffer.of(0) });
      // No logins are configured, so these requests are rejected.
      for (const method of ['POST', 'DELETE'] as const)
        await send(`${url}/v1/session`, { body: '{"token":"none"}', type: 'application/json', method });
    }
    await fetchAll('coordinator', await coordinatorPaths(fixture));
  };
  await Promise.all([coordinator(), ...fleet.routers.map((id) => fetchAll(id, NODE_PATHS))]);
}

/** Lists all GET paths in the coordinator's OpenAPI document. Unknown path parameters get a placeholder value. */
async function coordinatorPaths({ fleet, subjects, rounds }: Fixture): Promise<string[]> {
  const url = subjects.get('coordinator')?.url;
  const document = url === undefined ? undefined : await send(`${url}/openapi.json`);
  if (document === undefined) return [];
  const { paths } = JSON.parse(document) as { paths: Record<string, Record<string, unknown>> };
  const round = Math.max(1, ...rounds.keys());
  return Object.entries(paths)
    .filter(([, methods]) => 'get' in methods)
    .map(
      ([path]) =>
        `${path
          .replace('{cluster}', fleet.cluster)
          .replace('{round}', String(round))
          .replace(/\{\w+\}/g, 'none')}?wait_ms=0`,
    );
}

interface Sent {
  readonly body: Uint8Array | string;
  readonly type?: string;
  readonly method?: 'POST' | 'DELETE';
}

/** Returns the response body, or undefined on an error or timeout. */
async function send(url: string, sent?: Sent): Promise<string | undefined> {
  const { body, type = 'application/cbor', method = 'POST' } = sent ?? {};
  const limits = { headersTimeout: TIMEOUT_MS, bodyTimeout: TIMEOUT_MS };
  try {
    const reply = await request(url, {
      ...limits,
      ...(sent ? { method, body, headers: { 'content-type': type } } : {}),
    });
    return await reply.body.text();
  } catch {
    return undefined;
  }
}

const INVITED_MS = 60_000;
let invited = 0;

/** Submits an enrolment request as an invited node would. The request is never approved. */
async function requestCertificate(url: string, { authority, cluster, operator }: CrashFleet): Promise<void> {
  invited += 1;
  const issuedAtMs = Date.now();
  const terms = {
    fleet: authority.fleet,
    authorityKey: authority.publicKey,
    id: `invited-${invited}` as PartyId,
    roles: ['router' as const],
    organisation: 'crash-test',
    cluster,
    issuedAtMs,
    notAfterMs: issuedAtMs + INVITED_MS,
  };
  const body = enrolmentRequestMessage.encode(askToEnrol(invite(operator, terms, random), random(32)));
  await send(`${url}/v1/enrolments`, { body });
}

let culprits = 0;

/** Submits new evidence of misbehaviour, against a party that is certified only for this purpose. */
async function accuse(url: string, { authority, cluster }: CrashFleet): Promise<void> {
  culprits += 1;
  const id = `culprit-${culprits}` as PartyId;
  const { publicKey, secretKey } = generateIdentityKey(random);
  const nowMs = Date.now();
  const certificate = issueCertificate(authority, {
    id,
    roles: ['coordinator'],
    publicKey,
    organisation: 'crash-test',
    serial: 1_000_000 + culprits,
    notBeforeMs: nowMs - 60_000,
    notAfterMs: nowMs + 60_000,
  });
  const receipt = () =>
    signDocument(
      receiptMessage,
      authority.fleet,
      {
        v: 1,
        fleet: authority.fleet,
        cluster,
        round: 1 as never,
        config_hash: new Uint8Array(32),
        router: 'router-0' as PartyId,
        coordinator: id,
        header_hash: random(32),
      },
      secretKey,
    );
  const body = encodeEvidence({
    kind: 'two-receipts',
    fleet: authority.fleet,
    party: id,
    certificates: [certificate],
    statements: [receipt(), receipt()],
  });
  await send(`${url}/v1/evidence`, { body });
}
