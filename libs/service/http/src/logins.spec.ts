/** Tests browser logins over HTTP: rate limits, cookies, cross-origin requests and the content security policy. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hashToken, type LoginEntry } from '@secagg/host/public-files';
import { request } from 'undici';
import { limitsSchema } from './limits';
import { defineOperation, noContent } from './operation';
import { pageOperations } from './page/page-operations';
import { Logins, sessionOperations } from './logins';
import { createHttpServer, type HttpServer } from './servers';

const HOUR_MS = 3_600_000;
const alice: LoginEntry = { name: 'alice', role: 'operator', tokenHash: hashToken("alice's token") };
const bob: LoginEntry = { name: 'bob', role: 'viewer', tokenHash: hashToken("bob's token") };

let directory: string;
let server: HttpServer;
let origin: string;
let operators: LoginEntry[];
let nowMs: number;
let isStoreDown: boolean;

beforeEach(async () => {
  operators = [alice, bob];
  nowMs = Date.UTC(2026, 0, 1);
  directory = mkdtempSync(join(tmpdir(), 'secagg-logins-'));
  writeFileSync(join(directory, 'index.html'), '<!doctype html>');
  writeFileSync(join(directory, 'main-5QX2ZK7A.js'), 'export {};');
  isStoreDown = false;
  const ended = new Set<string>();
  const openStore = async (): Promise<Set<string>> => {
    if (isStoreDown) throw new Error('the database is unreachable');
    return ended;
  };
  const logins = new Logins(
    () => operators,
    new Uint8Array(32),
    () => nowMs,
    { ended: { add: async (id) => void (await openStore()).add(id), has: async (id) => (await openStore()).has(id) } },
  );
  const act = { summary: '', replies: {}, handle: async () => noContent } as const;
  const operations = [
    ...sessionOperations({ service: 'coordinator', id: 'coordinator', logins }),
    ...pageOperations('/dashboard', directory),
    defineOperation({ ...act, id: 'see', method: 'get', path: '/v1/things', role: 'viewer' }),
    defineOperation({ ...act, id: 'do', method: 'post', path: '/v1/things', role: 'operator' }),
  ];
  server = createHttpServer(operations, {
    onProblem: () => undefined,
    access: { allowedHosts: [], logins },
    closing: new AbortController().signal,
    limits: limitsSchema().parse({ trustedProxies: 1 }),
    largestBodyBytes: 1000,
  });
  const { port } = (await server.listen({ port: 0, host: '127.0.0.1' })) as { port: number };
  origin = `http://127.0.0.1:${port}`;
});
afterEach(async () => {
  await server.close(0);
  rmSync(directory, { recursive: true });
});

type Headers = Record<string, string>;

async function call(method: 'GET' | 'POST' | 'DELETE', path: string, headers: Headers = {}, body?: string) {
  const answer = await request(origin + path, { method, headers, ...(body === undefined ? {} : { body }) });
  await answer.body.dump();
  return { status: answer.statusCode, headers: answer.headers, cookie: String(answer.headers['set-cookie'] ?? '') };
}

const JSON_BODY = { 'content-type': 'application/json' };
const logIn = (token: string, headers: Headers = {}) =>
  call('POST', '/v1/session', { ...JSON_BODY, ...headers }, JSON.stringify({ token }));
/** Returns the Cookie header that a browser would send back. */
const pair = ({ cookie }: { cookie: string }): Headers => ({ cookie: cookie.split(';')[0] });
const see = async (headers: Headers): Promise<number> => (await call('GET', '/v1/things', headers)).status;

it('rate-limits failed logins without locking out valid ones', async () => {
  const from = (address: string) => ({ 'x-forwarded-for': address });
  for (let i = 0; i < 10; i++) expect((await logIn(`guess ${i}`, from('192.0.2.1'))).status).toBe(401);
  const refused = await logIn('one more', from('192.0.2.1'));
  expect(refused.status).toBe(429);
  expect(Number(refused.headers['retry-after'])).toBeGreaterThan(0);
  expect((await logIn('another', from('192.0.2.2'))).status).toBe(401);
  // A valid token still works from the same address, as it must behind a shared proxy.
  expect((await logIn("alice's token", from('192.0.2.1'))).status).toBe(200);
});

describe('a logout', () => {
  const logOut = (cookie: Headers) => call('DELETE', '/v1/session', cookie);

  it('ends a copy of the cookie, but no other session', async () => {
    const [cookie, other] = [pair(await logIn("alice's token")), pair(await logIn("alice's token"))];
    expect((await logOut(cookie)).status).toBe(204);
    expect([await see(cookie), await see(other)]).toEqual([401, 204]);
  });

  it('ends the cookie that a second login replaced', async () => {
    const first = pair(await logIn("alice's token"));
    nowMs += HOUR_MS;
    await logOut(pair(await logIn("alice's token", first)));
    expect(await see(first)).toBe(401);
  });

  it('allows a new login with the ended cookie', async () => {
    const ended = pair(await logIn("alice's token"));
    await logOut(ended);
    expect(await see(pair(await logIn("alice's token", ended)))).toBe(204);
  });

  describe('while the store is down', () => {
    let cookie: Headers;
    beforeEach(async () => {
      cookie = pair(await logIn("alice's token"));
      isStoreDown = true;
    });

    it('fails, and retains the cookie for a retry', async () =>
      expect(await logOut(cookie)).toMatchObject({ status: 503, cookie: '' }));

    it('cannot be ruled out, so the cookie grants no access', async () => expect(await see(cookie)).toBe(503));

    it('affects neither tokens nor the files of the page', async () => {
      operators = [{ ...alice, tokenHash: hashToken('token') }, alice];
      expect(await see({ ...cookie, authorization: 'Bearer token' })).toBe(204);
      expect((await call('GET', '/dashboard/', cookie)).status).toBe(200);
    });
  });
});

describe('session cookies', () => {
  it('sets HttpOnly and SameSite, and Secure behind TLS', async () => {
    const { cookie } = await logIn("alice's token");
    expect(cookie.split('; ').slice(1)).toEqual(['Path=/', 'Max-Age=43200', 'HttpOnly', 'SameSite=Strict']);
    expect((await logIn("alice's token", { 'x-forwarded-proto': 'https' })).cookie).toMatch(/; Secure$/);
    expect((await call('DELETE', '/v1/session')).cookie).toContain('=; Path=/; Max-Age=0;');
  });

  it('ends the session on expiry or a token or role change', async () => {
    const cookie = pair(await logIn("alice's token"));
    // Browsers send Basic credentials if a proxy in front asks for a password.
    expect(await see({ ...cookie, authorization: 'Basic b3BzOnNlY3JldA==' })).toBe(204);
    expect(await see({})).toBe(401);
    expect(await see(cookie)).toBe(204);
    operators = [{ ...alice, role: 'viewer' }];
    expect(await see(cookie)).toBe(401);
    operators = [{ ...alice, tokenHash: hashToken('another') }];
    expect(await see(cookie)).toBe(401);
    operators = [alice];
    nowMs += 12 * HOUR_MS - 1;
    expect(await see(cookie)).toBe(204);
    nowMs += 1;
    expect(await see(cookie)).toBe(401);
  });

  it('rejects a forged or altered cookie', async () => {
    const { cookie } = pair(await logIn("bob's token"));
    const [, name, expires, id, mac] = /^(.+)=(\d+)\.(\w+)\.bob\.(.+)$/.exec(cookie) ?? [];
    expect(await see({ cookie: `${name}=${expires}.${id}.bob.${mac}` })).toBe(204);
    expect(await see({ cookie: `${name}=${expires}.${id}.alice.${mac}` })).toBe(401);
    expect(await see({ cookie: `${name}=${expires}.${'0'.repeat(32)}.bob.${mac}` })).toBe(401);
    expect(await see({ cookie: `${name}=${Number(expires) + 1}.${id}.bob.${mac}` })).toBe(401);
    expect(await see({ cookie: `${name}=${expires}.${id}.bob.${'A'.repeat(43)}` })).toBe(401);
  });

  it("enforces the login's role", async () => {
    expect((await call('POST', '/v1/things', pair(await logIn("bob's token")))).status).toBe(403);
    expect((await call('POST', '/v1/things', pair(await logIn("alice's token")))).status).toBe(204);
  });

  it('rejects a valid cookie from another origin or host', async () => {
    const cookie = pair(await logIn("alice's token"));
    const post = async (headers: Headers) => (await call('POST', '/v1/things', { ...cookie, ...headers })).status;
    expect(await post({ origin })).toBe(204);
    expect(await post({ origin: 'https://evil.example' })).toBe(403);
    expect(await post({ 'sec-fetch-site': 'cross-site' })).toBe(403);
    expect(await post({ host: 'evil.example' })).toBe(403);
  });
});

it('accepts only JSON logins, which cross-site forms cannot send', async () => {
  for (const type of ['text/plain', 'application/x-www-form-urlencoded', 'multipart/form-data'])
    expect((await logIn("alice's token", { 'content-type': type })).status).toBe(400);
});

it('restricts the page to same-origin resources', async () => {
  const { headers } = await call('GET', '/dashboard/');
  const policy = String(headers['content-security-policy']);
  const directives = new Map(
    policy.split('; ').map((each) => [each.split(' ')[0], each.split(' ').slice(1).join(' ')]),
  );
  expect(directives.get('default-src')).toBe("'none'");
  for (const kind of ['base-uri', 'form-action', 'frame-ancestors']) expect(directives.get(kind)).toBe("'none'");
  for (const [, sources] of directives) expect(["'none'", "'self'"]).toContain(sources);
  expect(headers).toMatchObject({ 'x-content-type-options': 'nosniff', 'referrer-policy': 'no-referrer' });
});

describe('Cache-Control', () => {
  it.each([
    ['GET', '/dashboard', 308],
    ['GET', '/dashboard/', 200],
    ['GET', '/dashboard/index.html', 200],
    ['GET', '/dashboard/main-MISSING0.js', 404],
    ['GET', '/dashboard/%ff', 400],
    ['GET', '/nowhere', 404],
    ['GET', '/v1/things', 401],
    ['DELETE', '/v1/things', 405],
  ] as const)('forbids storing the response to %s %s', async (method, path, status) => {
    expect(await call(method, path)).toMatchObject({ status, headers: { 'cache-control': 'no-store' } });
  });

  it('forbids storing a login and the responses that it authorises', async () => {
    const headers = { 'cache-control': 'no-store' };
    const login = await logIn("alice's token");
    expect(login).toMatchObject({ status: 200, headers });
    expect(await call('GET', '/v1/things', pair(login))).toMatchObject({ status: 204, headers });
  });

  it('allows caching an asset, which needs no login', async () => {
    expect(await call('GET', '/dashboard/main-5QX2ZK7A.js')).toMatchObject({
      status: 200,
      headers: { 'cache-control': 'max-age=31536000, immutable' },
    });
  });
});
