import { execFileSync } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { chmodSync, cpSync, mkdirSync, readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { needsLinux } from '@secagg/test-support/platform';
import { createCertificate, createDirectory, createFleet, SITE, TestMachine } from './test-machine';

const SETTINGS = '/etc/secagg/coordinator.json';
const TOKEN = '/etc/secagg/coordinator-monitor.key';
const OWNER = 'secagg-coordinator:secagg-coordinator';

needsLinux(describe, 'systemd')('installing the coordinator', () => {
  let fleet: string;
  let source: string;
  let site: ReturnType<typeof createCertificate>;
  let machine: TestMachine;
  beforeAll(async () => {
    fleet = await createFleet();
    site = createCertificate();
  });
  beforeEach(() => {
    machine = new TestMachine();
    source = createDirectory();
    cpSync(join(fleet, 'parties/coordinator'), source, { recursive: true });
  });

  it('starts the service and its timer with private files', async () => {
    chmodSync(join(source, 'identity.key'), 0o644);
    await machine.install('coordinator', [source]);
    const units = ['secagg-coordinator.service', 'secagg-backup.timer'];
    expect([[...machine.running], [...machine.enabled]]).toEqual([units, units]);
    expect(machine.readJson(SETTINGS)).toMatchObject({
      dataDir: '/var/lib/secagg-coordinator',
      monitorHost: '127.0.0.1',
    });
    expect(machine.readJson(SETTINGS)).not.toHaveProperty('limits');
    expect(new Set(Object.values(machine.listAccess('/etc/secagg')))).toEqual(new Set([`${OWNER} 600`]));
    expect(machine.listAccess('/var/lib')).toEqual({ 'secagg-coordinator': `${OWNER} 700` });
    expect(machine.listFiles()[TOKEN]).toMatch(/^600 [\da-f]{64}\n$/);
  });

  it.each([true, false])('serves the site with a private key (nginx was running: %s)', async (isRunning) => {
    machine.nginx.isRunning = isRunning;
    const { warnings } = await machine.install('coordinator', [], { ...site, start: false });
    expect([machine.nginx.served.site, machine.nginx.isEnabled, warnings]).toEqual([
      machine.read(SITE),
      true,
      undefined,
    ]);
    expect(machine.listAccess('/etc/nginx/tls')['fleet.test.key']).toBe('root:root 600');
  });

  it('retains the owner and the mode of settings that it edits', async () => {
    await machine.install('coordinator', [source]);
    machine.run(['chown', 'root:secagg-coordinator', SETTINGS]);
    machine.run(['chmod', '640', SETTINGS]);
    await machine.install('coordinator', [], site);
    expect(machine.read(SETTINGS)).toContain('trustedProxies');
    expect(machine.listAccess('/etc/secagg')['coordinator.json']).toBe('root:secagg-coordinator 640');
  });

  it('rejects the whole fleet directory', () => machine.expectRejected('has authority.key', 'coordinator', [fleet]));

  it('rejects a key that the roster does not have', async () => {
    writeFileSync(join(source, 'identity.key'), 'a'.repeat(64));
    await machine.expectRejected('does not match the certificate', 'coordinator', [source], site);
  });

  it('does not abandon the database of a coordinator from a terminal', async () => {
    mkdirSync(join(source, 'data'));
    writeFileSync(join(source, 'data/coordinator.db'), '');
    await machine.expectRejected('would not use the database', 'coordinator', [source]);
  });

  it("accepts a lost server's files only with --no-start", async () => {
    rmSync(join(source, 'identity.key'));
    await machine.expectRejected('identity.key', 'coordinator', [source]);
    await machine.install('coordinator', [source], { start: false });
    expect([machine.has(SETTINGS), machine.enabled.size]).toEqual([true, 0]);
  });

  it('rejects a certificate that clients would reject', async () => {
    const reject = (text: string, change: object) =>
      machine.expectRejected(text, 'coordinator', [source], { ...site, ...change });
    await reject('is not valid for other.test', { host: 'other.test' });
    await reject('is not the key of', { key: createCertificate().key });
    await reject('--host must be a name', { host: 'a; include /etc/passwd' });
    await reject('needs all of', { key: undefined });
    const clock = jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 3 * 86_400_000);
    await reject('is valid only from', {}).finally(() => clock.mockRestore());
  });

  it('trusts a site that was prepared earlier', async () => {
    await machine.install('coordinator', [], { ...site, start: false });
    await machine.install('coordinator', [source]);
    expect(machine.readJson(SETTINGS)).toMatchObject({ limits: { trustedProxies: 1 } });
  });

  it('rejects a port that another server uses', async () => {
    machine.write('/proc/net/tcp', '   0: 00000000:01BB 00000000:0000 0A 00000000:00000000\n');
    await machine.expectRejected('listens on port 443', 'coordinator', [source], site);
  });

  it("retains both links to an ACME client's files", async () => {
    const linked = createCertificate();
    writeFileSync(linked.key, createPrivateKey(readFileSync(linked.key)).export({ type: 'sec1', format: 'pem' }));
    const links = ['pem', 'key'].map((extension) => machine.at(`/etc/nginx/tls/fleet.test.${extension}`));
    mkdirSync(machine.at('/etc/nginx/tls'));
    symlinkSync(linked.cert, links[0]);
    symlinkSync(linked.key, links[1]);
    await machine.install('coordinator', [source], linked);
    expect(links.map((link) => readlinkSync(link))).toEqual([linked.cert, linked.key]);
  });

  it('rejects an nginx that does not load the site', async () => {
    machine.outcomes.set('nginx -T', {});
    await machine.expectRejected('nginx would ignore', 'coordinator', [source], site);
  });

  it.each([
    ['events {\n\tworker_connections 768;\n}\n', '16384', '16000'],
    ['worker_rlimit_nofile 99999;\nevents {\n# worker_connections 99999;\n}\n', '99999', '16000'],
    ['worker_rlimit_nofile 2048;\nevents { worker_connections 50000; }\n', '16384', '50000'],
  ])('prints a command that raises only the low limits of %j', async (text, files, connections) => {
    const main = '/etc/nginx/nginx.conf';
    const findRemedy = async () =>
      /^sed .*conf/m.exec(
        String((await machine.install('coordinator', [], { ...site, start: false })).warnings?.join('\n')),
      )?.[0];
    machine.write(main, text);
    const remedy = await findRemedy();
    expect(machine.read(main)).toBe(text);
    execFileSync('sh', ['-c', String(remedy).replace(main, machine.at(main))]);
    expect(machine.read(main).match(/\d+/g)?.slice(0, 2)).toEqual([files, connections]);
    expect(await findRemedy()).toBeUndefined();
  });

  describe('again', () => {
    beforeEach(() => machine.install('coordinator', [source], site));

    it("retains a rotated key, the token and the operator's settings", async () => {
      machine.write('/etc/secagg/identity.key', 'rotated');
      machine.write(
        SETTINGS,
        JSON.stringify({ ...machine.readJson(SETTINGS), monitorHost: undefined, limits: { trustedProxies: 0 } }),
      );
      const before = machine.listFiles();
      const { warnings } = await machine.install('coordinator', [source], site);
      expect(machine.listFiles()).toEqual(before);
      expect(warnings).toContainEqual(expect.stringContaining('/etc/secagg/identity.key stays'));
    });

    it('restarts the running service', async () => {
      await machine.install('coordinator');
      expect(machine.systemd.processes.get('secagg-coordinator.service')).toMatchObject({
        user: 'secagg-coordinator',
        run: 2,
      });
    });

    it('repairs a token that root has created', async () => {
      machine.run(['chown', 'root:root', TOKEN]);
      machine.run(['chmod', '644', TOKEN]);
      await machine.install('coordinator');
      expect(machine.listAccess('/etc/secagg')['coordinator-monitor.key']).toBe(`${OWNER} 600`);
    });

    it.each([
      ['corrects', 'SECAGG_DATA_DIR', '/var/lib/secagg-coordinator'],
      ['retains', 'OTHER', 'data'],
    ])('%s a relative dataDir if the unit sets %s', async (_, variable, dataDir) => {
      const unit = '/etc/systemd/system/secagg-coordinator.service';
      machine.write(unit, machine.read(unit).replace(' SECAGG_DATA_DIR', ` ${variable}`));
      machine.run(['systemctl', 'daemon-reload']);
      machine.write(SETTINGS, JSON.stringify({ ...machine.readJson(SETTINGS), dataDir: 'data' }));
      await machine.install('coordinator');
      expect(machine.readJson(SETTINGS)).toMatchObject({ dataDir });
    });

    it('completes an interrupted installation', async () => {
      const before = machine.listFiles();
      for (const path of [SETTINGS, '/etc/secagg/roster.cbor', SITE]) rmSync(machine.at(path));
      await machine.install('coordinator', [source], site);
      expect(machine.listFiles()).toEqual(before);
    });

    it("rejects another fleet's files", async () =>
      machine.expectRejected('another fleet', 'coordinator', [join(await createFleet(), 'parties/coordinator')]));

    it('renews the certificate of an edited site', async () => {
      const [renewed, edited] = [createCertificate(), `${machine.read(SITE)}# A note\n`];
      machine.write(SITE, edited);
      await machine.install('coordinator', [], renewed);
      expect(machine.nginx.served).toEqual({ site: edited, certificate: readFileSync(renewed.cert, 'utf8') });
    });

    it.each(['fleet.test', 'other.test'])('puts the previous files back if nginx rejects %s', async (host) => {
      machine.outcomes.set('nginx -T', { status: 1, stderr: 'ee key too small' });
      await machine.expectRejected('ee key too small', 'coordinator', [], createCertificate(host));
    });

    it('warns if the site has an outdated port', async () => {
      machine.write(SETTINGS, JSON.stringify({ ...machine.readJson(SETTINGS), port: 8401 }));
      expect(String((await machine.install('coordinator')).warnings)).toContain('forwards to port 8400');
    });

    it('suggests no restore after a renewal with --no-start', async () =>
      expect((await machine.install('coordinator', [], { ...site, start: false })).next?.purpose).toBe(
        'check the coordinator',
      ));

    it('continues with the files that a removal retains', async () => {
      const before = machine.listFiles();
      await machine.remove('coordinator');
      expect([machine.nginx.served.site, machine.running.size, machine.enabled.size]).toEqual([undefined, 0, 0]);
      expect(String((await machine.install('coordinator')).warnings)).toContain('has no nginx site');
      await machine.install('coordinator', [], site);
      expect(machine.listFiles()).toEqual(before);
    });
  });
});
