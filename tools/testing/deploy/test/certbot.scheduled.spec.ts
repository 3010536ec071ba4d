/**
 * Follows "Use certbot" with Debian's certbot, on one machine with a real systemd and nginx. The authority is that
 * machine's own pebble, whose certificates last six days. The tests share the machine, and run in order.
 */
import { X509Certificate } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { issueCertificate, type TestCertificate } from '@secagg/test-support/certificates';
import { eventually } from '@secagg/test-support/wait';
import { describeWithSystemd, Machines } from './support/machines';
import { HOST, installPackage, readBlocks, toScrape } from './support/systemd-deployment';

const LIVE = `/etc/letsencrypt/live/${HOST}`;
const SECAGG = '/opt/secagg/bin/secagg';
const SIX_DAYS_S = 6 * 86_400;
const WAIT_MS = 300_000;
const CERTBOT_OPTIONS = '--server https://127.0.0.1:14000/dir -n --agree-tos --register-unsafely-without-email';
const PEBBLE = {
  listenAddress: '127.0.0.1:14000',
  managementListenAddress: '127.0.0.1:15000',
  certificate: '/mnt/pebble.pem',
  privateKey: '/mnt/pebble.key',
  httpPort: 80,
  tlsPort: 443,
  certificateValidityPeriod: SIX_DAYS_S,
};

jest.setTimeout(1_200_000);

describeWithSystemd()('a server with certbot', () => {
  const machines = new Machines(['server'], { [HOST]: 'server' });
  const run = (script: string): Promise<string> => machines.run('server', script);
  const attempt = (command: string): Promise<string> => run(`${command} 2>&1 || echo "exit status $?"`);
  const install = (options: string): Promise<string> =>
    attempt(`${SECAGG} service install coordinator --no-start --host ${HOST} ${options}`);
  /** Debian's timer starts this unit twice a day, and a certificate of six days is always due. */
  const renew = (): Promise<string> => run('systemctl start certbot.service');
  const readLive = async () => new X509Certificate(await run(`cat ${LIVE}/cert.pem`));
  const readServed = async () => new X509Certificate(await run(`openssl s_client -connect ${HOST}:443 </dev/null`));
  const countReloads = (): Promise<string> => run("journalctl --sync; journalctl -u nginx | grep -c 'Reloaded'");

  function share(name: string, { cert, key }: TestCertificate): void {
    writeFileSync(join(machines.shared, `${name}.pem`), cert);
    writeFileSync(join(machines.shared, `${name}.key`), key);
  }

  async function readGauge(port: number, name: string, certificate = 'server'): Promise<number> {
    const series = `secure_agg_tls_${name}_seconds{certificate="${certificate}"} `;
    const lines = (await attempt(toScrape(port))).split('\n');
    return Number(lines.find((line) => line.startsWith(series))?.slice(series.length));
  }

  async function waitForLive(): Promise<void> {
    const { serialNumber } = await readLive();
    await eventually('the renewal', async () => (await readServed()).serialNumber === serialNumber, WAIT_MS);
  }

  const waitForLifetime = (port: number, seconds: number): Promise<void> =>
    eventually('the metric', async () => Math.abs((await readGauge(port, 'lifetime')) - seconds) <= 1, WAIT_MS);

  beforeAll(async () => {
    mkdirSync(machines.shared, { recursive: true });
    await installPackage(machines.shared);
    share('pebble', issueCertificate('pebble'));
    writeFileSync(join(machines.shared, 'pebble.json'), JSON.stringify({ pebble: PEBBLE }));
    await machines.create('server', ['certbot', 'pebble']);
    await run(`systemctl stop certbot.timer
      cp /mnt/pebble.pem /usr/local/share/ca-certificates/pebble.crt && update-ca-certificates
      systemd-run -u pebble -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config /mnt/pebble.json
      curl -fsS --retry 60 --retry-delay 1 --retry-connrefused -o ca.pem https://127.0.0.1:15000/roots/0
      cp -a /mnt/package /opt/secagg
      ${readBlocks('guide/run-a-fleet', 'Put nginx in front')[0]}
      ${SECAGG} fleet init acme --owners several --coordinator https://${HOST} --models a,b --nodes berlin,lagos,lima,osaka
      mv fleet /srv/fleet && cp -r /srv/fleet/parties/coordinator .`);
  });
  afterAll(() => machines.close());

  it('installs the certificate as the guide describes', async () => {
    const block = readBlocks('guide/run-a-fleet', 'Use certbot')[0].replaceAll('secagg.example', HOST);
    const output = await run(block.replace('certbot certonly', `$& ${CERTBOT_OPTIONS}`));
    const expires = new Date((await readLive()).validTo).toISOString();
    expect(output).toMatch(new RegExp(`"tls_expires": ?"${expires}"`));
    expect(output).not.toMatch(/expires at|intermediate|does not serve/);
    await waitForLifetime(9400, SIX_DAYS_S);
  });

  it('tells a member whose --ca is the intermediate', async () => {
    const command = `${SECAGG} service install node https://${HOST} @/srv/fleet/invitations/berlin.txt`;
    const output = await attempt(`${command} --ca ${LIVE}/chain.pem`);
    expect(output).toMatch(/is an intermediate, not a root.*Pebble Root CA.*--ca.*exit status 1$/s);
  });

  it('lets a node connect, which also exports the expiry', async () => {
    await run(`${SECAGG} service install node https://${HOST} @/srv/fleet/invitations/berlin.txt --ca ca.pem`);
    await waitForLifetime(9500, SIX_DAYS_S);
    expect(await readGauge(9500, 'expires_in', 'root')).toBeGreaterThan(SIX_DAYS_S);
  });

  it('serves each renewal, without a restart or a warning', async () => {
    const readProcesses = () => run('systemctl show -p MainPID secagg-coordinator nginx');
    const processes = await readProcesses();
    for (let renewal = 0; renewal < 2; renewal++) {
      const before = await readServed();
      await renew();
      expect((await readLive()).serialNumber).not.toBe(before.serialNumber);
      await waitForLive();
    }
    await run(`curl -fsS --cacert ca.pem https://${HOST}/healthz`);
    expect(await readProcesses()).toBe(processes);
    const doctor = await attempt('secagg doctor');
    expect(doctor).toContain(`TLS certificate expires at ${new Date((await readLive()).validTo).toISOString()}`);
    expect(doctor + (await attempt('secagg status'))).not.toMatch(/tls_\w+_ends|tls_unchecked/);
  });

  it('rejects cert.pem in place of fullchain.pem', async () => {
    const output = await install(`--cert ${LIVE}/cert.pem --key ${LIVE}/privkey.pem`);
    expect(output).toMatch(/fewer intermediate.*exit status 1$/s);
    await run(`curl -fsS --cacert ca.pem https://${HOST}/healthz`);
  });

  describe('when the site has a copy with one day left', () => {
    beforeAll(async () => {
      share('old', issueCertificate(HOST, { days: [-89, 1] }));
      await install('--cert /mnt/old.pem --key /mnt/old.key');
      await renew();
    });

    it('warns, although certbot has a new certificate', async () => {
      await waitForLifetime(9400, 90 * 86_400);
      expect(await readGauge(9400, 'expires_in')).toBeLessThan(86_400);
      expect(await attempt('secagg status')).toContain('tls_certificate_ends');
      expect(await attempt('secagg doctor')).toContain('tls_certificate_ends');
    });

    it('recovers with the command that an upgrade prints', async () => {
      const { warnings } = JSON.parse(await run(`${SECAGG} service install --no-start --json`)) as {
        warnings: string[];
      };
      expect(String(warnings)).toContain('TLS certificate expires at');
      await run(String(warnings.find((warning) => warning.startsWith('certbot'))?.split('\n')[1]));
      await renew();
      await waitForLive();
      await waitForLifetime(9400, SIX_DAYS_S);
      expect(await attempt('secagg status')).not.toContain('tls_certificate_ends');
    });
  });

  it('leaves nginx alone after the service is removed', async () => {
    await run(`${SECAGG} service remove coordinator`);
    const [reloads, before] = [await countReloads(), await readLive()];
    await renew();
    expect((await readLive()).serialNumber).not.toBe(before.serialNumber);
    expect(await countReloads()).toBe(reloads);
    expect(await run('find /etc/nginx/tls /etc/letsencrypt/renewal-hooks ! -type d')).toBe('');
  });
});
