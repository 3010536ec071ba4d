/** These tests only parse their URLs, and connect to nothing. */
import { listNotices } from './advice';
import { parseDatabaseUrl } from './database-url';

afterEach(() => jest.restoreAllMocks());

function describeNotices(rest: string, environment: Record<string, string> = {}): string[] {
  jest.replaceProperty(process, 'env', environment);
  const url = parseDatabaseUrl('DATABASE_URL', `postgres://u:p@${rest}`);
  return listNotices(url, environment).map(({ level, message }) => `${level}: ${message}`);
}

describe('without sslmode', () => {
  it.each([
    ['localhost/db', 'info'],
    ['127.0.1.1/db', 'info'],
    ['[::1]/db', 'info'],
    ['db.invalid/db', 'warn'],
    ['127.0.0.1.invalid/db', 'warn'],
    ['localhost/db?host=db.invalid', 'warn'],
  ])('reports the unencrypted connection to %s at level %s', (rest, level) => {
    expect(describeNotices(rest)).toEqual([expect.stringMatching(`^${level}: .*sslmode=verify-full`)]);
  });

  it('warns about a PGSSLMODE with which the driver never encrypts', () => {
    expect(describeNotices('db.invalid/db', { PGSSLMODE: 'allow' })).toHaveLength(1);
  });

  it.each(['disable', 'require'])('is silent with PGSSLMODE=%s', (PGSSLMODE) => {
    expect(describeNotices('db.invalid/db', { PGSSLMODE })).toEqual([]);
  });
});

it.each(['sslmode=disable', 'sslmode=verify-full', 'ssl=false', 'ssl=true', 'host=/run/postgresql'])(
  'is silent with %s',
  (query) => expect(describeNotices(`db.invalid/db?${query}`)).toEqual([]),
);

it.each(['PGSSLROOTCERT', 'PGSSLCERT', 'PGSSLKEY', 'PGCHANNELBINDING'])('warns that %s is ignored', (variable) => {
  expect(describeNotices('db.invalid/db?sslmode=verify-full', { [variable]: 'a value' })).toEqual([
    expect.stringMatching(`^warn: ${variable} is set but ignored`),
  ]);
});

it('is silent about a variable that the URL overrides', () => {
  expect(describeNotices('db.invalid/db?ssl=true&channel_binding=require', { PGCHANNELBINDING: 'prefer' })).toEqual([]);
});
