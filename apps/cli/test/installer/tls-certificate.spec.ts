/** Installs and renews the site's certificate. certbot.scheduled.spec.ts uses the real certbot and nginx. */
import { execFileSync } from 'node:child_process';
import { lstatSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import {
  type CertificateOptions,
  issueCertificate,
  joinCertificates,
  type TestCertificate,
} from '@secagg/test-support/certificates';
import { needsLinux } from '@secagg/test-support/platform';
import { createDirectory, SITE, TestMachine } from './test-machine';

const HOST = 'fleet.test';
const INSTALLED = `/etc/nginx/tls/${HOST}`;
const LIVE = `/etc/letsencrypt/live/${HOST}-0001`;
const HOOK = '/etc/letsencrypt/renewal-hooks/deploy/secagg-reload-nginx';

const root = issueCertificate('Root', { isAuthority: true });
const issuer = issueCertificate('Issuer', { isAuthority: true, issuer: root });
const issue = (options: CertificateOptions = {}): TestCertificate => issueCertificate(HOST, { issuer, ...options });

function save(text: string): string {
  const file = join(createDirectory(), 'file.pem');
  writeFileSync(file, text);
  return file;
}

const toOptions = (...chain: TestCertificate[]) => ({
  start: false,
  host: HOST,
  cert: save(joinCertificates(...chain)),
  key: save(chain[0].key),
});

needsLinux(describe, 'systemd')("the site's certificate", () => {
  let machine: TestMachine;
  beforeEach(() => void (machine = new TestMachine()));

  const install = (options: Parameters<TestMachine['install']>[2]) => machine.install('coordinator', [], options);
  const listWarnings = async (...args: Parameters<typeof install>) => (await install(...args)).warnings ?? [];

  describe('with a chain', () => {
    it('warns about a first certificate without its intermediate', async () => {
      expect(await listWarnings(toOptions(issue()))).toEqual([expect.stringMatching(/"CN=Issuer".*fullchain\.pem/)]);
    });

    it('accepts a chain that ends at an unknown root', async () => {
      expect(await listWarnings(toOptions(issue(), issuer))).toEqual([]);
    });

    it('warns if the chain does not lead to --ca', async () => {
      const ca = save(issueCertificate('Other', { isAuthority: true }).cert);
      expect(await listWarnings({ ...toOptions(issue(), issuer), ca })).toEqual([expect.stringContaining('"CN=Root"')]);
    });

    it('warns if --ca is not a root', async () => {
      const { warnings } = await machine.install('node', [], { start: false, ca: save(issuer.cert) });
      expect(String(warnings)).toContain('has no root certificate');
    });
  });

  describe('when a chain is installed', () => {
    beforeEach(() => install(toOptions(issue(), issuer)));
    const successor = issueCertificate('Successor', { isAuthority: true, issuer: root });

    it.each([
      ['no intermediate', [issue()]],
      ['the previous intermediate', [issue({ issuer: successor }), issuer]],
      ['the root instead of the intermediate', [issue(), root]],
    ])('rejects a renewal with %s', async (_, chain) => {
      await machine.expectRejected('fewer intermediate', 'coordinator', [], toOptions(...chain));
      await machine.expectRejected('fullchain.pem', 'coordinator', [], { ...toOptions(...chain), ca: save(root.cert) });
    });

    it('rejects it even if the installed certificate has expired', async () => {
      machine.write(`${INSTALLED}.pem`, joinCertificates(issue({ days: [-9, -1] }), issuer));
      await machine.expectRejected('fewer intermediate', 'coordinator', [], toOptions(issue()));
    });

    it('accepts a self-signed renewal', async () => {
      expect(await listWarnings(toOptions(issueCertificate(HOST)))).toEqual([]);
    });

    it('accepts a renewal that --ca has signed, now or later', async () => {
      expect(await listWarnings({ ...toOptions(issue({ issuer: root })), ca: save(root.cert) })).toEqual([]);
      await install(toOptions(issue(), issuer));
      expect(await listWarnings(toOptions(issue({ issuer: root })))).toEqual([]);
    });
  });

  describe('in the report', () => {
    it.each([false, true])('has its expiry, and no warning for six days (dry run: %s)', async (dryRun) => {
      const server = issue({ days: [0, 6] });
      const report = await install({ ...toOptions(server, issuer), dryRun });
      expect(report).toMatchObject({ tls_expires: new Date(server.x509.validTo).toISOString(), tls_renewal: 'manual' });
      expect(report.warnings).toBeUndefined();
    });

    it('concerns the served certificate if the reload has no effect', async () => {
      const old = issue({ days: [-89, 1] });
      await install(toOptions(old, issuer));
      machine.outcomes.set('systemctl reload-or-restart', {});
      const { tls_expires: expires, warnings } = await install(toOptions(issue(), issuer));
      expect(expires).toBe(new Date(old.x509.validTo).toISOString());
      expect(String(warnings)).toMatch(/does not serve the certificate.*TLS certificate expires at/);
    });

    it('warns during an upgrade too', async () => {
      await install(toOptions(issue({ days: [-80, 10] }), issuer));
      expect(String((await machine.install()).warnings)).toContain('TLS certificate expires at');
    });

    it('says so if nginx is stopped', async () => {
      await install(toOptions(issue(), issuer));
      machine.nginx.isRunning = false;
      expect(String((await machine.install()).warnings)).toContain('cannot check when the TLS certificate');
    });

    it.each(['node', 'maintainer', 'coordinator'] as const)("warns about the %s's expiring --ca", async (role) => {
      const old = issueCertificate('Root', { isAuthority: true, renews: root, days: [-3650, 10] });
      const warn = async (ca: string) => String((await machine.install(role, [], { start: false, ca })).warnings);
      expect(await warn(save(old.cert))).toMatch(/root certificate .* expires at/);
      expect(await warn(save(joinCertificates(old, root)))).not.toContain('expires');
    });
  });

  describe('from certbot', () => {
    let version = 0;
    const getLive = () => ({
      start: false,
      host: HOST,
      cert: machine.at(`${LIVE}/fullchain.pem`),
      key: machine.at(`${LIVE}/privkey.pem`),
    });

    /** Stores a certificate as certbot does, and returns its chain. */
    function obtain(): string {
      const server = issue();
      const files = { cert: server.cert, fullchain: joinCertificates(server, issuer), privkey: server.key };
      mkdirSync(machine.at(LIVE), { recursive: true });
      version++;
      for (const [name, text] of Object.entries(files)) {
        machine.write(`/etc/letsencrypt/archive/${HOST}-0001/${name}${version}.pem`, text);
        rmSync(machine.at(`${LIVE}/${name}.pem`), { force: true });
        symlinkSync(`../../archive/${HOST}-0001/${name}${version}.pem`, machine.at(`${LIVE}/${name}.pem`));
      }
      return files.fullchain;
    }

    /** Runs any hook, and passes its commands to the machine. */
    function runHook(lineage = LIVE): void {
      if (!machine.has(HOOK)) return;
      const bin = createDirectory();
      writeFileSync(join(bin, 'systemctl'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
      const args = execFileSync(machine.at(HOOK), { env: { PATH: bin, RENEWED_LINEAGE: lineage }, encoding: 'utf8' });
      if (args) machine.run(['systemctl', ...args.trim().split(' ')]);
    }

    function expectRenewal(isServed: boolean): void {
      const [before, renewed] = [machine.nginx.served.certificate, obtain()];
      runHook();
      expect(machine.nginx.served.certificate).toBe(isServed ? renewed : before);
    }

    beforeEach(obtain as () => void);

    it('is renewed after one installation, with only a reload', async () => {
      expect((await install(getLive())).tls_renewal).toBe('certbot');
      machine.commands.length = 0;
      expectRenewal(true);
      expect(machine.commands).toEqual(['systemctl try-reload-or-restart nginx.service']);
      expect(machine.read(`${INSTALLED}.key`)).toBe(machine.read(`${LIVE}/privkey.pem`));
    });

    it('is recognised under a relative path', async () => {
      await install({ ...getLive(), cert: relative(process.cwd(), getLive().cert) });
      expectRenewal(true);
    });

    it("ignores the renewal of another site's certificate", async () => {
      await install(getLive());
      machine.commands.length = 0;
      runHook('/etc/letsencrypt/live/shop.test');
      expect(machine.commands).toEqual([]);
    });

    it('is still renewed after an upgrade, also with an edited site', async () => {
      await install(getLive());
      machine.write(SITE, `${machine.read(SITE)}# A note\n`);
      expect((await machine.install()).tls_renewal).toBe('certbot');
      expectRenewal(true);
    });

    it('replaces an earlier copy with the command that an upgrade prints', async () => {
      await install({ ...getLive(), cert: save(machine.read(`${LIVE}/fullchain.pem`)) });
      expectRenewal(false);
      const command = `secagg service install coordinator --no-start --host ${HOST} --cert ${LIVE}/fullchain.pem --key ${LIVE}/privkey.pem`;
      expect((await machine.install()).warnings).toEqual([expect.stringContaining(`\n${command}`)]);
      expect(await listWarnings(getLive())).toEqual([]);
      expectRenewal(true);
    });

    it('rejects cert.pem in place of fullchain.pem', async () => {
      await install(getLive());
      const cert = machine.at(`${LIVE}/cert.pem`);
      await machine.expectRejected('fewer intermediate', 'coordinator', [], { ...getLive(), cert });
    });

    it("gives way to ordinary files, and leaves certbot's unchanged", async () => {
      await install(getLive());
      const before = machine.read(`${LIVE}/privkey.pem`);
      expect(String(await listWarnings(toOptions(issue(), issuer)))).toContain('a copy replaces the link');
      expect([machine.read(`${LIVE}/privkey.pem`), machine.has(HOOK)]).toEqual([before, false]);
      expectRenewal(false);
    });

    it('retains the copies, and adds no hook, if nginx rejects it', async () => {
      await install(toOptions(issue(), issuer));
      machine.outcomes.set('nginx -T', { status: 1, stderr: 'ee key too small' });
      await machine.expectRejected('ee key too small', 'coordinator', [], getLive());
      expect(lstatSync(machine.at(`${INSTALLED}.pem`)).isFile()).toBe(true);
    });

    it('is left alone after a removal', async () => {
      await install(getLive());
      await machine.remove('coordinator');
      const paths = [HOOK, `${INSTALLED}.pem`, `${INSTALLED}.key`, `${LIVE}/fullchain.pem`];
      expect(paths.filter((path) => machine.has(path))).toEqual([`${LIVE}/fullchain.pem`]);
    });

    it('remains linked after a removal if another site uses it', async () => {
      await install(getLive());
      machine.write('/etc/nginx/sites-enabled/other', `server { ssl_certificate ${INSTALLED}.pem; }`);
      await machine.remove('coordinator');
      expect(machine.has(`${INSTALLED}.pem`)).toBe(true);
    });
  });
});
