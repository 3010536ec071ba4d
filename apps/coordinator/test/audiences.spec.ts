/** Calls every operation in the OpenAPI document with every kind of credential. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { SCRAPE_HEADERS } from '@secagg/test-support/monitor-token';
import { request } from 'undici';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { type Caller, checkAccess, getKeys, inviteRouter, signWith, stranger } from './support/readers';

interface Described {
  readonly 'x-audience': string;
  readonly parameters: { name: string; in: string; required: boolean }[];
}

const MEMBERS = ['member', 'operator', 'authority', 'login'];
const APPLICANTS = ['invitee', 'pending', 'expired', ...MEMBERS];
const EVERYONE = ['stranger', 'scraper', 'revoked', ...APPLICANTS];
const OPEN = {
  anyone: EVERYONE,
  signers: EVERYONE,
  applicants: EVERYONE,
  members: EVERYONE,
  monitors: ['scraper', ...MEMBERS],
  logins: ['login'],
};
const RESTRICTED = { ...OPEN, applicants: APPLICANTS, members: MEMBERS };

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the replica tests');
afterAll(() => server?.stop());

describe.each([
  { name: 'a fleet that anyone can read', isRestricted: false, replicas: 1 },
  { name: 'a fleet that only members can read', isRestricted: true, replicas: 1 },
  ...(server ? [{ name: 'the second replica of such a fleet', isRestricted: true, replicas: 2 }] : []),
])('$name', ({ isRestricted, replicas }) => {
  const running: TestCoordinator[] = [];
  let callers: Record<string, Caller>;
  let operations: { method: string; path: string; target: string; audience: string }[];

  beforeAll(async () => {
    const preset = isRestricted ? 'recommended' : 'basic';
    const fleet = new CoordinatorFleet({ routers: 2, committee: { size: 1, threshold: 1 }, preset });
    const authorization = `Bearer ${fleet.writeLogin('reader', 'viewer')}`;
    const databaseUrl = replicas > 1 ? server?.createDatabase() : undefined;
    const config = fleet.config({ autoEpochs: false, loginsFile: fleet.at('logins'), databaseUrl });
    while (running.length < replicas) running.push(await TestCoordinator.start(fleet, config));
    const [member, revoked] = fleet.routers;
    const expired = fleet.certify('expired', ['router'], Date.now() - 1000);
    const { pending, enrolment } = inviteRouter(fleet, 'pending');
    await running[0].client.putFleet(fleet.sign([fleet.view.certificates.get(revoked.id)!.serial]));
    await running[0].client.enrol(enrolment);
    callers = {
      stranger,
      scraper: () => SCRAPE_HEADERS,
      revoked: signWith(getKeys(fleet, revoked)),
      invitee: inviteRouter(fleet, 'invitee').invitee,
      pending,
      expired: signWith(getKeys(fleet, expired)),
      member: signWith(getKeys(fleet, member)),
      operator: signWith(getKeys(fleet, fleet.operator)),
      authority: signWith({ authorityKey: fleet.authority.publicKey, secretKeys: [fleet.authority.secretKey] }),
      login: () => ({ authorization }),
    };
    const { body } = await request(`${running[0].origin}/openapi.json`);
    const { paths } = (await body.json()) as { paths: Record<string, Record<string, Described>> };
    const getValue = (name: string): string => ({ cluster: fleet.cluster, wait_ms: '0' })[name] ?? '1';
    operations = Object.entries(paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, { parameters, 'x-audience': audience }]) => {
        const query = parameters
          .filter(({ name, in: where, required }) => where === 'query' && (required || name === 'wait_ms'))
          .map(({ name }) => `${name}=${getValue(name)}`);
        const target = `${path.replace(/\{(\w+)\}/g, (_, name: string) => getValue(name))}?${query.join('&')}`;
        return { method: method.toUpperCase(), path, target, audience };
      }),
    );
  });
  afterAll(() => Promise.all(running.map((replica) => replica.stop())));

  it('admits exactly the declared audience of every operation', async () => {
    const expected: Record<string, string[]> = isRestricted ? RESTRICTED : OPEN;
    const { origin } = running[replicas - 1];
    expect(operations.length).toBeGreaterThan(50);
    for (const { method, path, target, audience } of operations) {
      const results = await Promise.all(EVERYONE.map((name) => checkAccess(origin, target, callers[name], method)));
      const admitted = EVERYONE.filter((_, i) => results[i] === 'admitted');
      expect({ method, path, admitted }).toEqual({ method, path, admitted: expected[audience] });
    }
  });

  it('redirects a stranger from the root to the dashboard', async () => {
    const { statusCode, headers, body } = await request(`${running[0].origin}/`);
    await body.dump();
    expect([statusCode, headers.location]).toEqual([302, 'dashboard/']);
  });

  it('declares only probes, the page and the documents for non-members', () => {
    const listReads = (...audiences: string[]): string[] =>
      operations
        .flatMap(({ method, path, audience }) => (method === 'GET' && audiences.includes(audience) ? path : []))
        .sort();
    expect(listReads('anyone', 'signers')).toEqual([
      '/',
      '/dashboard',
      '/dashboard/',
      '/dashboard/{file}',
      '/healthz',
      '/openapi.json',
      '/readyz',
      '/readyz/store',
      '/v1/session',
    ]);
    expect(listReads('applicants')).toEqual(['/v1/clusters/{cluster}/catalogue', '/v1/fleet', '/v1/freshness']);
  });
});
