import { postgresUrl } from './postgres-url';

const getEnvironment = (url: string, rest: Record<string, string> = {}) =>
  postgresUrl({ DATABASE_URL: url, ...rest }).environment;

it('passes the decoded URL to the tools without conflicting variables', () => {
  const rest = {
    PATH: '/bin',
    PGHOSTADDR: '10.0.0.9',
    PGSERVICE: 'another',
    PGPASSWORD: 'another',
    PGSSLROOTCERT: 'system',
    SECRET: 'of somebody',
  };
  expect(getEnvironment('postgres://se%20c:p%40s%2Fs@[::1]:6000/db%201?application_name=x', rest)).toEqual({
    PATH: '/bin',
    PGHOST: '::1',
    PGPORT: '6000',
    PGUSER: 'se c',
    PGPASSWORD: 'p@s/s',
    PGDATABASE: 'db 1',
    PGAPPNAME: 'x',
    PGSSLMODE: 'prefer',
    PGSSLROOTCERT: 'system',
    LC_ALL: 'C',
    TZ: 'UTC',
  });
});

it('passes a Unix socket and the parameters of a hosted service', () => {
  const url =
    'postgresql://u:p@:5433/db?host=/run/postgresql&connect_timeout=1min&channel_binding=require&keepalives=1';
  expect(getEnvironment(url)).toEqual({
    PGHOST: '/run/postgresql',
    PGPORT: '5433',
    PGUSER: 'u',
    PGPASSWORD: 'p',
    PGDATABASE: 'db',
    PGCONNECT_TIMEOUT: '60',
    PGCHANNELBINDING: 'require',
    PGSSLMODE: 'prefer',
    LC_ALL: 'C',
    TZ: 'UTC',
  });
});

// Mirrors the coordinator's driver, for which all but two modes verify the certificate and host name.
it.each([
  ['sslmode=disable', 'disable'],
  ['sslmode=no-verify', 'require'],
  ['ssl=true', 'verify-full'],
  ['sslmode=prefer', 'verify-full'],
  ['sslmode=require', 'verify-full'],
  ['sslmode=verify-ca', 'verify-full'],
  ['sslmode=verify-full', 'verify-full'],
  ['sslmode=require&uselibpqcompat=true', 'require'],
  ['uselibpqcompat=true&sslmode=prefer', 'require'],
  ['ssl=false', 'disable'],
])('translates %s to %s for libpq', (query, mode) => {
  expect(getEnvironment(`postgres://h/db?${query}`).PGSSLMODE).toBe(mode);
});

it('rejects a database on another machine without sslmode', () => {
  expect(() => getEnvironment('postgres://db.invalid/db')).toThrow('sslmode=verify-full');
});

it('warns about an ignored PGCHANNELBINDING', () => {
  const environment = { DATABASE_URL: 'postgres://localhost/db', PGCHANNELBINDING: 'require', PGSSLROOTCERT: 'ca' };
  expect(postgresUrl(environment).warnings).toEqual([expect.stringContaining('PGCHANNELBINDING')]);
});

it('redacts the plain and percent-encoded password from messages', () => {
  const { withoutPassword } = postgresUrl({ DATABASE_URL: 'postgres://u:p%40ss@localhost/db' });
  expect(withoutPassword('wrong: p@ss, or p%40ss')).toBe('wrong: (password), or (password)');
});

it('hides a message that may contain a piece of an unencoded password', () => {
  const { withoutPassword } = postgresUrl({ DATABASE_URL: 'postgres://u:p@piece/s@h/db?sslmode=disable' });
  expect(withoutPassword('getaddrinfo ENOTFOUND piece')).toMatch(/^(?!.*piece).*percent-encode/);
});
