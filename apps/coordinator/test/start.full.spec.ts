/** Tests startup errors. All problems must be reported together, by setting, and also by --check-config. */
import { chmodSync, readdirSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { PASSWORD, TestPostgres } from '@secagg/fixtures/postgres';
import { type HostFault, toStartupFault } from '@secagg/host/faults';
import { runConfigCheck } from '@secagg/host/run-service';
import { readSettings } from '@secagg/host/settings/read-settings';
import { random } from '@secagg/test-support/random';
import pg from 'pg';
import { pino } from 'pino';
import { freePort } from '@secagg/test-support/ports';
import { configSchema } from '../src/config';
import { checkStart } from '../src/startup/key-files';
import { kyselyOn, openPool } from '../src/replicas/connect';
import { isTransient, toDatabaseFault } from '../src/replicas/startup-errors';
import { startCoordinator } from '../src/service';
import { openSqlite } from '../src/store/sqlite';
import { CoordinatorFleet } from './support/fleet';
import { checkConfig, TestCoordinator } from './support/test-coordinator';

const create = () => new CoordinatorFleet({ routers: 3, committee: { size: 1, threshold: 1 } });
const running: TestCoordinator[] = [];
afterEach(async () => {
  await Promise.all(running.splice(0).map((process) => process.kill()));
});

type Environment = Record<string, string>;
/** Starts the service in this process, and returns the exit status and message that main.ts would produce. */
async function startedHere(
  fleet: CoordinatorFleet,
  config: object = {},
  environment: Environment = {},
): Promise<string> {
  try {
    const settings = { SECAGG_CONFIG: fleet.writeConfig(fleet.config(config)), ...environment };
    const service = await startCoordinator({}, { logger: pino({ level: 'silent' }), environment: settings });
    await service.close();
    return 'it has started';
  } catch (error) {
    const { exitCode, message } = toStartupFault(error);
    return `exit ${exitCode}: coordinator: ${message}\n`;
  }
}
/** Runs the `--check-config` validation in this process, and formats its result in the same way. */
const checkedHere = (fleet: CoordinatorFleet, config: object, environment: Environment = {}): Promise<string> =>
  runConfigCheck(async () => {
    const settings = { SECAGG_CONFIG: fleet.writeConfig(config), ...environment };
    await checkStart(readSettings(configSchema, settings).config, settings);
  }).then(
    () => 'exit 0: the configuration is ok\n',
    (error: HostFault) => `exit ${error.exitCode}: coordinator: ${error.message}\n`,
  );

/** Starts a real process, and returns its exit status and output if it fails. */
async function started(fleet: CoordinatorFleet, config: object = {}, environment: Environment = {}): Promise<string> {
  try {
    running.push(await TestCoordinator.spawn(fleet, fleet.config(config), environment));
    return 'it has started';
  } catch (error) {
    return (error as Error).message;
  }
}

const key = (fleet: CoordinatorFleet, name: string) => join(fleet.folder, name);
const FIELD = '[a-zA-Z.0-9]+ \\((SECAGG_[A-Z_]+|DATABASE_URL)\\)';

type Case = [
  name: string,
  status: number,
  text: RegExp,
  change: (fleet: CoordinatorFleet) => [config: object, Environment?],
];
const cases: Case[] = [
  [
    'a missing key file',
    78,
    /^identityKeyFile \(.*absent cannot be read: ENOENT$/m,
    () => [{ identityKeyFile: 'absent' }],
  ],
  [
    'a directory as the key file',
    78,
    /^identityKeyFile \(.*cannot be read: EISDIR \(expected a file, got a directory\)$/m,
    () => [{ identityKeyFile: '.' }],
  ],
  [
    "another party's key",
    78,
    /^identityKeyFile \(SECAGG_IDENTITY_KEY_FILE\): the key does not match the certificate for coordinator$/m,
    (fleet) => [{ identityKeyFile: fleet.write('other.key', random(32), 0o600) }],
  ],
  [
    "the authority's public key as the identity key",
    78,
    /^identityKeyFile \(SECAGG_IDENTITY_KEY_FILE\): the key does not match/m,
    (fleet) => [{ identityKeyFile: fleet.write('wrong.key', fleet.authority.publicKey, 0o600) }],
  ],
  [
    'the wrong authority key',
    78,
    /^policyFile .*bad_signature.*authorityKeyFile \(SECAGG_AUTHORITY_KEY_FILE\)\)$/m,
    (fleet) => [{ authorityKeyFile: fleet.write('other.pub', random(32)) }],
  ],
  [
    'an invalid policy file',
    78,
    /^policyFile \(.*is not a signed document/m,
    (fleet) => [{ policyFile: key(fleet, 'authority.pub') }],
  ],
  ['a roster without a policy', 78, /must be set together$/m, () => [{ policyFile: undefined }]],
  [
    'a first start without documents',
    78,
    /^policyFile .*both are required on the first start/m,
    () => [{ policyFile: undefined, rosterFile: undefined }],
  ],
  [
    'an id that is not on the roster',
    78,
    /^id \(SECAGG_ID\): the roster has no certificate for other$/m,
    () => [{ id: 'other' }],
  ],
  ['an id with another role', 78, /^id \(SECAGG_ID\): .*coordinator role$/m, () => [{ id: 'operator' }]],
  ['a mistyped variable', 78, /SECAGG_LEASE_SM: .*SECAGG_LEASE_MS/m, () => [{}, { SECAGG_LEASE_SM: '1' }]],
  ['a host in brackets', 78, /^host \(SECAGG_HOST\)/m, () => [{}, { SECAGG_HOST: '[::1]' }]],
  [
    'a non-local host',
    69,
    /^host \(SECAGG_HOST\): cannot listen on 192\.0\.2\.1/m,
    () => [{}, { SECAGG_HOST: '192.0.2.1' }],
  ],
  [
    'a data directory that is a file',
    78,
    /^dataDir \(SECAGG_DATA_DIR\): .*EEXIST/m,
    () => [{ dataDir: 'coordinator.key' }],
  ],
  [
    'a data directory under a file',
    78,
    /^dataDir \(SECAGG_DATA_DIR\): .*ENOTDIR/m,
    () => [{ dataDir: 'coordinator.key/x' }],
  ],
  [
    'an unencoded database password',
    78,
    /^databaseUrl \(DATABASE_URL\): invalid URL; in a password/m,
    () => [{}, { DATABASE_URL: `postgres://u:${PASSWORD}#/x@127.0.0.1/db` }],
  ],
  [
    'a missing database certificate',
    78,
    /^databaseUrl \(DATABASE_URL\), sslrootcert: \/nowhere cannot be read: ENOENT$/m,
    () => [{}, { DATABASE_URL: `postgres://u:${PASSWORD}@127.0.0.1/db?sslmode=verify-full&sslrootcert=/nowhere` }],
  ],
  [
    'sslrootcert=system',
    78,
    /^databaseUrl \(DATABASE_URL\): sslrootcert=system is not supported/m,
    () => [{}, { DATABASE_URL: `postgres://u:${PASSWORD}@127.0.0.1/db?sslmode=verify-full&sslrootcert=system` }],
  ],
  [
    'an invalid database certificate',
    78,
    /^databaseUrl \(DATABASE_URL\), sslrootcert: .* holds no certificate in PEM$/m,
    (fleet) => [
      {},
      { DATABASE_URL: `postgres://u:${PASSWORD}@127.0.0.1/db?sslrootcert=${fleet.write('ca.pem', 'nothing')}` },
    ],
  ],
];

it.each(cases)('rejects %s with status %i and names the setting', async (_name, status, text, change) => {
  const fleet = create();
  const [config, environment] = change(fleet);
  const output = await startedHere(fleet, config, environment);
  expect(output).toMatch(new RegExp(`^exit ${status}: coordinator: `));
  const lines = output.replace(/^exit \d+: coordinator: /, '').trimEnd();
  expect(lines).toMatch(text);
  expect(lines.split('\n')).toHaveLength(1);
  expect(lines).not.toContain(PASSWORD);
  // --check-config reports the same message for any problem that needs neither a database nor a port.
  const checked = await checkedHere(fleet, fleet.config(config), environment);
  if (!/dataDir|cannot listen|first start/.test(lines)) expect(checked).toBe(`exit 78: coordinator: ${lines}\n`);
});

it('reports all problems together, or confirms a valid configuration', async () => {
  const fleet = create();
  const wrong = { identityKeyFile: 'absent.key', authorityKeyFile: 'absent.pub', policyFile: 'absent.cbor' };
  for (const output of [await started(fleet, wrong), checkConfig(fleet, fleet.config(wrong))]) {
    expect(output.trimEnd().split('\n')).toHaveLength(3);
    expect(output).toMatch(new RegExp(`^exit 78: coordinator: ${FIELD}: .*\n${FIELD}: .*\n${FIELD}: .*\n$`));
  }
  expect(checkConfig(fleet, fleet.config())).toMatch(/^exit 0: \/metrics requires .*\nthe configuration is ok\n$/);
  expect(checkConfig(fleet, fleet.config(), { SECAGG_PORT: 'tcp://10.0.0.1:80' })).toMatch(
    /^exit 0: ignoring SECAGG_PORT, .*\n\/metrics .*\nthe configuration is ok\n$/,
  );
});

it('exits with 78 if the database belongs to another authority', async () => {
  const fleet = create();
  expect(await started(fleet)).toBe('it has started');
  await running.splice(0)[0].stop();
  const other = create();
  fleet.write('other.pub', other.authority.publicKey);
  expect(await started(fleet, { authorityKeyFile: 'other.pub', policyFile: undefined, rosterFile: undefined })).toMatch(
    /^exit 78: coordinator: authorityKeyFile \(SECAGG_AUTHORITY_KEY_FILE\): the fleet documents in the database/,
  );
});

it('accepts Kubernetes-style group-readable files only with groupAccess', async () => {
  const fleet = create();
  fleet.write('mounted.key', fleet.coordinator.secretKey, 0o440);
  chmodSync(key(fleet, 'mounted.key'), 0o440);
  symlinkSync(key(fleet, 'mounted.key'), key(fleet, 'linked.key'));
  const mounted = { identityKeyFile: 'linked.key' };
  const refused = await started(fleet, mounted);
  expect(refused).toMatch(/^exit 77: coordinator: identityKeyFile .*mode 0440.*SECAGG_GROUP_ACCESS=true/);
  const group = { SECAGG_GROUP_ACCESS: 'true' };
  expect(await started(fleet, mounted, group)).toBe('it has started');
  await running.splice(0)[0].stop();
  const data = key(fleet, 'data');
  for (const name of readdirSync(data)) chmodSync(join(data, name), 0o660);
  expect(await started(fleet, {})).toMatch(/^exit 77: .*coordinator\.db has mode 0660.*SECAGG_GROUP_ACCESS=true/);
  expect(await started(fleet, mounted, group)).toBe('it has started');
  await running.splice(0)[0].stop();
  for (const mode of [0o444, 0o460, 0o441, 0o404]) {
    chmodSync(key(fleet, 'mounted.key'), mode);
    expect(await started(fleet, mounted, group)).toMatch(/^exit 77: coordinator: identityKeyFile /);
  }
  chmodSync(key(fleet, 'mounted.key'), 0o400);
  chmodSync(join(data, 'coordinator.db'), 0o664);
  expect(await started(fleet, mounted, group)).toMatch(/^exit 77: .*coordinator\.db has mode 0664/);
  expect(statSync(join(data, 'coordinator.db')).mode & 0o777).toBe(0o664);
});

it.each([
  ['28P01', 'password authentication failed', 'authentication failed'],
  ['28000', 'no pg_hba.conf entry for host, no encryption', 'authentication failed'],
  ['42501', 'permission denied for schema public', 'CREATE on the public schema'],
  ['3D000', 'database "x" does not exist', 'the database does not exist'],
  ['3F000', 'no schema has been selected to create in', 'no schema'],
  ['DEPTH_ZERO_SELF_SIGNED_CERT', 'self-signed certificate', 'TLS certificate'],
  ['ERR_TLS_CERT_ALTNAME_INVALID', "Hostname/IP does not match certificate's altnames", 'TLS certificate'],
  ['CERT_HAS_EXPIRED', 'certificate has expired', 'TLS certificate'],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', 'unable to verify the first certificate', 'TLS certificate'],
])('treats database error %s as permanent', (code, message, text) => {
  const fault = toDatabaseFault(Object.assign(new Error(message), { code }), 'postgres://host/db');
  expect(fault).toMatchObject({ exitCode: 78, message: expect.stringMatching(`^databaseUrl .*${text}`) as unknown });
});

it.each(['ECONNREFUSED', 'ECONNRESET', 'ENOTFOUND', '57P03', '53300', '08006', '25006'])(
  'waits after database error %s',
  (code) => expect(isTransient(Object.assign(new Error('x'), { code }))).toBe(true),
);

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the startup tests on it');
afterAll(() => server?.stop());

describe.each(server ? ['SQLite', 'PostgreSQL'] : ['SQLite'])('after a restore on %s', (database) => {
  it.each([
    ['is too old', -13],
    ['is behind the backup', 1],
  ])('exits with 78 and reports "%s"', async (problem, days) => {
    const fleet = create();
    const databaseUrl = database === 'PostgreSQL' ? server?.createDatabase() : undefined;
    expect(await startedHere(fleet, { databaseUrl })).toBe('it has started');
    const db = databaseUrl
      ? kyselyOn(openPool(databaseUrl, 1))
      : (await openSqlite(join(fleet.folder, 'data/coordinator.db'))).db;
    await db
      .insertInto('backup_mark')
      .values({ id: 1, made_at_ms: Date.now() + days * 86_400_000 })
      .execute();
    await db.destroy();
    expect(await startedHere(fleet, { databaseUrl })).toMatch(new RegExp(`^exit 78: .*${problem}.*--assume-rounds`));
  });
});

(server ? describe : describe.skip)('on PostgreSQL', () => {
  const createDatabase = () => (server as TestPostgres).createDatabase();

  const refused: [name: string, text: RegExp, change: (url: URL) => unknown][] = [
    ['a missing database', /the database does not exist/, (url) => (url.pathname = '/nowhere')],
    ['an unknown role', /authentication failed; check the user/, (url) => (url.username = 'nobody-at-all')],
    ['a server without TLS', /requires TLS/, (url) => url.searchParams.set('sslmode', 'verify-full')],
    [
      'a role that cannot create tables',
      /permission denied; the user must own the database/,
      async (url) => {
        const owner = new pg.Client({ connectionString: url.href });
        await owner.connect();
        await owner.query('CREATE ROLE "poor@role" LOGIN');
        await owner.end();
        url.username = 'poor%40role';
      },
    ],
  ];
  it.each(refused)('exits with 78 for %s and names the setting', async (_name, text, change) => {
    const url = new URL(createDatabase());
    await change(url);
    const output = await startedHere(create(), {}, { DATABASE_URL: url.href });
    expect(output).toMatch(/^exit 78: coordinator: databaseUrl \(DATABASE_URL\): [^\n]*\n$/);
    expect(output).toMatch(text);
    expect(output).not.toContain(PASSWORD);
  });

  it('accepts a password with a literal or percent-encoded @', async () => {
    for (const password of ['p@ss', 'p%40ss']) {
      const url = createDatabase().replace(PASSWORD, password);
      expect(await startedHere(create(), {}, { DATABASE_URL: url })).toBe('it has started');
    }
  });
});

it('exits with 75 if the database is unreachable', async () => {
  const port = await freePort();
  // Advance the clock by 15 seconds on every read, so that the startup timeout expires quickly.
  const now = performance.now.bind(performance);
  let looks = 0;
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => now() + 15_000 * looks++);
  const output = await startedHere(create(), {}, { DATABASE_URL: `postgres://u:${PASSWORD}@127.0.0.1:${port}/db` });
  clock.mockRestore();
  expect(output).toMatch(/^exit 75: coordinator: databaseUrl \(DATABASE_URL\): the database is unreachable [^\n]*\n$/);
  expect(output).not.toContain(PASSWORD);
});
