/**
 * Lets TLS certificates decay in front of a real coordinator and node, and checks `status`, `doctor` and the shipped
 * alert. OpenSSL ignores the test's clock, so time passes by serving an older certificate.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { createServer } from 'node:tls';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { INSTALLED_CA, NGINX_SITE } from '@secagg/host/tls/served-chain';
import { issueCertificate, joinCertificates, type TestCertificate } from '@secagg/test-support/certificates';
import { needsProgram } from '@secagg/test-support/platform';
import { getPort, listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../apps/cli/test/support/secagg';
import { MonitoredFleet } from './support/monitored-fleet';
import { MINUTE_MS, Recording, type Scrape } from './support/recording';

jest.setTimeout(600_000);

const NODE = 'router-0';
const INSTANCES = ['coordinator', NODE];
const root = issueCertificate('Root', { isAuthority: true });
const issuer = issueCertificate('Issuer', { isAuthority: true, issuer: root });

needsProgram(describe, 'promtool')('a coordinator behind TLS', () => {
  const fleet = new MonitoredFleet();
  const environment = process.env;
  const sockets = new Set<Socket>();
  const proxy = createServer((socket) => {
    const onward = connect(Number(new URL(fleet.url).port), '127.0.0.1');
    for (const end of [socket, onward]) sockets.add(end.on('error', () => undefined));
    socket.pipe(onward).pipe(socket);
  });
  const caFile = fleet.at(INSTALLED_CA);

  function write(file: string, text: string): void {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }

  /** As nginx does at a reload, this discards the sessions and closes the connections. */
  function reload(lifetimeDays: number, daysLeft: number, intermediate = issuer): TestCertificate {
    const server = issueCertificate('fleet.test', { issuer, days: [daysLeft - lifetimeDays, daysLeft] });
    proxy.setSecureContext({ cert: joinCertificates(server, intermediate), key: server.key });
    for (const socket of sockets) socket.destroy();
    return server;
  }

  async function waitFor(certificate: string, { x509 }: TestCertificate): Promise<void> {
    const series = `secure_agg_tls_expires_in_seconds{certificate="${certificate}"}`;
    const isCurrent = async (instance: string) =>
      Math.abs(Number(await fleet.read(instance, series)) * 1000 + Date.now() - Date.parse(x509.validTo)) <
      10 * MINUTE_MS;
    for (const instance of INSTANCES) await eventually(`${series} of ${instance}`, () => isCurrent(instance), 120_000);
  }

  const serve = (...args: Parameters<typeof reload>): Promise<void> => waitFor('server', reload(...args));

  /** Runs a command on the node's machine, or with the fleet directory, which reaches the coordinator without TLS. */
  async function run(instance: string, command: string): Promise<string> {
    process.chdir(instance === NODE ? fleet.at(NODE) : fleet.root);
    process.env = instance === NODE ? { ...nodeSettings(), SECAGG_PORT: new URL(fleet.node(NODE).url).port } : {};
    const { out, err } = await secagg(command).finally(() => (process.env = environment));
    return out + err;
  }

  const nodeSettings = () => ({
    SECAGG_CONFIG: fleet.at(NODE, 'router-node.json'),
    SECAGG_COORDINATOR_URL: `https://127.0.0.1:${getPort(proxy)}`,
    SECAGG_COORDINATOR_CA_FILE: caFile,
  });

  /** Checks both services' status, the node's doctor, and the alerts if the current scrapes last for 40 minutes. */
  async function expectReported(reasons: readonly string[]): Promise<void> {
    const recording = new Recording(fleet.at('tls.json'));
    const scrapes = new Map<string, Scrape>();
    for (const instance of INSTANCES) {
      expect((await run(instance, 'status')).match(/\btls_\w+(?=:)/g) ?? []).toEqual(reasons);
      scrapes.set(instance, await fleet.scrape(instance));
    }
    const doctor = await run(NODE, 'doctor');
    expect(doctor.match(/(?<=^WARN +)tls_\w+/gm) ?? []).toEqual(reasons);
    expect(doctor.match(/the coordinator's TLS certificate expires at/g)).toHaveLength(1);
    for (const minute of [0, 40]) recording.add(minute * MINUTE_MS, scrapes);
    const alerts = 'count(ALERTS{alertname="SecaggTlsEndsSoon",alertstate="firing"}) or vector(0)';
    await recording.expectValue(alerts, INSTANCES.length * reasons.length);
  }

  beforeAll(async () => {
    reload(90, 89);
    await listen(proxy);
    write(fleet.at(NGINX_SITE), `server { listen 127.0.0.1:${getPort(proxy)} ssl; server_name fleet.test; }`);
    write(caFile, root.cert);
    mkdirSync(fleet.at('run/secagg-database'), { recursive: true });
    await fleet.create({ environment: { RUNTIME_DIRECTORY: fleet.at('run/secagg-database') } });
    const { SECAGG_CONFIG: file, ...settings } = nodeSettings();
    const { environment: defaults } = fleet.getNodeSetup(NODE);
    fleet.getNodeSetup = () => ({ file, environment: { ...defaults, ...settings } });
    await fleet.addNodes([NODE]);
  });
  afterAll(async () => {
    await fleet.close();
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });

  it('reports nothing while a certificate has 15 of 90 days left', async () => {
    await serve(90, 15);
    await expectReported([]);
  });

  it('warns and alerts when it has 13 days left', async () => {
    await serve(90, 13);
    await expectReported(['tls_certificate_ends']);
  });

  it('stops after a renewal, and accepts two of six days', async () => {
    await serve(6, 1.9);
    await expectReported([]);
  });

  it('warns and alerts if six days have decayed to one', async () => {
    await serve(6, 1);
    await expectReported(['tls_certificate_ends']);
  });

  it('raises no alert in a month of six-day certificates', async () => {
    const stages: { readonly day: number; readonly scrapes: Map<string, Scrape> }[] = [];
    // The latest normal renewal is the first of two daily attempts after two thirds of the lifetime.
    for (const [day, daysLeft] of [
      [0, 6],
      [4, 2],
      [4.25, 1.52],
    ]) {
      await serve(6, daysLeft);
      const scrapes = new Map<string, Scrape>();
      for (const id of INSTANCES)
        scrapes.set(id, new Map([...(await fleet.scrape(id))].filter(([series]) => series.includes('_tls_'))));
      stages.push({ day, scrapes });
    }
    const recording = new Recording(fleet.at('month.json'), 120);
    for (let renewal = 0; renewal < 7; renewal++)
      for (const { day, scrapes } of stages) recording.add((4.5 * renewal + day) * 1440 * MINUTE_MS, scrapes);
    await recording.expectAlerts([]);
  });

  it('warns and alerts if only the intermediate expires', async () => {
    const old = issueCertificate('Issuer', { isAuthority: true, issuer: root, renews: issuer, days: [-900, 5] });
    await serve(90, 80, old);
    await expectReported(['tls_certificate_ends']);
  });

  describe('when the private root has ten days left', () => {
    const old = issueCertificate('Root', { isAuthority: true, renews: root, days: [-3650, 10] });

    it('warns and alerts', async () => {
      write(caFile, old.cert);
      await serve(90, 70);
      await waitFor('root', old);
      await expectReported(['tls_ca_ends']);
    });

    it("warns an operator whose own copy is old, without the server's help", async () => {
      const file = fleet.at('own-ca.pem');
      write(file, issueCertificate('Root', { isAuthority: true, renews: root, days: [-3650, 3.5] }).cert);
      const args = [findShippedProgram('cli'), 'status', `https://127.0.0.1:${getPort(proxy)}`];
      const options = { cwd: fleet.root, env: { NODE_EXTRA_CA_CERTS: file } };
      const output = await new Promise((resolve) =>
        execFile(process.execPath, args, options, (_, out) => resolve(out)),
      );
      expect(output).toMatch(/tls_ca_ends: .*\n.* in 3\.4 days/);
    });

    it('stops once the renewed root is trusted too', async () => {
      write(caFile, joinCertificates(old, root));
      await waitFor('root', root);
      await expectReported([]);
    });
  });

  it('reports a deleted file, although the proxy still serves the certificate', async () => {
    const site = `server { listen 127.0.0.1:${getPort(proxy)} ssl; ssl_certificate /etc/nginx/tls/fleet.pem; }`;
    const isReported = async (): Promise<boolean> => (await run('coordinator', 'status')).includes('tls_file_missing');
    write(fleet.at(NGINX_SITE), site);
    await eventually('the problem', isReported);
    write(fleet.at('etc/nginx/tls/fleet.pem'), '');
    await eventually('the end of the problem', async () => !(await isReported()));
  });

  it('still reports a certificate that has expired', async () => {
    reload(90, -1);
    const series = 'secure_agg_tls_expires_in_seconds{certificate="server"}';
    await eventually('the expiry', async () => Number(await fleet.read('coordinator', series)) < 0, 120_000);
    expect(await run('coordinator', 'status')).toContain("the coordinator's TLS certificate expired at");
  });
});
