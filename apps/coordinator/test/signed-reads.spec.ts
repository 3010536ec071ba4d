/** Tests what a signed read binds, how parties recover their access, and whose polls are recorded. */
import { createServer, request as forward } from 'node:http';
import { CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { type ClusterRouters } from '@secagg/coordinator-api/coordinator/replies';
import { generateIdentityKey } from '@secagg/crypto';
import { systemRandom } from '@secagg/host/identity-file';
import { type ReaderKeys, signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { createClusterHash } from '@secagg/schema';
import { freePort } from '@secagg/test-support/ports';
import { until } from '@secagg/test-support/wait';
import { SCRAPE_HEADERS } from '@secagg/test-support/monitor-token';
import { request } from 'undici';
import { WaitingRouters } from '../src/fleet/waiting-routers';
import { CoordinatorFleet, type CoordinatorFleetOptions } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { type Caller, checkAccess, DAY_MS, getKeys, inviteRouter, signWith, stranger } from './support/readers';

let fleet: CoordinatorFleet;
let running: TestCoordinator;
let keys: ReaderKeys;
let token: string;
let monitorPort: number;

async function start(options: Partial<CoordinatorFleetOptions> = {}): Promise<void> {
  fleet = new CoordinatorFleet({ routers: 2, committee: { size: 1, threshold: 1 }, ...options });
  token = fleet.writeLogin('reader', 'viewer');
  keys = getKeys(fleet, fleet.routers[0]);
  monitorPort = await freePort();
  const config = fleet.config({ autoEpochs: false, loginsFile: fleet.at('logins'), monitorPort });
  running = await TestCoordinator.start(fleet, config);
}
afterEach(() => running.stop());

const login: Caller = () => ({ authorization: `Bearer ${token}` });
const check = (caller: Caller, target = '/v1/overview'): Promise<string> => checkAccess(running.origin, target, caller);
const get = (target: string, caller: Caller) => request(running.origin + target, { headers: caller(target) });
const getPoll = (waitMs = 0): string => `/v1/clusters/${fleet.cluster}/rounds/open?router=router-0&wait_ms=${waitMs}`;
const revoke = (): Promise<void> =>
  running.client.putFleet(fleet.sign([fleet.view.certificates.get(fleet.routers[0].id)!.serial]));

async function fetchActivity(): Promise<ClusterRouters['routers'][number]> {
  const { body } = await get(`/v1/clusters/${fleet.cluster}/routers`, login);
  return ((await body.json()) as ClusterRouters).routers[0];
}

async function pollAsNode(url: string): Promise<void> {
  const client = new CoordinatorClient({ url, signRead: (target, atMs) => signRead(keys, target, atMs) });
  await client.openRound(fleet.cluster, { after: 0, router: 'router-0', waitMs: 0 }).finally(() => client.close());
}

describe('if only members can read', () => {
  beforeEach(() => start());

  it('rejects a header for another path, query, fleet or time', async () => {
    const captured = signWith(keys)(getPoll());
    expect(await check(() => captured, getPoll())).toBe('admitted');
    expect(await check(() => captured, getPoll(1))).toBe('bad_token');
    expect(await check(() => signWith(keys)('/v1/fleet'))).toBe('bad_token');
    expect(await check(signWith({ ...keys, authorityKey: systemRandom(32) }))).toBe('bad_token');
    for (const offsetMs of [-600_000, 600_000]) expect(await check(signWith(keys, offsetMs))).toBe('bad_token');
  });

  it('rejects every truncated header, and a change to any byte', async () => {
    const bytes = Buffer.from(signRead(keys, '/v1/overview', Date.now()), 'base64url');
    for (let at = 0; at < bytes.length; at++)
      for (const changed of [bytes.subarray(0, at), bytes.map((byte, i) => (i === at ? byte ^ (1 << (at % 8)) : byte))])
        expect(await check(() => ({ 'secagg-signature': Buffer.from(changed).toString('base64url') }))).toBe(
          'bad_token',
        );
  });

  it('works behind a proxy that strips a prefix and reorders queries', async () => {
    const port = await freePort();
    const proxy = createServer(({ url = '', headers }, response) => {
      const [path, query] = url.slice('/secagg'.length).split('?');
      forward(`${running.origin}${path}?${query.split('&').reverse().join('&')}`, { headers }, (upstream) => {
        upstream.pipe(response.writeHead(upstream.statusCode!, upstream.headers));
      }).end();
    });
    await new Promise<void>((resolve) => proxy.listen(port, '127.0.0.1', resolve));
    await pollAsNode(`http://127.0.0.1:${port}/secagg`).finally(() => proxy.close());
    expect(await fetchActivity()).toMatchObject({ in_contact: true });
  });

  it('forbids caching, and does not confirm an ETag to strangers', async () => {
    const { headers, body } = await get('/v1/fleet', signWith(keys));
    await body.dump();
    expect(headers['cache-control']).toBe('no-store');
    expect(await check(() => ({ 'if-none-match': String(headers.etag) }), '/v1/fleet')).toBe('bad_token');
  });

  it('accepts a rotating party before and after its new certificate', async () => {
    const next = generateIdentityKey(systemRandom);
    const rotating = signWith(getKeys(fleet, { ...fleet.routers[0], nextKey: next.secretKey }));
    expect(await check(rotating)).toBe('admitted');
    fleet.certifyAgain(fleet.routers[0], next);
    await running.client.putFleet(fleet.sign());
    expect([await check(rotating), await check(signWith(keys))]).toEqual(['admitted', 'bad_token']);
  });

  it("retains members, but not the authority's former key, after a hand-over", async () => {
    const former = signWith({ authorityKey: keys.authorityKey, secretKeys: [fleet.authority.secretKey] });
    fleet.handOver();
    await running.client.putFleet(fleet.sign());
    expect([await check(signWith(keys)), await check(former)]).toEqual(['admitted', 'bad_token']);
  });

  describe('the log', () => {
    const listFailures = (): object[] =>
      running.log
        .filter(({ msg }) => msg === 'authentication failed')
        .map(({ code, party, claimed_party }) => ({ code, party, claimed_party }));

    it('names a revoked party once', async () => {
      await revoke();
      for (const target of [getPoll(), getPoll(), '/v1/fleet']) await check(signWith(keys), target);
      expect(listFailures()).toEqual([{ code: 'revoked', party: 'router-0' }]);
    });

    it('names the holder of an expired invitation', async () => {
      await check(inviteRouter(fleet, 'new', { issuedAtMs: Date.now() - 11 * DAY_MS }).invitee);
      expect(listFailures()).toEqual([{ code: 'expired', party: 'new' }]);
    });

    it('shows the name of an unknown key only as a claim', async () => {
      await revoke();
      await check(signWith({ ...keys, secretKeys: [systemRandom(32)] }));
      expect(listFailures()).toEqual([{ code: 'bad_token', claimed_party: 'router-0' }]);
    });
  });

  it('rejects expired and forged invitations', async () => {
    const expired = inviteRouter(fleet, 'new', { issuedAtMs: Date.now() - 11 * DAY_MS });
    const forged = inviteRouter(fleet, 'new', { operator: { ...fleet.operator, secretKey: systemRandom(32) } });
    expect(await check(expired.invitee, '/v1/fleet')).toBe('expired');
    expect(await check(forged.invitee, '/v1/fleet')).toBe('bad_token');
  });

  it('lets a revoked node return only with a new invitation', async () => {
    const used = inviteRouter(fleet, 'router-0', { issuedAtMs: Date.now() - 2 * DAY_MS });
    expect(await check(used.invitee, '/v1/fleet')).toBe('duplicate');
    await revoke();
    await running.client.enrol(used.enrolment);
    for (const caller of [used.invitee, used.pending]) expect(await check(caller, '/v1/fleet')).toBe('revoked');
    expect(await check(inviteRouter(fleet, 'router-0').invitee, '/v1/fleet')).toBe('admitted');
  });

  it('rejects a pending key once the operator who invited it is revoked', async () => {
    const { pending, enrolment } = inviteRouter(fleet, 'new');
    await running.client.enrol(enrolment);
    expect(await check(pending, '/v1/fleet')).toBe('admitted');
    await running.client.putFleet(fleet.sign([fleet.view.certificates.get(fleet.operator.id)!.serial]));
    expect(await check(pending, '/v1/fleet')).toBe('bad_token');
  });

  it('rejects a long poll whose node was revoked while it waited', async () => {
    const polled = check(signWith(keys), getPoll(50_000));
    await until(async () => (await fetchActivity()).in_contact);
    await revoke();
    // Closing the service ends the wait.
    await running.service.close();
    expect(await polled).toBe('revoked');
  });

  it("does not record another reader's poll in a router's name", async () => {
    for (const caller of [login, signWith(getKeys(fleet, fleet.routers[1]))])
      expect(await check(caller, getPoll())).toBe('admitted');
    expect(await fetchActivity()).toMatchObject({ last_seen: null });
  });

  it("accepts the dashboard's session cookie", async () => {
    const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ token }) };
    const { headers, body } = await request(`${running.origin}/v1/session`, post);
    await body.dump();
    expect(await check(() => ({ cookie: String(headers['set-cookie']).split(';')[0] }))).toBe('admitted');
  });

  it('serves metrics on the monitor port only with the monitor token', async () => {
    const scrape = (caller: Caller) => checkAccess(`http://127.0.0.1:${monitorPort}`, '/metrics', caller);
    for (const caller of [stranger, login, signWith(keys)]) expect(await scrape(caller)).toBe('bad_token');
    expect(await scrape(() => SCRAPE_HEADERS)).toBe('admitted');
  });

  it.each([
    ['/metrics', /SECAGG_MONITOR_TOKEN_FILE.*credentials_file/],
    ['/v1/fleet', /login add NAME --file FILE.*loginsFile.*restart/],
  ])('names every step that gives access to %s', async (path, advice) => {
    const { statusCode, body } = await get(path, stranger);
    expect(await body.text()).toMatch(advice);
    expect(statusCode).toBe(401);
  });

  it('hides the details of readiness from strangers', async () => {
    await revoke();
    expect(await (await get('/readyz', login)).body.text()).toContain('the committee needs');
    const shown = await (await get('/readyz', stranger)).body.text();
    expect(shown).toContain('too_few_candidates');
    expect(shown).not.toContain('the committee needs');
  });
});

it('serves expired documents to an expired member and the authority', async () => {
  await start({ issuedAtMs: Date.now() - 4000 * DAY_MS });
  expect([await check(signWith(keys), '/v1/fleet'), await check(signWith(keys))]).toEqual(['admitted', 'expired']);
  const authority = signWith({ authorityKey: keys.authorityKey, secretKeys: [fleet.authority.secretKey] });
  expect(await check(authority, '/v1/enrolments')).toBe('admitted');
});

it("signs again with the coordinator's time if the clocks differ", async () => {
  await start();
  await running.stop();
  const config = fleet.config({ autoEpochs: false, loginsFile: fleet.at('logins') });
  running = await TestCoordinator.start(fleet, config, { now: () => Date.now() + 3_600_000 });
  expect(await check(signWith(keys))).toBe('bad_token');
  await pollAsNode(running.origin);
  expect(await fetchActivity()).toMatchObject({ in_contact: true });
});

it('records unsigned polls of an open fleet until the router signs', async () => {
  await start({ preset: 'basic' });
  const released: Caller = () => ({ 'user-agent': 'secagg/0.1.0' });
  await check(released, getPoll());
  expect((await fetchActivity()).version).toBe('0.1.0');
  await pollAsNode(running.origin);
  expect(await check(released, getPoll())).toBe('admitted');
  expect((await fetchActivity()).version).not.toBe('0.1.0');
});

it('does not count a signing router as waiting in another cluster', async () => {
  const other = createClusterHash('other', 'a-salt-for-tests-only');
  await start({ preset: 'basic', otherClusters: [other] });
  await pollAsNode(running.origin);
  const enter = jest.spyOn(WaitingRouters.prototype, 'enter');
  for (const router of ['router-0', 'router-1'])
    await check(stranger, `/v1/clusters/${other}/rounds/open?router=${router}&wait_ms=0`);
  const counted = [...enter.mock.calls];
  enter.mockRestore();
  expect(counted).toEqual([[other, 'router-1']]);
});
