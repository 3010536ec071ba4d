/**
 * Sends the requests that operators and monitoring tools send, to reach their crash points. Responses are not checked.
 */
import { request } from 'undici';
import { encodeEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { issueCertificate } from '@secagg/protocol/internal/core/fleet/authority';
import { askToEnrol, invite } from '@secagg/protocol/internal/core/fleet/enrolment';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId } from '@secagg/schema';
import { enrolmentRequestMessage } from '@secagg/schema/internal/messages/fleet';
import { receiptMessage } from '@secagg/schema/internal/messages/round';
import { generateIdentityKey } from '@secagg/crypto';
import { type OpenApiDocument, listRoutes } from '@secagg/fixtures/operations';
import { type Fixture } from './fixture';
import { random } from '@secagg/test-support/random';
import { SCRAPE_HEADERS } from '@secagg/test-support/monitor-token';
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
  '/v1/own-values',
  '/v1/own-values/comparison?model=m',
  '/v1/own-values/success',
  '/v1/budget/history',
];

export async function probe(fixture: Fixture): Promise<void> {
  const probeNode = async (id: string) => {
    for (const path of NODE_PATHS) await send(fixture, id, path, { headers: SCRAPE_HEADERS });
  };
  await Promise.all([probeCoordinator(fixture), ...fixture.fleet.routers.map(probeNode)]);
}

async function probeCoordinator(fixture: Fixture): Promise<void> {
  const { fleet, rounds } = fixture;
  const write = (path: string, body: Uint8Array | string, type = 'application/cbor', method = 'POST') =>
    send(fixture, 'coordinator', path, { method, body, headers: { 'content-type': type } });
  await write('/v1/evidence', createEvidence(fleet));
  await write('/v1/enrolments', createEnrolment(fleet));
  // Send invalid bodies, because this coordinator is never rolled back and there is no signed login.
  for (const path of ['/v1/announcements', '/v1/progress-proofs', '/v1/session/signed'])
    await write(path, Buffer.of(0));
  // These requests have no valid token, so they are rejected.
  for (const method of ['POST', 'DELETE']) await write('/v1/session', '{"token":"none"}', 'application/json', method);

  const login = fleet.token === undefined ? {} : { headers: { authorization: `Bearer ${fleet.token}` } };
  const document = await send(fixture, 'coordinator', '/openapi.json', login);
  if (document === undefined) return;
  const known: Record<string, string> = { cluster: fleet.cluster, round: String(Math.max(1, ...rounds.keys())) };
  for (const { method, path } of listRoutes(JSON.parse(document) as OpenApiDocument)) {
    const filled = path.replace(/\{(\w+)\}/g, (_, name: string) => known[name] ?? 'none');
    if (method === 'GET') await send(fixture, 'coordinator', `${filled}?wait_ms=0`, login);
  }
}

/** Returns the response body, or undefined if the process is down or does not respond in time. */
async function send({ subjects }: Fixture, name: string, path: string, options = {}): Promise<string | undefined> {
  const url = subjects.get(name)?.url;
  if (url === undefined) return undefined;
  return request(`${url}${path}`, { headersTimeout: TIMEOUT_MS, bodyTimeout: TIMEOUT_MS, ...options })
    .then(({ body }) => body.text())
    .catch(() => undefined);
}

const INVITED_MS = 60_000;
let invited = 0;

/** Creates an enrolment request as an invited node would. The request is never approved. */
function createEnrolment({ authority, cluster, operator }: CrashFleet): Uint8Array {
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
  return enrolmentRequestMessage.encode(askToEnrol(invite(operator, terms, random), random(32)));
}

let culprits = 0;

/** Creates new evidence of misbehaviour, against a party that is certified only for this purpose. */
function createEvidence({ authority, cluster }: CrashFleet): Uint8Array {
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
  return encodeEvidence({
    kind: 'two-receipts',
    fleet: authority.fleet,
    party: id,
    certificates: [certificate],
    statements: [receipt(), receipt()],
  });
}
