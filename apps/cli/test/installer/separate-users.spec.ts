/** Upgrades machines on which the coordinator still has the node's user and monitor token. */
import { chmodSync, lchownSync, rmSync, symlinkSync } from 'node:fs';
import { needsLinux } from '@secagg/test-support/platform';
import { Plan } from '../../src/installer/plan';
import { type Account } from '../../src/system/machine';
import { readReleased, TestMachine, UNITS } from './test-machine';

const [COORDINATOR, NODE, BACKUP] = ['coordinator', 'join', 'backup'].map((name) => `secagg-${name}.service`);
const USER = 'secagg-coordinator';
const SETTINGS = '/etc/secagg/coordinator.json';
const [OWN_TOKEN, NODE_TOKEN] = ['/etc/secagg/coordinator-monitor.key', '/etc/secagg/monitor.key'];
const OLD_TOKEN = 'the-token-of-both-services';
const COORDINATOR_FILES = [
  SETTINGS,
  ...['identity.key', 'identity.key.next', 'authority.pub', 'certificate.cbor'].map((name) => `/etc/secagg/${name}`),
  '/var/lib/secagg-coordinator/coordinator.db',
  '/var/lib/secagg-coordinator.before-postgres/coordinator.db',
  '/var/lib/secagg-backup/coordinator-1.backup',
];
const NODE_FILES = [
  '/etc/secagg/invitations.txt',
  '/var/lib/secagg-join/identity.key',
  '/var/lib/secagg-join/monitor.key',
];
const onLinux = needsLinux(describe, 'systemd');
let machine: TestMachine;

function addFiles(...paths: readonly string[]): void {
  for (const path of paths) {
    machine.write(path, OLD_TOKEN, 0o600);
    machine.addUser('secagg', /^\/var\/lib\/[^/]+/.exec(path)?.[0] ?? path);
  }
}

function addUnits(...units: readonly string[]): void {
  for (const unit of units) machine.write(`${UNITS}/${unit}`, readReleased('0.19.0', unit));
  machine.run(['systemctl', 'enable', '--now', units[0]]);
}

const configure = (settings: object): void =>
  machine.write(
    SETTINGS,
    JSON.stringify({
      identityKeyFile: 'identity.key',
      authorityKeyFile: 'authority.pub',
      monitorTokenFile: 'monitor.key',
      ...settings,
    }),
  );

function createServer(): void {
  machine = new TestMachine();
  addFiles(...COORDINATOR_FILES, NODE_TOKEN);
  configure({});
  addUnits(COORDINATOR, BACKUP, 'secagg-backup.timer');
}

function createSharedMachine(): void {
  createServer();
  addFiles(...NODE_FILES);
  machine.write('/etc/secagg/join.env', 'COORDINATOR_URL=https://fleet.test\n', 0o600);
  addUnits(NODE);
}

const listReaders = (path: string): string[] =>
  ['secagg', USER].filter((user) => {
    const account = machine.findAccount(user);
    return account && machine.files.canRead(account, machine.at(path));
  });

function expectSeparation(): void {
  for (const path of [...COORDINATOR_FILES, OWN_TOKEN]) expect([path, listReaders(path)]).toEqual([path, [USER]]);
  for (const path of [...NODE_FILES, NODE_TOKEN]) expect([path, listReaders(path)]).toEqual([path, ['secagg']]);
  expect(new Set([OLD_TOKEN, machine.read(OWN_TOKEN), machine.read(NODE_TOKEN)]).size).toBe(3);
  expect(machine.read('/var/lib/secagg-join/monitor.key')).toBe(machine.read(NODE_TOKEN));
  expect(machine.readJson(SETTINGS)).toMatchObject({ monitorTokenFile: 'coordinator-monitor.key' });
  expect([...machine.running]).toEqual(expect.arrayContaining([COORDINATOR, NODE]));
  expect(machine.systemd.processes.get(COORDINATOR)).toMatchObject({
    user: USER,
    variables: { SECAGG_MONITOR_TOKEN_FILE: OWN_TOKEN },
  });
  expect(Object.keys(machine.listFiles()).filter((path) => /restart-|00-edits/.test(path))).toEqual([]);
}

/** Returns false if the upgrade has no more changes than that. */
async function interruptAfter(count: number): Promise<boolean> {
  let applied = 0;
  const { value: add } = Object.getOwnPropertyDescriptor(Plan.prototype, 'add') as { value: Plan['add'] };
  const spy = jest.spyOn(Plan.prototype, 'add').mockImplementation(function (this: Plan, steps, apply) {
    add.call(this, steps, () => (applied++ < count ? apply() : Promise.reject(new Error('interrupted'))));
  });
  await machine.install().catch((error: unknown) => expect(String(error)).toContain('interrupted'));
  spy.mockRestore();
  return applied > count;
}

onLinux('a machine of 0.19.0 with a coordinator and a node', () => {
  beforeEach(createSharedMachine);

  it.each([undefined, 'coordinator'] as const)('separates both services when the role is %s', async (role) => {
    const { warnings } = await machine.install(role);
    expectSeparation();
    expect(warnings).toContainEqual(expect.stringContaining(`give Prometheus ${OWN_TOKEN}`));
  });

  it('lists every command and changed file in a dry run', async () => {
    const [before, known] = [machine.listFiles(), machine.commands.length];
    const steps = (await machine.install(undefined, [], { dryRun: true })).steps;
    expect([machine.listFiles(), machine.commands.length]).toEqual([before, known]);
    expect((await machine.install()).steps).toEqual(steps);
    const changed = Object.entries(machine.listFiles()).filter(([path, content]) => before[path] !== content);
    for (const text of [...changed.map(([path]) => path), ...machine.commands.slice(known)])
      expect(steps.join('\n').replaceAll("'", '')).toContain(text);
  });

  it('changes nothing in a second upgrade', async () => {
    await machine.install();
    const before = machine.listFiles();
    const { steps, warnings } = await machine.install();
    expect([machine.listFiles(), warnings]).toEqual([before, undefined]);
    expect(steps.join('\n')).not.toMatch(/chown|stop/);
  });

  it('completes an upgrade that was interrupted at any step', async () => {
    let count = 0;
    for (; await interruptAfter(count); count++) {
      const isExposed = machine.running.has(COORDINATOR) && machine.systemd.processes.get(COORDINATOR)?.user !== USER;
      expect(isExposed && machine.read(NODE_TOKEN) !== OLD_TOKEN).toBe(false);
      await machine.install();
      expectSeparation();
      createSharedMachine();
    }
    expect(count).toBeGreaterThan(10);
  });

  it('replaces the former names in a drop-in', async () => {
    const lines = `[Service]\nUser=secagg\nGroup = secagg\nEnvironment="SECAGG_MONITOR_TOKEN_FILE=${NODE_TOKEN}" A=1\n`;
    machine.write(`${UNITS}/${COORDINATOR}.d/override.conf`, lines);
    await machine.install();
    expectSeparation();
    expect(machine.systemd.processes.get(COORDINATOR)).toMatchObject({
      definition: { Group: [USER] },
      variables: { A: '1' },
    });
  });

  it("moves the coordinator's files on another disk, and those of its group", async () => {
    addFiles('/srv/data/coordinator.db', '/srv/client.key', '/srv/logins');
    machine.addUser('secagg', '/srv/data');
    machine.run(['chown', 'root:secagg', '/srv/logins']);
    chmodSync(machine.at('/srv/logins'), 0o640);
    const databaseUrl = 'postgres://app@database/secagg?sslkey=/srv/client.key';
    machine.write(`${UNITS}/${COORDINATOR}.d/override.conf`, '[Service]\nEnvironment=SECAGG_DATA_DIR=/srv/data\n');
    machine.run(['systemctl', 'daemon-reload']);
    configure({ loginsFile: '/srv/logins', databaseUrl });
    await machine.install();
    for (const path of ['/srv/data/coordinator.db', '/srv/client.key']) expect(listReaders(path)).toEqual([USER]);
    expect(machine.getOwner('/srv/logins')).toBe(`root:${USER}`);
  });

  it('follows no link of the former user, and moves no file of root', async () => {
    addFiles('/srv/of-the-node');
    machine.write('/srv/of-root', '', 0o600);
    const { uid, gid } = machine.findAccount('secagg') as Account;
    for (const link of ['/srv/link', '/var/lib/secagg-backup/link']) {
      symlinkSync(machine.at('/srv/of-the-node'), machine.at(link));
      lchownSync(machine.at(link), uid, gid);
    }
    configure({ policyFile: '/srv/link', rosterFile: '/var/lib/secagg-backup/link', loginsFile: '/srv/of-root' });
    await machine.install();
    expect(['/srv/of-the-node', '/srv/of-root'].map(listReaders)).toEqual([['secagg'], []]);
  });

  it("rejects settings that name the node's files", () => {
    configure({ loginsFile: '/var/lib/secagg-join/identity.key' });
    return machine.expectRejected('both use /var/lib/secagg-join,');
  });

  it("lets both services read a shared authority's key", async () => {
    addFiles('/etc/secagg/router-node.json', '/etc/secagg/node.key');
    machine.write(
      '/etc/secagg/router-node.json',
      '{ "authorityKeyFile": "authority.pub", "identityKeyFile": "node.key" }',
    );
    await machine.install();
    expect(machine.listAccess('/etc/secagg')).toMatchObject({
      'authority.pub': 'root:root 644',
      'node.key': 'secagg:secagg 600',
    });
  });

  it('warns of a file that neither service names', async () => {
    addFiles('/etc/secagg/old.key');
    expect((await machine.install()).warnings).toContainEqual(expect.stringContaining('names /etc/secagg/old.key,'));
  });

  it('does not stop the coordinator with --no-start', () =>
    machine.expectRejected('omit --no-start', undefined, [], { start: false }));

  it('leaves a stopped coordinator stopped', async () => {
    machine.run(['systemctl', 'stop', COORDINATOR]);
    await machine.install();
    expect([[...machine.running], listReaders(SETTINGS)]).toEqual([[NODE], [USER]]);
  });

  it('warns of the files of a removed coordinator', async () => {
    await machine.remove('coordinator');
    expect((await machine.install()).warnings).toEqual([expect.stringContaining('install coordinator --no-start')]);
    await machine.install('coordinator', [], { start: false });
    expect(listReaders(SETTINGS)).toEqual([USER]);
  });
});

onLinux('a server of 0.19.0 without a node', () => {
  beforeEach(createServer);

  it('retains its token, and leaves nothing to a later node', async () => {
    addFiles('/etc/secagg/old.key');
    await machine.install();
    expect([machine.read(OWN_TOKEN), machine.has(NODE_TOKEN)]).toEqual([OLD_TOKEN, false]);
    expect([...COORDINATOR_FILES, OWN_TOKEN, '/etc/secagg/old.key'].flatMap(listReaders)).not.toContain('secagg');
  });

  it('accepts no node before its upgrade', () =>
    machine.expectRejected('without a role', 'node', [], { start: false }));

  it("adopts files that tar has restored with another machine's user id", async () => {
    await machine.remove('coordinator');
    for (const name of Object.keys(machine.listAccess('/etc/secagg')))
      lchownSync(machine.at(`/etc/secagg/${name}`), 4711, 4711);
    for (const name of ['coordinator', 'coordinator.before-postgres', 'backup'])
      rmSync(machine.at(`/var/lib/secagg-${name}`), { recursive: true });
    await machine.install('coordinator');
    expect(new Set(Object.values(machine.listAccess('/etc/secagg')))).toEqual(new Set([`${USER}:${USER} 600`]));
  });

  it.each([
    ['postgresql://secagg@/secagg?host=/run/postgresql', 'ALTER ROLE secagg RENAME'],
    ['postgresql://%2Frun%2Fpostgresql/secagg', 'ALTER ROLE secagg RENAME'],
    ['postgresql://localhost/secagg?password=secret', 'put the user secagg in that URL'],
  ])('rejects %s, which relies on the former user', (databaseUrl, remedy) => {
    configure({ databaseUrl });
    return machine.expectRejected(remedy);
  });

  it.each([
    'postgresql://secagg-coordinator@/secagg?host=/run/postgresql',
    'postgresql://secagg:secret@/secagg?host=/run/postgresql',
    'postgresql://secagg@localhost/secagg',
  ])('accepts %s', async (databaseUrl) => {
    configure({ databaseUrl });
    await machine.install();
    expect(machine.systemd.processes.get(COORDINATOR)).toMatchObject({ user: USER, failure: undefined });
  });
});
