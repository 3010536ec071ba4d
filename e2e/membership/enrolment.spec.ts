/** Tests enrolment with an offline authority and with a coordinator that replays old requests. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { askToEnrol, parseInvitation } from '@secagg/protocol/internal/core/fleet/enrolment';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex, isSignedBy } from '@secagg/protocol/internal/core/wire/documents';
import { type EnrolmentRequest, type PartyId } from '@secagg/schema';
import {
  enrolmentMessage,
  enrolmentRequestMessage,
  fleetDocumentsMessage,
  invitationMessage,
} from '@secagg/schema/internal/messages/fleet';
import { listen } from '@secagg/test-support/ports';
import { FleetDirectory } from '../../apps/cli/src/fleet-directory/fleet-directory';
import { json, secagg } from '../../apps/cli/test/support/secagg';

let folder: string;
let server: Server;
let url: string;
let shown: EnrolmentRequest[];
let published: Uint8Array | undefined;
let isUnavailable: boolean;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'secagg-enrolment-'));
  shown = [];
  published = undefined;
  isUnavailable = false;
  server = createServer((request, response) => {
    if (request.method === 'GET' && request.url === '/v1/fleet') {
      if (published) response.end(published);
      else response.writeHead(404).end();
      return;
    }
    if (request.method === 'GET') {
      const enrolments = shown.map((each) => ({
        id: 'whatever it says',
        kind: 'join',
        organisation: 'x',
        roles: [],
        invited_by: null,
        public_key: '',
        at: '',
        request: Buffer.from(enrolmentRequestMessage.encode(each)).toString('base64'),
      }));
      response.setHeader('content-type', 'application/json').end(JSON.stringify({ enrolments }));
      return;
    }
    void buffer(request).then((body) => {
      if (isUnavailable) return void response.writeHead(500).end();
      if (request.url === '/v1/fleet') published = new Uint8Array(body);
      response.writeHead(204).end();
    });
  });
  url = await listen(server);
});
afterEach(() => {
  server.closeAllConnections();
  server.close();
  rmSync(folder, { recursive: true });
});

const at = (...names: string[]) => join(folder, ...names);
const dir = (name: string) => ['--dir', at(name)];
const POLICY = '--owners several --nodes router-1,router-2,router-3,router-4,router-7,router-8 --models m'.split(' ');
const init = () => json('fleet', 'init', 'trial', '--cluster', 'eu', '--coordinator', url, ...POLICY, ...dir('a'));

async function createInvitation(name: string): Promise<string> {
  const { invitations } = (await json('routers', 'invite', name, ...dir('a'))) as { invitations: { join: string }[] };
  return invitations[0].join.split(' ').at(-1) as string;
}

const listRoster = (bytes = published) => {
  const key = new FleetDirectory(at('a')).publicKey();
  return [...verifyFleet(key, fleetDocumentsMessage.decode(bytes as Uint8Array)).certificates.keys()];
};

it('approves routers offline through a requests file and a signed file', async () => {
  await init();
  const secretKey = new Uint8Array(32).fill(5);
  shown = [askToEnrol(parseInvitation(await createInvitation('router-7')), secretKey)];
  await json('fleet', 'freshness', 'lend', ...dir('a'));
  cpSync(at('a'), at('online'), { recursive: true });
  rmSync(at('online', 'authority.key'));
  // Create a new online key that has not been copied to the online machine yet.
  await json('fleet', 'freshness', 'lend', ...dir('a'));

  expect(await json('routers', 'approve', 'router-7', '--out', at('requests.json'), ...dir('online'))).toMatchObject({
    approved: [{ id: 'router-7', invited_by: 'operator', roles: ['router'] }],
    file: at('requests.json'),
  });
  expect(published).toBeUndefined();
  const files = [at('requests.json'), '--out', at('signed.json')];
  expect((await secagg('fleet', 'sign', at('requests.json'), 'router-8', ...dir('a'))).err).toContain('router-8');
  await json('fleet', 'sign', ...files, '--all', ...dir('a'));
  expect(await json('fleet', 'publish', '--signed', at('signed.json'), ...dir('online'))).toMatchObject({ roster: 2 });
  expect(listRoster()).toEqual(['coordinator', 'operator', 'router-7']);
  expect(await json('fleet', 'freshness', 'renew', ...dir('online'))).toMatchObject({ roster: 2 });
  // Approving without names or --all is a usage error.
  expect((await secagg('routers', 'approve', ...dir('a'))).status).toBe(2);
});

it('accepts an invitation only once, even if replayed after revocation', async () => {
  await init();
  const token = parseInvitation(await createInvitation('router-7'));
  shown = [askToEnrol(token, new Uint8Array(32).fill(5))];
  await json('routers', 'approve', '--all', ...dir('a'));
  expect((await secagg('routers', 'approve', '--all', ...dir('a'))).err).toContain('no pending certificate requests');
  await json('routers', 'revoke', 'router-7', ...dir('a'));
  for (const key of [5, 6]) {
    shown = [askToEnrol(token, new Uint8Array(32).fill(key))];
    const { status, err } = await secagg('routers', 'approve', '--all', ...dir('a'));
    expect({ status, err }).toEqual({ status: 1, err: expect.stringContaining('has already been used') });
  }
  // A new invitation readmits the router.
  shown = [askToEnrol(parseInvitation(await createInvitation('router-7')), new Uint8Array(32).fill(6))];
  await json('routers', 'approve', '--all', ...dir('a'));
  expect(listRoster()).toContain('router-7');
});

it.each(['router-7', '--all'])('publishes an earlier approval of %s once the coordinator is back', async (who) => {
  await init();
  await json('fleet', 'publish', ...dir('a'));
  shown = [askToEnrol(parseInvitation(await createInvitation('router-7')), new Uint8Array(32).fill(5))];
  isUnavailable = true;
  expect((await secagg('routers', 'approve', who, ...dir('a'))).status).not.toBe(0);
  isUnavailable = false;
  await json('routers', 'approve', who, ...dir('a'));
  expect(listRoster()).toContain('router-7');
  expect((await secagg('routers', 'approve', who, ...dir('a'))).status).toBe(1);
});

it('explains when a new node needs an approval', async () => {
  await init();
  await json('fleet', 'publish', ...dir('a'));
  const { next } = await json('join', url, await createInvitation('router-7'), '--dir', at('node'));
  expect(next).toMatch(/if secagg status keeps showing not_on_roster, .* secagg routers approve$/);
});

it("changes a joined router's port without enrolling again", async () => {
  await init();
  await json('fleet', 'publish', ...dir('a'));
  const join = (...args: string[]) => json('join', url, invitation, '--dir', at('node'), ...args);
  const invitation = await createInvitation('router-7');
  const port = () => (JSON.parse(readFileSync(at('node/router-node.json'), 'utf8')) as { port: number }).port;
  expect((await join()).start).toBe(`SECAGG_CONFIG=${at('node/router-node.json')} secagg router-node`);
  expect(JSON.parse(readFileSync(at('node/router-node.json'), 'utf8'))).toMatchObject({
    port: 8500,
    fleetAdvice: 'verify',
    maxCostRatio: 2,
  });
  expect((await join()).spending_ceiling).toMatch(/^2 times the cost of your default model/);
  shown = [enrolmentRequestMessage.decode(new Uint8Array(readFileSync(at('node/enrolment.cbor'))))];
  await json('routers', 'approve', 'router-7', ...dir('a'));
  isUnavailable = true;
  expect((await join('--port', '8511')).next).toContain('start');
  expect(port()).toBe(8511);
  await join();
  expect(port()).toBe(8511);
});

describe('two operators with separate copies of the fleet directory', () => {
  const ask = async (name: string, key: number) =>
    askToEnrol(parseInvitation(await createInvitation(name)), new Uint8Array(32).fill(key));
  const certificates = () =>
    verifyFleet(new FleetDirectory(at('a')).publicKey(), fleetDocumentsMessage.decode(published as Uint8Array));

  beforeEach(async () => {
    await init();
    await json('fleet', 'publish', ...dir('a'));
    cpSync(at('a'), at('b'), { recursive: true });
  });

  it("can each admit a router without dropping the other's", async () => {
    shown = [await ask('router-7', 5), await ask('router-8', 6)];
    await json('routers', 'approve', 'router-7', ...dir('a'));
    await json('routers', 'approve', 'router-8', ...dir('b'));
    expect(listRoster()).toEqual(['coordinator', 'operator', 'router-7', 'router-8']);
    await json('routers', 'revoke', 'router-8', ...dir('a'));
    const { revoked, certificates: found } = certificates();
    expect([...revoked]).toEqual([found.get('router-8' as PartyId)?.serial]);
    // An invitation used in one copy cannot be reused in the other.
    expect((await secagg('routers', 'approve', 'router-8', ...dir('a'))).err).toContain('has already been used');
  });

  it('resolve a duplicate serial number by reissuing the certificate', async () => {
    shown = [await ask('router-7', 5)];
    const { serial } = await json('fleet', 'issue', 'router-8', '--roles', 'router', ...dir('b'));
    await json('fleet', 'roster', ...dir('b'));
    await json('routers', 'approve', 'router-7', ...dir('a'));
    expect(certificates().certificates.get('router-7' as PartyId)?.serial).toBe(serial);
    await json('fleet', 'publish', ...dir('b'));
    expect(listRoster()).toEqual(['coordinator', 'operator', 'router-7', 'router-8']);
  });

  it('revoke the right party despite a duplicate serial number', async () => {
    shown = [await ask('router-7', 5)];
    await json('fleet', 'issue', 'router-8', '--roles', 'router', ...dir('b'));
    await json('fleet', 'roster', '--revoke', 'router-8', ...dir('b'));
    await json('routers', 'approve', 'router-7', ...dir('a'));
    await json('fleet', 'publish', ...dir('b'));
    const { revoked, certificates: found } = certificates();
    expect([...revoked]).toEqual([found.get('router-8' as PartyId)?.serial]);
    expect(revoked).not.toContain(found.get('router-7' as PartyId)?.serial);
  });

  it('get an error if both have changed the policy', async () => {
    await json('fleet', 'policy', '--max-epoch-hours', '24', ...dir('a'));
    await json('fleet', 'policy', '--max-epoch-hours', '48', ...dir('b'));
    await json('routers', 'revoke', 'operator', ...dir('a'));
    const renew = () => secagg('fleet', 'renew', 'coordinator', ...dir('b'));
    expect((await renew()).err).toContain('reapply your policy changes');
    expect((await renew()).status).toBe(0);
    expect(certificates().policy.committee.max_epoch_ms).toBe(24 * 3_600_000);
  });
});

it('admits only the confirmed key, and neither of two competing keys', async () => {
  await init();
  const token = parseInvitation(await createInvitation('router-7'));
  const [own, stolen] = [5, 6].map((key) => askToEnrol(token, new Uint8Array(32).fill(key)));
  const keyOf = ({ body }: EnrolmentRequest) => Buffer.from(enrolmentMessage.decode(body).public_key).toString('hex');
  // An attacker intercepted the invitation and colludes with the coordinator.
  shown = [own, stolen];
  for (const who of ['--all', 'router-7'])
    expect((await secagg('routers', 'approve', who, ...dir('a'))).err).toContain('two different keys');
  shown = [stolen];
  const compared = `router-7=${keyOf(own)}`;
  expect((await secagg('routers', 'approve', compared, ...dir('a'))).err).toContain(keyOf(stolen));
  expect(published).toBeUndefined();
  shown = [own];
  await json('routers', 'approve', compared, ...dir('a'));
  expect(listRoster()).toContain('router-7');
});

it("adds a router to its cluster's explicit member list", async () => {
  await init();
  const members = ['router-1', 'router-2', 'router-3', 'router-4', 'router-8'];
  await json('fleet', 'policy', '--cluster', 'eu', '--members', members.join(), ...dir('a'));
  shown = [askToEnrol(parseInvitation(await createInvitation('router-7')), new Uint8Array(32).fill(5))];
  await json('routers', 'approve', '--all', ...dir('a'));
  const { policy } = verifyFleet(
    new FleetDirectory(at('a')).publicKey(),
    fleetDocumentsMessage.decode(published as Uint8Array),
  );
  expect(policy.clusters[0].members).toEqual([...members, 'router-7'].sort());
});

it("rotates a party's key without a revocation", async () => {
  await init();
  const own = at('a', 'parties', 'operator', 'identity.key');
  const { public_key: next } = (await json('identity', 'next', own)) as { public_key: string };
  expect((await secagg('identity', 'next', own)).err).toContain('already exists');
  expect((await secagg('fleet', 'renew', '--public-key', next, ...dir('a'))).status).toBe(2);
  await json('fleet', 'renew', 'operator', '--public-key', next, ...dir('a'));
  const view = verifyFleet(
    new FleetDirectory(at('a')).publicKey(),
    fleetDocumentsMessage.decode(published as Uint8Array),
  );
  expect(Buffer.from(view.certificates.get('operator' as PartyId)?.public_key ?? []).toString('hex')).toBe(next);
  expect(view.revoked.size).toBe(0);
  // The operator now signs with the new key.
  const { invitation } = parseInvitation(await createInvitation('router-7'));
  expect(isSignedBy(invitationMessage, view.fleet, invitation, Buffer.from(next, 'hex'))).toBe(true);
});

it('rotates the authority key offline through a single signed file', async () => {
  await init();
  cpSync(at('a'), at('online'), { recursive: true });
  rmSync(at('online', 'authority.key'));
  const former = new FleetDirectory(at('a')).publicKey();

  // Simulate an attempt that was killed after generating the key. That key must be reused.
  writeFileSync(at('a', 'authority.key.next'), new Uint8Array(32).fill(6), { mode: 0o600 });
  const { authority } = await json('fleet', 'hand-over', '--out', at('signed.json'), ...dir('a'));
  expect(authority).toBe(Buffer.from(identityPublicKey(new Uint8Array(32).fill(6))).toString('hex'));
  await json('fleet', 'publish', '--signed', at('signed.json'), ...dir('online'));
  const documents = fleetDocumentsMessage.decode(published as Uint8Array);
  expect(hex(verifyFleet(former, documents).authorityKey)).toBe(authority);
  expect(hex(new FleetDirectory(at('online')).publicKey())).toBe(authority);

  // Simulate a second attempt, killed after the key was replaced but before anything was signed.
  new FleetDirectory(at('a')).handOver();
  const third = await json('fleet', 'hand-over', '--out', at('signed.json'), ...dir('a'));
  expect(third.authority).toBe(hex(new FleetDirectory(at('a')).publicKey()));
  await json('fleet', 'publish', '--signed', at('signed.json'), ...dir('online'));
  const latest = verifyFleet(former, fleetDocumentsMessage.decode(published as Uint8Array));
  expect(hex(latest.authorityKey)).toBe(third.authority);
  expect(latest.roster.hand_overs).toHaveLength(2);
});
