/** Tests `secagg doctor` on ten kinds of broken setup, and `secagg status`, against a real coordinator. */
import { execFile, execFileSync } from 'node:child_process';
import { chmodSync, readFileSync, statfsSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { type Overview } from '@secagg/client';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { json, secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';

const fleet = new Fleet(['r1', 'r2', 'r3', 'r4', 'r5'], 'trial');
const coordinatorFile = fleet.at('fleet/parties/coordinator/coordinator.json');
/** This key was issued by hand, so no store key binds it to its party's name. */
const unsealedKey = fleet.at('fleet/parties/old/identity.key');
const page = createServer((_, response) => response.end('<title>a wiki</title>'));
const listening = (server: Server): Promise<number> =>
  new Promise((resolve) => server.listen(0, '127.0.0.1', () => resolve((server.address() as AddressInfo).port)));
const before = { ...process.env };
let other = 0;
let unreachableUrl = '';

const router = (changes: Record<string, string> = {}): Record<string, string> => ({
  SECAGG_CONFIG: fleet.at('r1/router-node.json'),
  SECAGG_PORT: '0',
  ...changes,
});

/** Runs the doctor in a service's environment and returns the codes of the problems it finds. */
async function doctor(environment: Record<string, string>, ...args: string[]) {
  process.env = { ...before, ...environment };
  const { status, out, err } = await secagg('doctor', '--json', ...args);
  expect(err).toBe('');
  const { findings } = JSON.parse(out) as {
    findings: { check: string; state: string; detail: string; action?: string }[];
  };
  const faults = findings.filter(({ state }) => state === 'fault');
  expect(status).toBe(faults.length === 0 ? 0 : 1);
  // Every problem must come with a suggested fix.
  expect(faults.filter(({ action }) => !action)).toEqual([]);
  return { codes: faults.map(({ check }) => check), told: JSON.stringify(faults), findings };
}

beforeAll(async () => {
  unreachableUrl = await claimUnreachableUrl();
  // The fixture's short period would exhaust the budget, which the doctor reports.
  const policy = `--owners several --nodes ${fleet.ids.join()}`;
  await fleet.initialise({ policy, options: '--models m --tasks chat', isScheduled: true });
  const now = jest.spyOn(Date, 'now').mockReturnValue(Date.now() - 30 * DAY_MS);
  await json('fleet', 'issue', 'old', '--roles', 'router', '--days', '1', '--dir', fleet.at('fleet'));
  now.mockRestore();
  await json('fleet', 'roster', '--dir', fleet.at('fleet'));
  await fleet.startCoordinator();
  await fleet.enrol();
  // Commands would otherwise find the fleet directory and its keys.
  process.chdir(fleet.at('fleet/invitations'));
  other = await listening(page);
}, 600_000);
afterEach(() => {
  process.env = before;
  jest.restoreAllMocks();
});
afterAll(async () => {
  page.close();
  await fleet.close();
});

it('lists its checks and finds no problem in a correct setup', async () => {
  const { codes, findings } = await doctor(router());
  expect(codes).toEqual([]);
  expect(findings.map(({ check }) => check)).toEqual(
    expect.arrayContaining([
      'versions',
      'identity_key',
      'data_folder',
      'coordinator',
      'clock',
      'documents',
      'certificate',
    ]),
  );
});

it('queries a running coordinator about itself', async () => {
  const own = { SECAGG_CONFIG: coordinatorFile, SECAGG_PORT: new URL(fleet.url).port };
  const { codes, findings } = await doctor(own);
  expect(codes).toEqual([]);
  expect(findings.map(({ check }) => check)).toEqual(
    expect.arrayContaining(['port', 'documents', 'certificate', 'schedule']),
  );
});

it('reports an environment that configures no service', async () => {
  const { codes, told } = await doctor({});
  expect(codes).toEqual(['settings']);
  expect(told).toContain('SECAGG_CONFIG=FILE');
});

it.each<[string, () => Record<string, string>, string, RegExp]>([
  ['a wrong URL', () => ({ SECAGG_COORDINATOR_URL: unreachableUrl }), 'coordinator_unreachable', /coordinatorUrl/],
  [
    "another service's URL",
    () => ({ SECAGG_COORDINATOR_URL: `http://127.0.0.1:${other}` }),
    'coordinator_not_secagg',
    /is not a coordinator/,
  ],
  // Only members can read the roster, so the doctor reports the same fault for a wrong key and an unknown name.
  [
    'the key of another router',
    () => ({ SECAGG_IDENTITY_KEY_FILE: unsealedKey }),
    'coordinator_refuses',
    /missing from the coordinator's roster/,
  ],
  [
    'an unknown router',
    () => ({ SECAGG_ID: 'r9', SECAGG_IDENTITY_KEY_FILE: unsealedKey }),
    'coordinator_refuses',
    /missing from the coordinator's roster/,
  ],
  ['a port in use', () => ({ SECAGG_PORT: String(other) }), 'port_taken', /SECAGG_PORT/],
  ['a mistyped setting', () => ({ SECAGG_COORDINATOR_ULR: 'x' }), 'settings', /do you mean SECAGG_COORDINATOR_URL/],
  [
    'an expired certificate',
    () => ({ SECAGG_ID: 'old', SECAGG_IDENTITY_KEY_FILE: unsealedKey }),
    'certificate_expired',
    /until \d{4}-/,
  ],
  ['the cluster of another fleet', () => ({ SECAGG_CLUSTER: 'ab'.repeat(16) }), 'cluster_unknown', /SECAGG_CLUSTER/],
])('suggests a fix for %s', async (_, changes, code, told) => {
  const found = await doctor(router(changes()));
  expect(found.codes).toEqual([code]);
  expect(found.told).toMatch(told);
});

it('suggests a fix for a world-readable key', async () => {
  const file = fleet.at('r1.key');
  writeFileSync(file, readFileSync(fleet.at('r1/identity.key')));
  chmodSync(file, 0o644);
  const { codes, told } = await doctor(router({ SECAGG_IDENTITY_KEY_FILE: file }));
  // Without a usable key, the doctor cannot read the fleet's documents either.
  expect(codes).toEqual(['identity_key', 'coordinator_refuses']);
  expect(told).toContain(`chmod 600 ${file}`);
});

it('reports a full disk while the node is stopped', async () => {
  const fs = jest.requireActual<{ statfsSync: typeof statfsSync }>('node:fs');
  const usage = statfsSync(fleet.root);
  jest.spyOn(fs, 'statfsSync').mockReturnValue({ ...usage, bavail: 0 });
  expect((await doctor(router())).codes).toEqual(['disk_full']);
});

it('measures the clock offset', async () => {
  const real = Date.now.bind(Date);
  jest.spyOn(Date, 'now').mockImplementation(() => real() + 3_600_000);
  const { codes, told } = await doctor(router());
  expect(codes).toEqual(['clock_off']);
  expect(Number(/is ([\d.]+) s ahead of/.exec(told)?.[1])).toBeGreaterThan(3590);
  expect(told).toContain('NTP');
});

it("reports errors from the service's own configuration check", async () => {
  const config = JSON.parse(readFileSync(coordinatorFile, 'utf8'));
  config.clusters[0].minParticipantsPerGrup = 3;
  writeFileSync(`${coordinatorFile}.mistyped`, JSON.stringify(config));
  const command = ['--', process.execPath, findShippedProgram('coordinator')];
  const { findings } = await doctor({ SECAGG_CONFIG: `${coordinatorFile}.mistyped` }, ...command);
  expect(findings.filter(({ state }) => state === 'fault').map(({ detail }) => detail)).toEqual([
    expect.stringContaining('do you mean minParticipantsPerGroup?'),
  ]);
});

describe('status', () => {
  // Only members can read the fleet's status.
  beforeEach(() => process.chdir(fleet.root));

  it('shows the committee and exits with 2 if attention is needed', async () => {
    const { status, out } = await secagg('status', fleet.url);
    expect(out).toMatch(/^fleet trial: degraded\n/);
    expect(out).toContain('committee  0 of 4 seats; 3 decide a round, 2 open a sum');
    expect(out).toContain('no_epoch: ');
    expect(status).toBe(2);
  });

  it('lists the same problems as the doctor in a fleet directory', async () => {
    const { findings } = await doctor({ SECAGG_FLEET_DIR: fleet.at('fleet') });
    const { due } = JSON.parse((await secagg('status', '--json')).out) as Overview;
    expect(findings.map(({ check }) => check)).toEqual(
      expect.arrayContaining(['documents', 'no_epoch', ...due.map(({ reason }) => reason)]),
    );
  });

  describe('with both a fleet directory and SECAGG_CONFIG', () => {
    const WARNING = 'SECAGG_CONFIG is ignored';
    const setCoordinator = (url: string) => json('fleet', 'coordinator', url, '--dir', fleet.at('fleet'));

    beforeEach(async () => {
      await setCoordinator(fleet.url);
      process.env = { ...before, SECAGG_FLEET_DIR: fleet.at('fleet'), SECAGG_CONFIG: fleet.at('router-node.json') };
    });
    afterAll(() => setCoordinator(fleet.url));

    it('checks the fleet and warns about the variable', async () => {
      const { out, err } = await secagg('status', '--json');
      expect(JSON.parse(out)).toMatchObject({ fleet: 'trial' });
      expect(err).toContain(WARNING);
    });

    it('includes the warning in the JSON of a failure', async () => {
      await setCoordinator(`http://127.0.0.1:${other}`);
      const { status, err } = await secagg('status', '--json');
      expect(JSON.parse(err)).toMatchObject({ message: expect.stringContaining(WARNING) });
      expect(status).toBe(1);
    });

    it('does not warn if a URL is passed', async () => expect((await secagg('status', fleet.url)).err).toBe(''));
  });

  it('exits with 0 once the committee and enough routers are running', async () => {
    await fleet.operate('routers revoke old');
    await Promise.all(['r1', 'r2', 'r3'].map((id) => fleet.startNode(id)));
    expect((await secagg('status', fleet.url)).status).toBe(2);
    await fleet.startNodes();
    await eventually('the committee', async () => (await secagg('status', fleet.url)).status === 0);
    const found = await secagg('status', fleet.url, '--json');
    expect(found.status).toBe(0);
    expect(JSON.parse(found.out)).toMatchObject({ state: 'well', epoch: { epoch: expect.any(Number) } });
  }, 600_000);

  it("shows each node's last contact in the fleet directory", async () => {
    process.env = { ...before, SECAGG_FLEET_DIR: fleet.at('fleet') };
    await json('routers', 'invite', 'r6');
    expect((await secagg('status', fleet.url)).out).toMatch(/r5 {2}connected, last contact .*\ninvited {4}r6 /);
    expect((await secagg('routers', 'list')).out).toMatch(/r6: has not joined[^]*r5.*connected, last contact/);
  });

  it("leads a node's status with its requests", async () =>
    expect((await secagg('status', ...fleet.selectNode('r5'))).out).toMatch(
      /^node r5: \w+\n\nThis period: No requests/,
    ));

  it("lets the doctor show a running node's warnings with their fixes", async () => {
    process.chdir(fleet.at('r1'));
    const environment = router({ SECAGG_PORT: new URL(fleet.node('r1').url).port });
    await eventually('the doctor names the renamed model', async () => {
      await fleet.node('r1').client.rank({ task: 'chat', candidates: ['vendor/M'] });
      const warning = (await doctor(environment)).findings.find(({ check }) => check === 'model_not_in_catalogue');
      return /vendor\/M \(did you mean m\?\).*aliasesFile/.test(`${warning?.detail} ${warning?.action}`);
    });
  });

  it("agrees with the doctor on a node's problems", async () => {
    const { url } = fleet.node('r2');
    const listDue = async () => (await fleet.status('r2')).due ?? [];
    const rank = () => fleet.node('r2').client.rank({ task: 'chat', candidates: ['m'] });
    await rank();
    expect(await listDue()).toContainEqual(expect.objectContaining({ reason: 'no_scores', severity: 'note' }));
    for (let request = 1; request < 100; request++) await rank();
    const body = JSON.stringify({ client: 'app', warnings: [{ code: 'custom', detail: 'cause', action: 'fix' }] });
    await fleet.fetch(`${url}/v1/warnings`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });

    const status = await secagg('status', ...fleet.selectNode('r2'));
    process.chdir(fleet.at('r2'));
    process.env = { SECAGG_CONFIG: fleet.at('r2/router-node.json'), SECAGG_PORT: new URL(url).port };
    const { out } = await secagg('doctor');
    const reasons = (await listDue()).map(({ reason }) => reason);
    expect(reasons).toEqual(expect.arrayContaining(['custom', 'no_scores']));
    expect(status.out.match(/(?<=^ {2})\w+(?=:)/gm)).toEqual(reasons);
    expect(out.match(/(?<=^WARN +)\w+/gm)).toEqual(reasons);
    expect([status.status, (await json('doctor', '--json')).well]).toEqual([2, false]);
  });

  it('trusts NODE_EXTRA_CA_CERTS and suggests it for an unknown CA', async () => {
    const [cert, key] = [fleet.at('tls.pem'), fleet.at('tls.key')];
    const subject = ['-subj', '/CN=private', '-addext', 'subjectAltName=IP:127.0.0.1', '-days', '2', '-nodes'];
    const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1'];
    execFileSync('openssl', ['req', '-x509', ...curve, ...subject, '-keyout', key, '-out', cert], { stdio: 'pipe' });
    const tls = createTlsServer({ cert: readFileSync(cert), key: readFileSync(key) }, (socket) => {
      const onward = connect(Number(new URL(fleet.url).port), '127.0.0.1');
      for (const end of [socket, onward]) end.on('error', () => undefined);
      socket.pipe(onward).pipe(socket);
    });
    const port = await new Promise<number>((resolve) =>
      tls.listen(0, '127.0.0.1', () => resolve((tls.address() as AddressInfo).port)),
    );
    const program = findShippedProgram('cli');
    const status = (env: NodeJS.ProcessEnv): Promise<string> =>
      new Promise((resolve) =>
        execFile(process.execPath, [program, 'status', `https://127.0.0.1:${port}`], { env }, (_, out, err) =>
          resolve(out + err),
        ),
      );
    try {
      expect(await status({})).toContain('NODE_EXTRA_CA_CERTS');
      expect(await status({ NODE_EXTRA_CA_CERTS: cert })).toMatch(/^fleet trial: /);
    } finally {
      tls.close();
    }
  }, 600_000);

  it('exits with 1 if the service is unreachable', async () =>
    expect(await secagg('status', unreachableUrl)).toMatchObject({ status: 1, out: '' }));
});
