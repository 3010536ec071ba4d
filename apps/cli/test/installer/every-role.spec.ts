import { readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { needsLinux } from '@secagg/test-support/platform';
import { readShipped, ROLE_NAMES, ROLES } from '../../src/system/layout';
import { createCertificate, createFleet, readReleased, SITE, TestMachine, UNITS } from './test-machine';

const onLinux = needsLinux(describe, 'systemd');
const PREPARE = { start: false };
let machine: TestMachine;
beforeEach(() => void (machine = new TestMachine()));

onLinux('an unsuitable machine', () => {
  const CASES: Record<string, () => unknown> = {
    'does not run systemd': () => rmSync(machine.at('/run/systemd'), { recursive: true }),
    'only root': () => (machine.isRoot = false),
    'not the package that the services use': () => (machine.script = __filename),
    'chmod -R a+rX /opt/secagg': () => machine.outcomes.set('find', { stdout: '/opt/secagg/lib\n' }),
    'Node.js 26 or later': () => machine.outcomes.set('/opt', { status: 1, stderr: 'Node.js 26 or later' }),
    'install it system-wide': () => {
      machine.write('/root/.nvm/node', '');
      rmSync(machine.at('/usr/bin/node'));
      symlinkSync(machine.at('/root/.nvm/node'), machine.at('/usr/bin/node'));
    },
  };

  it.each(Object.keys(CASES))('is rejected with "%s"', async (text) => {
    CASES[text]();
    await machine.expectRejected(text, 'node', [], PREPARE);
  });
});

onLinux.each(ROLE_NAMES)('the %s without a fleet', (role) => {
  it('is prepared without a file that would block a restore', async () => {
    await machine.install(role, [], PREPARE);
    const { service, directory, user } = ROLES[role];
    expect(machine.read(`${UNITS}/${service}`)).toBe(readShipped(`systemd/${service}`));
    expect(machine.listAccess(UNITS)[service]).toBe('root:root 644');
    expect([machine.getOwner(directory), machine.getMode(directory)]).toEqual([`${user}:${user}`, '700']);
    expect([...machine.running, ...machine.enabled]).toEqual([]);
    expect(Object.keys(machine.listFiles()).filter((path) => /^\/(etc\/secagg|var)/.test(path))).toEqual([]);
  });

  it("puts the command on the PATH of a shell, and on cron's", async () => {
    await machine.install(role, [], PREPARE);
    for (const link of ['/usr/local/bin/secagg', '/usr/bin/secagg'])
      expect(readlinkSync(machine.at(link))).toBe(machine.at('/opt/secagg/bin/secagg'));
  });

  it('cannot start', () => machine.expectRejected('or --no-start', role));

  it('lists every file and command in a dry run, without secrets', async () => {
    machine.variables.HTTPS_PROXY = 'http://user:the-password@proxy.test';
    const options = { ...PREPARE, ca: createCertificate().cert };
    const before = machine.listFiles();
    const report = await machine.install(role, [], { ...options, dryRun: true });
    expect([machine.listFiles(), machine.commands]).toEqual([before, []]);
    expect(JSON.stringify(report)).not.toContain('the-password');
    await machine.install(role, [], options);
    const created = Object.keys(machine.listFiles()).filter((path) => !(path in before));
    for (const text of [...created, ...machine.commands]) expect(report.steps.join('\n')).toContain(text);
  });
});

onLinux('options', () => {
  it('are rejected if they belong to another role', async () => {
    await machine.expectRejected('--port applies only to the role node', 'coordinator', [], { port: 8600 });
    await machine.expectRejected('--host applies only to the role coordinator', undefined, [], { host: 'a' });
  });
});

onLinux('a private certificate authority', () => {
  it.each([
    ['CRLF and a byte order mark', (pem: string) => `\ufeff${pem.replaceAll('\n', '\r\n')}`],
    ['UTF-16', (pem: string) => Buffer.from(`\ufeff${pem}`, 'utf16le')],
    ['DER', (pem: string) => Buffer.from(pem.replace(/-----.*/g, ''), 'base64')],
    ['its private key', (pem: string, key: string) => key + pem],
  ])('is installed as plain PEM from a file with %s', async (_, save) => {
    const { cert, key } = createCertificate();
    const pem = readFileSync(cert, 'utf8');
    writeFileSync(cert, save(pem, readFileSync(key, 'utf8')));
    await machine.install('node', [], { ...PREPARE, ca: cert });
    expect(machine.listFiles()['/etc/ssl/secagg-ca.pem']).toBe(`644 ${pem}`);
    expect(machine.has('/etc/profile.d')).toBe(false);
  });

  it('must be a certificate', () =>
    machine.expectRejected('is not a certificate', 'node', [], { ...PREPARE, ca: createCertificate().key }));
});

onLinux("the shell's proxy", () => {
  it.each(['node', 'maintainer'] as const)('stays in a private file of the %s', async (role) => {
    machine.variables.https_proxy = 'http://user:pa$s@proxy.test';
    await machine.install(role, [], PREPARE);
    delete machine.variables.https_proxy;
    machine.variables.NO_PROXY = 'a,b';
    await machine.install(role, [], PREPARE);
    const file = `/etc/secagg/${role}-proxy.env`;
    expect(machine.listFiles()[file]).toBe('600 HTTPS_PROXY="http://user:pa\\$s@proxy.test"\nNO_PROXY=a,b\n');
    expect(machine.getOwner(file)).toBe('root:root');
    expect(machine.read(`${UNITS}/${ROLES[role].service}`)).toContain(`EnvironmentFile=-${file}\n`);
  });

  it('must be valid', async () => {
    machine.variables.HTTPS_PROXY = 'http://proxy:port';
    await machine.expectRejected('HTTPS_PROXY must be a URL', 'maintainer', [], PREPARE);
  });

  it("does not replace that of the operator's drop-in", async () => {
    await machine.install('maintainer', [], PREPARE);
    machine.variables.HTTPS_PROXY = 'http://shell.test';
    machine.write(
      `${UNITS}/secagg-maintainer.service.d/own.conf`,
      '[Service]\nEnvironment=HTTPS_PROXY=http://own.test\n',
    );
    const { warnings } = await machine.install('maintainer', [], PREPARE);
    expect(warnings).toEqual([expect.stringContaining('retains its own HTTPS_PROXY')]);
    expect(machine.has('/etc/secagg/maintainer-proxy.env')).toBe(false);
  });
});

onLinux('a service that exits during its start', () => {
  it('fails the command with its log', async () => {
    machine.pause = async () => void machine.outcomes.set('systemctl show --property=MainPID', { stdout: '0' });
    await expect(machine.install('maintainer', [await createFleet()])).rejects.toThrow('starting: the last message;');
  });
});

onLinux('a machine of 0.15.0', () => {
  const NAMES = ['coordinator', 'join', 'maintainer', 'router-node'].map((name) => `secagg-${name}.service`);
  const toSite = (text: string): string => text.replaceAll('secagg.example', 'fleet.test');
  beforeEach(() => {
    for (const name of NAMES) machine.write(`${UNITS}/${name}`, readReleased('0.15.0', name));
    machine.write(SITE, toSite(readReleased('0.15.0', 'secagg.conf')));
    machine.write('/etc/nginx/tls/fleet.test.pem', readFileSync(createCertificate().cert, 'utf8'));
    machine.nginx.control('reload');
    machine.addUser('secagg');
    machine.running.add('secagg-router-node.service');
  });

  it('receives every new unit and the new site', async () => {
    expect((await machine.install()).warnings).toBeUndefined();
    for (const name of NAMES) expect(machine.read(`${UNITS}/${name}`)).toBe(readShipped(`systemd/${name}`));
    expect(machine.nginx.served.site).toContain('proxy_max_temp_file_size');
  });

  it('restarts only the running service, and enables none', async () => {
    await machine.install();
    expect([[...machine.systemd.processes.keys()], [...machine.enabled]]).toEqual([[NAMES[3]], []]);
  });

  it('restarts a service with its new unit', async () => {
    machine.running.add(NAMES[0]);
    await machine.install();
    expect(machine.systemd.processes.get(NAMES[0])?.definition.RuntimeDirectory).toEqual(['secagg-database']);
  });

  it('leaves an enabled service stopped, but ready to start', async () => {
    machine.running.clear();
    machine.enabled.add(NAMES[0]);
    await machine.install();
    expect([...machine.running]).toEqual([]);
    machine.run(['systemctl', 'start', NAMES[0]]);
    expect([...machine.running]).toEqual([NAMES[0]]);
  });

  it("removes only the fleet's authority from the login profile, and warns once", async () => {
    const profile = '/etc/profile.d/secagg.sh';
    machine.write(profile, 'export OWN=1\nexport NODE_EXTRA_CA_CERTS=/etc/ssl/secagg-ca.pem\n');
    expect((await machine.install()).warnings).toEqual([expect.stringContaining('must now set NODE_EXTRA_CA_CERTS')]);
    expect(machine.read(profile)).toBe('export OWN=1\n');
    expect((await machine.install()).warnings).toBeUndefined();
  });

  it('restarts nothing with --no-start', async () => {
    await machine.install(undefined, [], PREPARE);
    expect([machine.systemd.processes.size, [...machine.running]]).toEqual([0, [NAMES[3]]]);
  });

  it('leaves a stopped nginx stopped', async () => {
    machine.nginx.isRunning = false;
    await machine.install();
    expect(machine.nginx.isRunning).toBe(false);
  });

  it('adopts the token that join has created', async () => {
    machine.write('/var/lib/secagg-join/monitor.key', 'the-token-of-the-node');
    machine.addUser('secagg', '/var/lib/secagg-join');
    await machine.install();
    expect(machine.listFiles()['/etc/secagg/monitor.key']).toBe('600 the-token-of-the-node');
  });

  it('retains an edited site, and the edits of a unit', async () => {
    const unit = `${UNITS}/${NAMES[0]}`;
    const site = machine.read(SITE).replace('128m', '256m');
    machine.write(SITE, site);
    machine.write(unit, machine.read(unit).replace('UMask', 'Environment=DATABASE_URL=postgres:///own\nUMask'));
    expect((await machine.install()).warnings).toHaveLength(2);
    expect(machine.read(SITE)).toBe(site);
    expect(machine.read(`${unit}.d/00-edits.conf`)).toBe('[Service]\nEnvironment=DATABASE_URL=postgres:///own\n');
  });

  it("loses only one role's units in a removal", async () => {
    machine.write('/var/lib/secagg-join/identity.key', 'key');
    const before = Object.keys(machine.listFiles());
    const { paths } = await machine.remove('node');
    expect(before.filter((path) => !machine.has(path))).toEqual([`${UNITS}/${NAMES[1]}`, `${UNITS}/${NAMES[3]}`]);
    expect([...machine.running]).toEqual([]);
    expect(paths.directory).toBe('/var/lib/secagg-join');
  });
});
