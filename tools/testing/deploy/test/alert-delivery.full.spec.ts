/**
 * Runs Debian's Prometheus and Alertmanager with the guide's files, and receives their notifications. The test changes
 * only the addresses, the paths and the delays, and starts the programs itself instead of through systemd.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { needsProgram } from '@secagg/test-support/platform';
import { freePort, getPort, listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { readGuideBlocks, readGuideCommands } from '@secagg/testbed/guide';
import { parse } from 'yaml';
import { readDeployText, readDeployYaml } from '../src/files';

jest.setTimeout(300_000);

const SECTION = ['deploy-and-monitor', 'Receive alerts'] as const;
const TOKEN = 'the-monitor-token';
const [prometheusFile, alertmanagerFile] = readGuideBlocks(...SECTION, 'yaml');
const commands = readGuideCommands(...SECTION);
const [query, sendTest] = commands.slice(-2);
const PASSWORD = 'the-password';
const PASSWORD_HASH = '$2b$04$abcdefghijklmnopqrstuujfuDmBVdEpp/rsXBeSw0ec5YfAUJRh.';

/** Returns the options that the guide gives Debian's service. */
const readArguments = (program: string): string[] =>
  commands
    .find((line) => line.endsWith(`> /etc/default/${program}`))
    ?.split('"')[1]
    .split(' ') ?? [];

it('lets both programs listen only on loopback', () =>
  expect(
    ['prometheus', 'prometheus-alertmanager'].flatMap(readArguments).filter((word) => word.includes('listen-address')),
  ).toEqual([
    '--web.listen-address=127.0.0.1:9090',
    '--web.listen-address=127.0.0.1:9093',
    '--cluster.listen-address=',
  ]));

it("gives the sample configuration the guide's Alertmanager", () => {
  const { alerting } = parse(prometheusFile) as { alerting: object };
  expect(readDeployYaml('prometheus/prometheus.yml')).toMatchObject({ alerting });
});

needsProgram(needsProgram(describe, 'prometheus'), 'prometheus-alertmanager')("the guide's monitoring", () => {
  const children: ChildProcess[] = [];
  const received = new Set<string>();
  const addresses = new Map<string, string>();
  let isTargetUp = true;
  let directory: string;

  const target = createServer(({ headers }, response) => {
    const status = isTargetUp && headers.authorization === `Bearer ${TOKEN}` ? 200 : 503;
    response.writeHead(status, { 'content-type': 'text/plain; version=0.0.4' }).end();
  });
  const receiver = createServer((request, response) => {
    void json(request).then((body) => {
      received.add((body as { groupLabels: { alertname: string } }).groupLabels.alertname);
      response.end();
    });
  });

  const adapt = (text: string): string => [...addresses].reduce((result, pair) => result.replace(...pair), text);
  const runCommand = async (line: string): Promise<string> =>
    (await promisify(execFile)('sh', ['-c', adapt(line)])).stdout;

  async function start(program: string, printedAddress: string, ...args: string[]): Promise<void> {
    const address = adapt(printedAddress);
    children.push(spawn(program, [...readArguments(program).map(adapt), ...args], { cwd: directory, stdio: 'ignore' }));
    const isReady = (): Promise<boolean> =>
      fetch(`http://${address}/-/ready`, { headers: { authorization: `Basic ${btoa(`admin:${PASSWORD}`)}` } }).then(
        ({ ok }) => ok,
        () => false,
      );
    await eventually(program, isReady);
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-alert-delivery-'));
    await Promise.all([listen(target), listen(receiver)]);
    addresses.set('/etc/prometheus', directory);
    addresses.set('secagg.example:9400', `127.0.0.1:${getPort(target)}`);
    addresses.set('https://hooks.example', `http://127.0.0.1:${getPort(receiver)}`);
    for (const port of [9090, 9093]) addresses.set(`127.0.0.1:${port}`, `127.0.0.1:${await freePort()}`);
    const files = {
      'prometheus.yml': adapt(prometheusFile).replaceAll('30s', '1s'),
      'alertmanager.yml': adapt(alertmanagerFile).replace('route: {', '$& group_wait: 0s,'),
      'rules.yml': readDeployText('prometheus/rules.yml').replace(/^( +)for: .*$/gm, '$1for: 0s'),
      'coordinator-monitor.key': `${TOKEN}\n`,
      'password.key': PASSWORD,
      'web.yml': `basic_auth_users: { admin: '${PASSWORD_HASH}' }`,
      netrc: `machine 127.0.0.1 login admin password ${PASSWORD}\n`,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    const options = ['--config.file=alertmanager.yml', '--storage.path=alerts'];
    await start('prometheus-alertmanager', '127.0.0.1:9093', ...options);
    await start('prometheus', '127.0.0.1:9090', '--config.file=prometheus.yml', '--storage.tsdb.path=series');
  });
  afterAll(async () => {
    await Promise.all(children.filter((child) => child.kill('SIGKILL')).map((child) => once(child, 'exit')));
    for (const server of [target, receiver]) server.close().closeAllConnections();
    rmSync(directory, { recursive: true, force: true });
  });

  it('scrapes the target with its token', () =>
    eventually('a scrape', async () => /^up\{.*\} 1 /m.test(await runCommand(query))));

  it.each(['9090/api/v1/query?query=up', '9093/api/v2/alerts'])(
    'rejects a local client without the password at %s',
    async (path) => expect((await fetch(adapt(`http://127.0.0.1:${path}`))).status).toBe(401),
  );

  it('delivers the test alert', async () => {
    await runCommand(sendTest);
    await eventually('the test alert', () => received.has('SecaggTest'));
  });

  it('delivers the page for a coordinator that stops responding', async () => {
    isTargetUp = false;
    await eventually('the page', () => received.has('SecaggCoordinatorDown'));
  });
});
