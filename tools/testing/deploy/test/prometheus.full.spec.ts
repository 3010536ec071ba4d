/**
 * Runs a real Prometheus with the rules in deploy/prometheus against a real fleet. Checks that injected failures fire
 * alerts. e2e/alerts/board.full.spec.ts checks the Grafana dashboard.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { RouterNodeClient } from '@secagg/client';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { type PartyId } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { operatorRequestMessage } from '@secagg/schema/internal/messages/operator';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { findExecutable, readDeployText } from '../src/files';
import { fetchWithToken } from '@secagg/testbed/node-token';
import { Prometheus } from '@secagg/testbed/prometheus';

jest.setTimeout(600_000);

interface Service {
  readonly role: string;
  readonly url: string;
  readonly pid: number;
}

const program = findExecutable('prometheus');
/** The alerts that the tests trigger. Their `for` durations are set to zero. */
const WATCHED = [
  'SecaggInstanceDown',
  'SecaggCoordinatorDown',
  'SecaggNotReady',
  'SecaggFailedAuthentications',
  'SecaggObservationsLost',
];

let directory: string;
let services: Service[];
let demoDirectory: string;
let prometheus: Prometheus;

/** Runs the demo, which leaves a fleet running after its first round. */
async function startFleet(): Promise<Service[]> {
  const input = join(directory, 'rows.csv');
  const rows = 'large-4.5,general,1,1.5,0.004,1000\nb,general,1,0.5,0.001,1000\n'.repeat(2000);
  writeFileSync(input, `model,task,success,latency_s,cost_usd,tokens\n${rows}`);
  const args = ['--keep', '--routers', '5', '--min-participants', '3', '--input', input];
  const { stdout } = await promisify(execFile)(process.execPath, [findShippedProgram('demo'), ...args]);
  demoDirectory = String(/keys and logs are in (.+)$/m.exec(stdout)?.[1]);
  return [...stdout.matchAll(/^ {2}(\S+) +(http:\S+) +pid (\d+)$/gm)].map(([, id, url, pid]) => ({
    role: id === 'coordinator' ? id : 'router-node',
    url,
    pid: Number(pid),
  }));
}

const findServices = (role: string): Service[] => services.filter((service) => service.role === role);

const killService = ({ pid }: Service): void => {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process has already exited.
  }
};

(program === undefined ? describe.skip : describe)('a fleet monitored by Prometheus', () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-prometheus-'));
    services = await startFleet();
    const rules = readDeployText('prometheus/rules.yml').replace(/^( +)for: .*$/gm, '$1for: 0s');
    writeFileSync(join(directory, 'rules.yml'), rules);
    const targets = (role: string) => findServices(role).map(({ url }) => new URL(url).host);
    const jobs = { 'secagg-coordinator': targets('coordinator'), 'secagg-router-node': targets('router-node') };
    prometheus = await Prometheus.start(program as string, directory, await freePort(), jobs, {
      'secagg-coordinator': join(demoDirectory, 'coordinator-monitor.key'),
      'secagg-router-node': join(demoDirectory, 'node-monitor.key'),
    });
  });
  afterAll(async () => {
    await prometheus?.stop();
    services?.forEach(killService);
    rmSync(directory, { recursive: true, force: true });
  });

  const waitForAlert = (alert: string) =>
    eventually(`${alert} fires`, async () => (await prometheus.firing()).has(alert));

  it('fires no alerts while the fleet is healthy', async () => {
    await eventually('all services to be scraped', async () => (await prometheus.query('up == 1')).length === 6);
    await eventually('all alerts to clear', async () => {
      const firing = await prometheus.firing();
      return WATCHED.every((alert) => !firing.has(alert));
    });
  });

  it('fires SecaggFailedAuthentications after repeated invalid signatures', async () => {
    const [{ url }] = findServices('coordinator');
    // Keep sending requests, because `increase` needs the counter to rise between scrapes.
    const body = operatorRequestMessage.encode({
      v: 1,
      fleet: 'demo',
      operator: 'mallory' as PartyId,
      nonce: new Uint8Array(16),
      issued_at_ms: Date.now(),
      action: 'start-epoch',
    });
    const request = Buffer.from(signedMessage.encode({ body, signature: new Uint8Array(64) }));
    const headers = { 'content-type': 'application/cbor' };
    await eventually('more than twenty rejections', async () => {
      for (let i = 0; i < 25; i++) await fetch(`${url}/v1/epochs`, { method: 'POST', body: request, headers });
      return (await prometheus.firing()).has('SecaggFailedAuthentications');
    });
  });

  it('fires SecaggObservationsLost when a name nearly matches', async () => {
    const [{ url }] = findServices('router-node');
    const row = { model: 'large-45', task: 'general', success: true, latency_s: 1 };
    const batch = JSON.stringify(Array.from({ length: 10_000 }, () => row));
    for (let i = 0; i < 2; i++)
      await fetchWithToken(demoDirectory, `${url}/v1/observations`, {
        method: 'POST',
        body: batch,
        headers: { 'content-type': 'application/json' },
      });
    await waitForAlert('SecaggObservationsLost');
  });

  it('fires SecaggInstanceDown when a node is killed', async () => {
    killService(findServices('router-node')[4]);
    // A scrape times out after one second, so a slow coordinator can briefly appear to be down as well.
    await eventually('SecaggInstanceDown fires without SecaggCoordinatorDown', async () => {
      const firing = await prometheus.firing();
      return firing.has('SecaggInstanceDown') && !firing.has('SecaggCoordinatorDown');
    });
  });

  it('fires SecaggCoordinatorDown and SecaggNotReady when the coordinator is killed', async () => {
    killService(findServices('coordinator')[0]);
    await waitForAlert('SecaggCoordinatorDown');
    await waitForAlert('SecaggNotReady');
  });
});

(program === undefined ? describe.skip : describe)('a node with a monitor token', () => {
  let node: ServiceProcess;
  const at = (name: string): string => join(directory, name);
  const listJobs = async (query: string) => (await prometheus.query(query)).map(({ metric }) => metric.job).sort();
  const waitForJobs = (query: string, jobs: string[]) =>
    eventually(`${query} has the jobs ${jobs.join()}`, async () => (await listJobs(query)).join() === jobs.join());

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-prometheus-'));
    writeFileSync(at('rules.yml'), readDeployText('prometheus/rules.yml'));
    writeFileSync(at('monitor.key'), 'the-first-monitor-token\n', { mode: 0o600 });
    writeFileSync(at('second.key'), 'the-second-monitor-token\n');
    writeFileSync(at('identity.key'), randomBytes(32), { mode: 0o600 });
    const port = await freePort();
    node = new ServiceProcess({
      name: 'router-node',
      script: findShippedProgram('router-node'),
      environment: {
        SECAGG_ID: 'gateway',
        SECAGG_STANDALONE: 'true',
        SECAGG_IDENTITY_KEY_FILE: at('identity.key'),
        SECAGG_DATA_DIR: at('data'),
        SECAGG_PORT: '0',
        SECAGG_MONITOR_HOST: '127.0.0.1',
        SECAGG_MONITOR_PORT: String(port),
        SECAGG_MONITOR_TOKEN_FILE: at('monitor.key'),
      },
    });
    const client = new RouterNodeClient({ url: await node.url });
    await client.rank({ task: 'chat', candidates: ['m'] });
    await client.close();
    const targets = [`127.0.0.1:${port}`];
    const jobs = { anonymous: targets, first: targets, second: targets };
    const tokenFiles = { first: at('first.key'), second: at('second.key') };
    writeFileSync(tokenFiles.first, 'the-first-monitor-token\n');
    prometheus = await Prometheus.start(program as string, directory, await freePort(), jobs, tokenFiles);
  });
  afterAll(async () => {
    await prometheus?.stop();
    await node?.kill();
    rmSync(directory, { recursive: true, force: true });
  });

  it('fails every job that lacks the token', async () => {
    await waitForJobs('up == 0', ['anonymous', 'second']);
    await waitForJobs('max by (job) (router_routed_requests_total)', ['first']);
  });

  it('accepts only the new token after a rotation', async () => {
    writeFileSync(at('monitor.key'), 'the-second-monitor-token\n');
    await waitForJobs('up == 1', ['second']);
  });

  it('rejects every token while its file is empty', async () => {
    writeFileSync(at('monitor.key'), '');
    await waitForJobs('up == 0', ['anonymous', 'first', 'second']);
  });
});
