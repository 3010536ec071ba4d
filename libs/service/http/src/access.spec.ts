import { SecaggError } from '@secagg/schema';
import { hashToken } from '@secagg/host/public-files';
import { createAccess, rejectForeign, requireLogin } from './access';
import { Logins } from './logins';

const getErrorCode = (act: () => void): string | undefined => {
  try {
    act();
  } catch (error) {
    if (error instanceof SecaggError) return error.code;
    throw error;
  }
  return undefined;
};
const foreign = (headers: Record<string, string>, allowedHosts: string[] = [], method = 'POST') =>
  getErrorCode(() => rejectForeign({ method, headers }, { allowedHosts }));

describe('origin checks', () => {
  it.each([
    'localhost',
    'localhost:8500',
    'LOCALHOST:8500',
    '127.0.0.1:8500',
    '10.1.2.3',
    '[::1]:8500',
    '[2001:db8::1]',
    'router.internal:8500',
    'Router.Internal',
    'router.internal.:8500',
    'localhost.',
    'node.localhost:8500',
    '0.0.0.0:8500',
  ])('accepts the host %s', (host) => {
    expect(foreign({ host }, ['router.internal'])).toBeUndefined();
  });

  it.each([
    'evil.example',
    'evil.example:8500',
    'localhost.evil.example',
    'evillocalhost',
    'router.internal..',
    '127.0.0.1.evil.example',
    '',
    '[::1',
    'x@localhost',
  ])('rejects the host %p, which DNS rebinding could produce', (host) => {
    expect(foreign({ host }, ['router.internal'])).toBe('foreign_request');
  });

  it('accepts the exact name that the service listens on', () => {
    const { allowedHosts } = createAccess({ host: 'router-1.internal', allowedHosts: [] });
    expect(foreign({ host: 'router-1.internal:8500' }, [...allowedHosts])).toBeUndefined();
    expect(foreign({ host: 'router-1:8500' }, [...allowedHosts])).toBe('foreign_request');
  });

  it('names the setting that would allow a rejected host', () => {
    const refused = () => rejectForeign({ method: 'POST', headers: { host: 'router-1' } }, { allowedHosts: [] });
    expect(refused).toThrow('allowedHosts (SECAGG_ALLOWED_HOSTS)');
  });

  it('accepts any host with a wildcard, and a missing Host header', () => {
    expect(foreign({ host: 'evil.example' }, ['*'])).toBeUndefined();
    expect(foreign({})).toBeUndefined();
  });

  it.each([
    ['http://evil.example', 'localhost:8500'],
    ['http://localhost:3000', 'localhost:8500'],
    ['http://localhost', 'localhost:8500'],
    ['null', 'localhost:8500'],
    ['', 'localhost:8500'],
    ['http://localhost:8500.evil.example', 'localhost:8500'],
  ])('rejects the origin %p', (origin, host) => {
    for (const method of ['GET', 'POST', 'PUT'])
      expect(foreign({ origin, host }, ['*'], method)).toBe('foreign_request');
  });

  it('accepts an origin that matches the host and port', () => {
    expect(foreign({ origin: 'http://localhost:8500', host: 'localhost:8500' })).toBeUndefined();
    expect(foreign({ origin: 'https://secagg.example', host: 'Secagg.example' }, ['*'])).toBeUndefined();
  });

  it('rejects cross-site requests except top-level navigation', () => {
    const host = 'localhost:8500';
    for (const site of ['cross-site', 'same-site', 'nonsense'])
      expect(foreign({ host, 'sec-fetch-site': site })).toBe('foreign_request');
    for (const site of ['same-origin', 'none']) expect(foreign({ host, 'sec-fetch-site': site })).toBeUndefined();
    const navigation = { host, 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' };
    expect(foreign(navigation, [], 'GET')).toBeUndefined();
    expect(foreign(navigation, [], 'POST')).toBe('foreign_request');
  });
});

describe('bearer tokens', () => {
  const token = 'correct-horse-battery';
  const owner = { name: 'owner', role: 'operator', tokenHash: hashToken(token) } as const;
  const logins = new Logins(() => [owner], new Uint8Array(32), Date.now);
  const given = (authorization?: string) =>
    getErrorCode(() => requireLogin({}, { authorization }, { logins, isPrivate: true }));

  it('accepts a valid token with a case-insensitive scheme', () => {
    expect(given(`Bearer ${token}`)).toBeUndefined();
    expect(given(`bearer  ${token}`)).toBeUndefined();
    expect(getErrorCode(() => requireLogin({}, {}, {}))).toBeUndefined();
  });

  it.each([
    undefined,
    '',
    'Bearer',
    'Bearer ',
    token,
    `Basic ${token}`,
    'Bearer x',
    `Bearer ${token}x`,
    `Bearer ${token} x`,
  ])('rejects the header %p', (authorization) => {
    expect(given(authorization)).toBe('bad_token');
  });
});
