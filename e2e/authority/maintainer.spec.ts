/** Tests the maintainer with a shifted clock, interruptions, and a mock coordinator that can serve anything. */
import fs from 'node:fs';
import { createServer, type Server } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { askToEnrol, askToRenew } from '@secagg/protocol/internal/core/fleet/enrolment';
import { type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { secondsLeft, storedFreshness, takeFreshness } from '@secagg/protocol/internal/core/fleet/freshness';
import { updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { listen } from '@secagg/test-support/ports';
import { type EnrolmentRequest, type PartyId } from '@secagg/schema';
import {
  enrolmentRequestMessage,
  fleetDocumentsMessage,
  invitationMessage,
  type InvitationToken,
} from '@secagg/schema/internal/messages/fleet';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { readInvitationFile } from '../../apps/cli/src/invitation-format/invitation-file';
import { readSecret } from '../../apps/cli/src/base/files';
import { Fleet } from '../support/fleet';
import { initFleet, maintain } from '../support/membership';

const node = { id: 'a' as PartyId, secretKey: new Uint8Array(32).fill(1) };
const otherKey = new Uint8Array(32).fill(2);
const realNow = Date.now;
let fleet: Fleet;
let server: Server;
let view: FleetView;
let proof: Uint8Array;
let requests: Uint8Array[];
let days: number;
let beforeUpload: (() => Promise<unknown>) | undefined;

async function respond(route: string, body: Uint8Array): Promise<Uint8Array | string | undefined> {
  if (route === 'GET /v1/fleet') return fleetDocumentsMessage.encode(view.documents);
  if (route === 'GET /v1/freshness') return proof;
  if (route === 'GET /v1/enrolments') {
    const claims = { id: 'x', kind: 'join', organisation: 'x', roles: [], invited_by: null, public_key: '', at: '' };
    const enrolments = requests.map((bytes) => ({ ...claims, request: Buffer.from(bytes).toString('base64') }));
    return JSON.stringify({ enrolments });
  }
  const delay = beforeUpload;
  beforeUpload = undefined;
  await delay?.();
  if (route.endsWith('/v1/fleet')) {
    const documents = fleetDocumentsMessage.decode(body);
    updateFleet(view, documents);
    view = verifyFleet(view.authorityKey, documents);
  } else {
    takeFreshness({ view, freshness: storedFreshness(proof) }, freshnessProofMessage.decode(body), Date.now());
    proof = body;
  }
  return undefined;
}

const readToken = (name: string) =>
  readInvitationFile(fleet.directory.at('invitations', `${name}.txt`)).get(name) as InvitationToken;
const readOperatorKey = () => readSecret(fleet.directory.at('parties', 'operator', 'identity.key'));
const listMembers = () =>
  [...view.certificates.values()].flatMap(({ id, serial }) => (view.revoked.has(serial) ? [] : id));
const getDaysLeft = (id: PartyId) =>
  Math.min(...Object.values(secondsLeft({ view, freshness: storedFreshness(proof) }, id, Date.now()))) / 86_400;
function relay(request: EnrolmentRequest): void {
  requests = [enrolmentRequestMessage.encode(request)];
}

beforeEach(async () => {
  days = 0;
  jest.spyOn(Date, 'now').mockImplementation(() => realNow() + days * DAY_MS);
  server = createServer((request, response) => {
    buffer(request)
      .then((body) => respond(`${request.method} ${request.url}`, new Uint8Array(body)))
      .then(
        (body) => response.writeHead(body ? 200 : 204).end(body),
        ({ code, message }: { code: string; message: string }) =>
          response
            .writeHead(403, { 'content-type': 'application/problem+json' })
            .end(JSON.stringify({ type: 'about:blank', title: code, status: 403, code, detail: message })),
      );
  });
  fleet = new Fleet();
  fleet.url = await listen(server);
  await initFleet(fleet, '--owners several --nodes a,b,c,d');
  view = verifyFleet(fleet.directory.publicKey(), fleet.directory.documents());
  proof = new Uint8Array(fs.readFileSync(fleet.directory.at('freshness.cbor')));
  relay(askToEnrol(readToken('a'), node.secretKey));
  expect(await maintain(fleet)).toEqual(['approved a', 'signed freshness']);
});
afterEach(() => {
  jest.restoreAllMocks();
  server.closeAllConnections();
  server.close();
  return fleet.close();
});

it('signs freshness after a day, and nothing before', async () => {
  days = 0.75;
  expect(await maintain(fleet)).toEqual([]);
  days = 1;
  expect(await maintain(fleet)).toEqual(['signed freshness']);
});

it('keeps every document valid for 405 days without any request', async () => {
  const renewals: string[] = [];
  for (days = 5; days <= 405; days += 5) {
    for (const id of listMembers()) expect(getDaysLeft(id)).toBeGreaterThan(2);
    renewals.push(...(await maintain(fleet)).filter((event) => event !== 'signed freshness'));
  }
  expect(renewals).toEqual(['a', 'coordinator', 'operator', 'policy', 'roster'].map((name) => `renewed ${name}`));
});

it('retains lifetimes, even if a hand-over signed the policy again', async () => {
  await fleet.json('fleet policy --valid-days 40');
  await fleet.json('fleet renew a --days 30');
  days = 20;
  await fleet.json('fleet hand-over');
  await fleet.json('fleet roster --days 10');
  days = 39;
  await maintain(fleet);
  const ends = [view.policy, view.certificates.get(node.id), view.roster].map((signed) => signed?.not_after_ms ?? 0);
  expect(ends.map((endMs) => Math.round((endMs - Date.now()) / DAY_MS))).toEqual([40, 30, 10]);
});

it("approves a node's new key only near the expiry", async () => {
  relay(askToRenew(view, node, otherKey, Date.now()));
  expect(await maintain(fleet)).toEqual([]);
  days = 340;
  relay(askToRenew(view, node, otherKey, Date.now()));
  expect(await maintain(fleet)).toContain('renewed a');
  expect(view.certificates.get(node.id)?.public_key).toEqual(identityPublicKey(otherKey));
});

it('completes a pass that was interrupted before any one of its writes', async () => {
  await fleet.json('fleet policy --valid-days 1');
  days = 2;
  relay(askToEnrol(readToken('b'), otherKey));
  const before = { view, proof };
  const rename = fs.renameSync;
  let writesLeft = Infinity;
  jest.spyOn(fs, 'renameSync').mockImplementation((from, to) => {
    if (writesLeft-- <= 0) throw new Error('interrupted');
    rename(from, to);
  });
  let writes = 0;
  for (let status = 1; status !== 0; writes++) {
    ({ view, proof } = before);
    const copy = `copy-${writes}`;
    fs.cpSync(fleet.directory.path, fleet.at(copy), { recursive: true });
    writesLeft = writes;
    ({ status } = await fleet.run('fleet maintain --once', copy));
    writesLeft = Infinity;
    await maintain(fleet, copy);
    expect(listMembers()).toEqual(['a', 'b', 'coordinator', 'operator']);
    expect(getDaysLeft(node.id)).toBeGreaterThan(0.5);
  }
  expect(writes).toBeGreaterThan(6);
});

it('approves a node once if two maintainers run concurrently', async () => {
  relay(askToEnrol(readToken('b'), otherKey));
  expect((await Promise.all([maintain(fleet), maintain(fleet)])).flat()).toEqual(['approved b', 'signed freshness']);
});

it('builds on a revocation that another copy published', async () => {
  fs.cpSync(fleet.directory.path, fleet.at('copy'), { recursive: true });
  await fleet.json('routers revoke a', 'copy');
  days = 360;
  await maintain(fleet);
  expect(await maintain(fleet, 'copy')).toEqual(['signed freshness']);
  expect(await maintain(fleet)).toEqual([]);
  expect(listMembers()).toEqual(['coordinator', 'operator']);
});

it.each(['fleet maintain --once', 'fleet renew operator', 'fleet hand-over'])(
  'upholds a revocation in a restored directory during %s',
  async (line) => {
    fs.cpSync(fleet.directory.path, fleet.at('restored'), { recursive: true });
    await fleet.json('fleet renew a');
    await fleet.json('fleet roster --revoke a', 'restored');
    const { status, out, err } = await fleet.run(line, 'restored');
    expect({ status, text: out + err }).toEqual({ status: 0, text: expect.stringContaining('a stays revoked') });
    expect(listMembers()).toEqual(['coordinator', 'operator']);
  },
);

describe('with a malicious coordinator', () => {
  it('lets a revocation proceed while an upload stalls', async () => {
    relay(askToEnrol(readToken('b'), otherKey));
    beforeUpload = () => fleet.json('routers revoke a');
    await maintain(fleet);
    expect(listMembers()).toEqual(['b', 'coordinator', 'operator']);
  });

  it("ignores other terms that were signed for a preapproved invitation's key", async () => {
    const token = readToken('b');
    const terms = { ...invitationMessage.decode(token.invitation.body), id: 'intruder' as PartyId };
    relay(
      askToEnrol({ ...token, invitation: signDocument(invitationMessage, 'acme', terms, readOperatorKey()) }, otherKey),
    );
    expect(await fleet.run('fleet maintain --once')).toMatchObject({
      out: '',
      err: expect.stringContaining('intruder is waiting'),
    });
  });

  it("does not replace the operator's key", async () => {
    days = 340;
    relay(askToRenew(view, { id: 'operator' as PartyId, secretKey: readOperatorKey() }, otherKey, Date.now()));
    expect(await maintain(fleet)).toEqual(['signed freshness']);
  });

  it('does not readmit a revoked node from a replayed roster and request', async () => {
    const old = view;
    await fleet.json('routers revoke a');
    for (days of [0, 360]) {
      view = old;
      await maintain(fleet);
      expect(listMembers()).toEqual(['coordinator', 'operator']);
    }
  });

  it('does not restore a deleted party from a replayed roster', async () => {
    // A revocation covers the first and the last serial number, so replay a roster from between them.
    await fleet.json('fleet renew a');
    const old = view;
    await fleet.json('fleet renew a');
    await fleet.json('routers revoke a');
    fs.rmSync(fleet.directory.at('parties', 'a'), { recursive: true });
    await fleet.json('fleet roster');
    view = old;
    expect((await fleet.run('fleet maintain --once')).err).toContain('older roster');
    expect(fs.existsSync(fleet.directory.at('parties', 'a'))).toBe(false);
  });

  it('continues to renew if a request is malformed', async () => {
    requests = [new Uint8Array(3)];
    days = 360;
    expect(await maintain(fleet)).toContain('renewed a');
  });
});
